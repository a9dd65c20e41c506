package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/winddown"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service/records"
)

// bulkParams are the query parameters of an import.
var bulkParams = []string{"db", "r", "w", "consistency", "versions", "half_duplex", "import", "verbatim", "header", "trim_spaces", "last_wins"}

// bulk serves POST /v1/bulk and bulkCheckPath. It passes records to the node as it reads them, while it streams
// the response. Only records in flight are buffered, so a slow node slows the upload. So does a client that reads
// the response slowly, but not one that has stopped reading: see outbox.
//
// The last line of the response says "done" only if every record was processed. After a revocation, the batches in
// flight finish and the others are dropped, so that the totals are exact.
func (s *Server) bulk(w http.ResponseWriter, r *http.Request) error {
	var digest streamDigest
	in := &timeoutReader{request: r, body: digest.wrap(r), controller: http.NewResponseController(w), timeout: s.timeouts.Stream}
	kept := room{Conn: httpconn.Of(r)}
	defer s.memory.Free(&kept)
	ctx := httpconn.Context(r)
	if guardOf(w) != nil {
		var release context.CancelFunc
		ctx, release = winddown.On(ctx, isRevocation)
		defer release()
	}
	ctx, cancel := loadContext(ctx, r)
	defer cancel()
	answer := s.newBulkAnswer(w, cancel)
	answer.dry = r.URL.Path == bulkCheckPath
	verbatim, err := parseSwitch(r.URL.Query(), "verbatim")
	if err != nil {
		return err
	}
	db, err := parseDatabase(r.URL.Query())
	if err != nil {
		return err
	}
	layout, err := parseTableLayout(r)
	if err != nil {
		return err
	}
	spare := spareMemory{server: s, kept: &kept}
	defer spare.release()
	id := r.URL.Query().Get("import")
	parser, err := records.NewParser(s.service, in, records.Options{
		Format: client.Format(r.Header.Get("Content-Type")), Reserve: s.reserver(r, &kept), TryReserve: spare.take,
		Layout: layout, DB: db, OnlyDB: r.URL.Query().Has("db"), ID: id, DryRun: answer.dry,
		ReportHeader: func(header string) { answer.skippedHeader = header },
		CheckKind:    !verbatim && id == "", // a request with an ID may start in the middle of a file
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
	options, err := s.parseBulkOptions(w, r)
	if err != nil {
		return err
	}
	if err := s.checkQuorum(options.need); err != nil && !answer.dry {
		return err
	}
	if restore := backupproto.Restore(r.Header.Get(backupproto.RestoreHeader)); restore != "" && !answer.dry {
		if err := s.service.NoteRestore(ctx, restore == backupproto.RestoreInstead); err != nil {
			return err
		}
	}
	memory := streamBytes
	if options.halfDuplex {
		memory += maxHeld
	}
	if err := s.take(httpconn.Context(r), &kept, memory); err != nil {
		return err
	}
	s.loads.Add(1)
	defer s.loads.Add(-1)
	// Without full-duplex support, the response is delayed until the body has been read.
	_ = in.controller.EnableFullDuplex()
	answer.out.state = chooseDelivery(r, in, options.halfDuplex)
	w.Header()["Content-Type"] = valueNDJSON
	stopSending := answer.out.start(httpconn.Of(r), s.memory)
	defer stopSending()

	var background sync.WaitGroup
	defer background.Wait()
	if answer.dry {
		answer.load = &dryLoad{ctx: ctx, report: answer.report}
	} else {
		answer.load = s.node.Load(ctx, answer.report)
	}
	loads, loaded := context.WithCancel(ctx)
	background.Go(func() { answer.reportProgress(loads) })
	line, err := s.readRecords(r, parser, options, answer)
	loaded()
	background.Wait()
	if err := cmp.Or(revocationOf(r), err); isRevocation(err) {
		return answer.endRefused(s.problem(r, asFailure(err)))
	}
	if errors.Is(err, client.ErrMediaType) && !answer.out.started() {
		return err
	}
	if ingest.IsDoubt(err) {
		err = doubtProblem(err)
		if answer.read.Load() == 0 && !answer.out.started() {
			return err
		}
		return answer.endRefused(s.problem(r, asFailure(err)))
	}
	if err == nil {
		err = digest.check(r)
	}
	return answer.end(line, err)
}

// chooseDelivery returns the first state of a load's outbox. It reads a small half-duplex body ahead, so that all
// its errors can be listed.
func chooseDelivery(r *http.Request, in *timeoutReader, halfDuplex bool) delivery {
	// Go's HTTP client reads the response during a streamed upload, so such a request needs no header.
	isGoStream := r.ContentLength < 0 && strings.HasPrefix(r.UserAgent(), "Go-http-client/")
	switch {
	case !halfDuplex && (r.Header.Get(requestFullDuplex) == "true" || isGoStream):
		return deliveryCertain
	case !halfDuplex:
		return deliveryProbing
	case r.ContentLength < 0 || r.ContentLength > maxHeld:
		return deliveryHeld
	}
	body := make([]byte, r.ContentLength)
	n, err := io.ReadFull(in, body)
	in.body = bytes.NewReader(body[:n])
	in.failed = err
	return deliveryCertain
}

// bulkOptions holds the options that apply to every record of a bulk load.
type bulkOptions struct {
	permit   *bulkPermit
	need     int  // The number of replicas that must acknowledge, as in kv.Op.
	create   bool // Skip keys that already have a value.
	versions bool // Keep the records' versions instead of assigning new ones.

	halfDuplex bool // Respond only after the whole body has arrived.
}

func (s *Server) parseBulkOptions(w http.ResponseWriter, r *http.Request) (bulkOptions, error) {
	t := bulkOptions{create: r.Header["If-None-Match"] != nil} // checkWriteHeaders allows only "*" here.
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
	if t.versions, err = parseSwitch(r.URL.Query(), "versions"); err != nil {
		return t, err
	}
	if t.versions && !t.create {
		return t, invalid("versions=true requires If-None-Match: *, because an old version cannot overwrite a value")
	}
	t.permit, err = newBulkPermit(w, t.versions)
	return t, err
}

// loadContext returns the context for a bulk load. It has a deadline only if the client sent ThunderDB-Timeout.
func loadContext(parent context.Context, r *http.Request) (context.Context, context.CancelFunc) {
	if asked, err := parseTimeout(r.Header); err == nil && asked > 0 {
		return context.WithDeadline(parent, httpconn.Arrival(r, asked/100).Add(asked))
	}
	return context.WithCancel(parent)
}

// readRecords applies options to each record, adds it to the load, and finally closes the load. It returns the
// number of the line at which it stopped. If an error stops it early, the rest of the body is never read, so the
// connection cannot be reused.
func (s *Server) readRecords(r *http.Request, parser records.Parser, options bulkOptions, answer *bulkAnswer) (line int64, err error) {
	whole := false
	defer func() {
		if !whole {
			httpconn.Of(r).StopReading()
		}
		err = cmp.Or(err, answer.load.Close())
	}()
	rec := node.Record{Need: options.need, Create: options.create}
	for {
		err := parser.Next(&rec)
		if err == nil {
			err = options.permit.checkRecord(&rec)
		}
		if !options.versions {
			rec.Version = kv.Version{}
		}
		switch {
		case err == nil && rec.Store != nil:
			err = options.permit.whileStoring(rec.Key, func() error { return answer.addLarge(rec) })
		case err == nil:
			answer.read.Add(1)
			err = answer.load.Add(rec)
		case errors.Is(err, io.EOF):
			whole = true
			answer.out.release()
			return rec.Line, nil
		case ingest.IsBadLine(err):
			answer.read.Add(1)
			answer.bad.Add(1)
			answer.report(node.Failure{Line: rec.Line, Err: validate.BadRequest(err)})
			err = answer.out.broken()
		}
		if err != nil {
			return rec.Line, err
		}
	}
}

// timeoutReader reads a streamed request body, and applies the timeout to each read separately.
type timeoutReader struct {
	request    *http.Request
	body       io.Reader
	controller *http.ResponseController
	timeout    time.Duration
	failed     error // Replaces io.EOF if body is a buffered copy that an error cut short.
}

// Read implements io.Reader.
func (p *timeoutReader) Read(b []byte) (int, error) {
	// This fails harmlessly if deadlines are not supported, as in tests.
	_ = p.controller.SetReadDeadline(time.Now().Add(p.timeout))
	n, err := p.body.Read(b)
	switch {
	case err == nil:
		return n, nil
	case err == io.EOF:
		return n, cmp.Or(p.failed, err)
	case revocationOf(p.request) != nil:
		return n, revocationOf(p.request)
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, fmt.Errorf("the request body stalled for %v", p.timeout)
	}
	// The error is not wrapped, so that callers cannot mistake it for the end of the input.
	return n, errors.New("read the body: " + err.Error())
}
