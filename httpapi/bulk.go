package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/service/records"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// bulkParams are the query parameters of an import.
var bulkParams = []string{"db", "r", "w", "consistency", "versions", "half_duplex", "import", "verbatim"}

// bulk serves POST /v1/bulk and bulkCheckPath. It reads records and hands them to the node as
// fast as that takes them, and answers meanwhile. Nothing is kept but what is
// under way: a node that is slow slows the reading of the body, and so does a
// client that does not read its errors, until its time is up.
//
// Only a load of which every record was decided ends with a line that says
// done.
func (s *Server) bulk(w http.ResponseWriter, r *http.Request) error {
	in := &patientReader{body: r.Body, controller: http.NewResponseController(w), timeout: s.timeouts.Stream}
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	ctx, cancel := loading(r)
	defer cancel()
	answer := s.newBulkAnswer(w, cancel)
	answer.dry = r.URL.Path == bulkCheckPath
	verbatim, err := parseSwitch(r.URL.Query(), "verbatim")
	if err != nil {
		return err
	}
	db, err := s.parseOptionalDatabase(r.URL.Query())
	if err != nil {
		return err
	}
	id := r.URL.Query().Get("import")
	parser, err := records.NewParser(s.service, in, records.Options{
		Format: client.Format(r.Header.Get("Content-Type")), Reserve: s.reserver(r, &kept), Warn: answer.warn,
		DB: db, ID: id, DryRun: answer.dry,
		CheckKind: !verbatim && id == "", // a request with an ID may start in the middle of a file
	})
	if err != nil {
		return err
	}
	if err := s.node.Serves(); err != nil {
		return err
	}
	if kv.Late(s.deadline(r)) {
		return peer.ErrLate
	}
	terms, err := s.readTerms(r, grantOf(w))
	if err != nil {
		return err
	}
	memory := streamBytes
	if terms.halfDuplex {
		memory += maxHeld
	}
	if err := s.take(httpconn.Context(r), &kept, memory); err != nil {
		return err
	}
	s.loads.Add(1)
	defer s.loads.Add(-1)
	// Where this is not supported, the answer waits for the body's end.
	_ = in.controller.EnableFullDuplex()
	if terms.halfDuplex {
		answer.awaitBody(in, r.ContentLength)
	}
	w.Header()["Content-Type"] = valueNDJSON

	var beside sync.WaitGroup
	defer beside.Wait()
	if answer.dry {
		answer.load = &dryLoad{ctx: ctx, service: s.service, report: answer.report}
	} else {
		answer.load = s.node.Load(ctx, answer.report)
	}
	loads, loaded := context.WithCancel(ctx)
	beside.Go(func() { answer.tellProgress(loads) })
	line, err := s.readRecords(r, parser, terms, answer)
	loaded()
	beside.Wait()
	if errors.Is(err, client.ErrMediaType) && !answer.started() {
		return err
	}
	return answer.end(line, err)
}

// bulkTerms is what holds for all records of a load.
type bulkTerms struct {
	by       *auth.Grant
	need     int  // as in kv.Op
	create   bool // keys that have a value are left alone
	versions bool // records keep theirs

	halfDuplex bool // respond only after the whole body has arrived
}

func (s *Server) readTerms(r *http.Request, by *auth.Grant) (bulkTerms, error) {
	t := bulkTerms{by: by, create: r.Header["If-None-Match"] != nil} // it is *: see harmless
	var err error
	if t.need, err = s.bulkNeed(r); err != nil {
		return t, err
	}
	if t.halfDuplex, err = parseSwitch(r.URL.Query(), "half_duplex"); err != nil {
		return t, err
	}
	if !r.URL.Query().Has("half_duplex") {
		t.halfDuplex = viaProxy(r)
	}
	if t.versions, err = parseSwitch(r.URL.Query(), "versions"); !t.versions {
		return t, err
	}
	if !t.create {
		return t, invalid("versions=true requires If-None-Match: *, because an old version cannot overwrite a value")
	}
	return t, by.Check(auth.Admin) // what has an old version hides from backups of changes
}

// loading returns the context of a load. It lasts as long as its client sends, where that
// has not said for how long it waits.
func loading(r *http.Request) (context.Context, context.CancelFunc) {
	if asked, err := parseTimeout(r.Header); err == nil && asked > 0 {
		return context.WithDeadline(httpconn.Context(r), httpconn.Arrival(r, asked/100).Add(asked))
	}
	return context.WithCancel(httpconn.Context(r))
}

// readRecords hands all records to the load, with what every one of them has, and closes it. It
// returns the line at which it ended, and nil where that was the last; otherwise the rest of the
// body is never read, and the connection cannot be used for another request.
func (s *Server) readRecords(r *http.Request, parser records.Parser, terms bulkTerms, answer *bulkAnswer) (line int64, err error) {
	whole := false
	defer func() {
		if !whole {
			httpconn.Of(r).StopReading()
		}
		err = cmp.Or(err, answer.load.Close())
	}()
	rec := node.Record{Need: terms.need, Create: terms.create}
	for {
		err := parser.Next(&rec)
		if err == nil {
			err = ingest.BadLine(terms.by.CheckKey(namespace.ClientKey(rec.Key)))
		}
		if !terms.versions {
			rec.Version = kv.Version{}
		}
		switch {
		case err == nil && rec.Store != nil:
			err = answer.addLarge(rec)
		case err == nil:
			answer.read.Add(1)
			err = answer.load.Add(rec)
		case errors.Is(err, io.EOF):
			whole = true
			answer.release()
			return rec.Line, nil
		case ingest.IsBadLine(err):
			answer.read.Add(1)
			answer.bad.Add(1)
			answer.report(node.Failure{Line: rec.Line, Err: validate.BadRequest(err)})
			err = answer.broken()
		}
		if err != nil {
			return rec.Line, err
		}
	}
}

// patientReader gives each read of a body as long as a stream may stand still.
type patientReader struct {
	body       io.Reader
	controller *http.ResponseController
	timeout    time.Duration
	failed     error // returned in place of io.EOF if body is only what arrived before an error
}

// Read passes on what comes.
func (p *patientReader) Read(b []byte) (int, error) {
	// A request that knows no deadlines, such as a test's, needs none.
	_ = p.controller.SetReadDeadline(time.Now().Add(p.timeout))
	n, err := p.body.Read(b)
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		return n, cmp.Or(p.failed, err)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, fmt.Errorf("the request body stalled for %v", p.timeout)
	}
	// Not wrapped: no other error may be taken for the end.
	return n, errors.New("read the body: " + err.Error())
}
