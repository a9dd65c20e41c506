package httpapi

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/backupproto"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/unreadable"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/records"
	"github.com/thunderdb/thunderdb/txn"
)

const (
	// exportPage is the number of entries that an export requests at a time. It equals the number that a node
	// scans per request, because matches that do not fit in the page would be discarded.
	exportPage = 10_000
	// minExportPage is the smallest page size. A page that times out is retried with fewer entries, down to this
	// size.
	minExportPage = 32
	// sinceOverlap is how far before the requested time an incremental export starts. A write can become visible
	// later than its timestamp, by up to the operation's timeout plus the clock skew.
	sinceOverlap = 10 * time.Minute
	// extendHoldEvery is how often a running export asks the cluster again to keep tombstones.
	extendHoldEvery = time.Minute
)

// export serves GET /v1/export. If the export fails midway, it aborts the connection, so that the client does not
// mistake the output for a complete export. A proxy may hide that, so clients can also request an end marker.
func (s *Server) export(w http.ResponseWriter, r *http.Request) error {
	query, err := parseQuery(r.URL)
	if err != nil {
		return err
	}
	if err := checkExportParams(query); err != nil {
		return err
	}
	prefix := []byte(query.Get("prefix"))
	permit := func(g *auth.Grant) error { return g.CheckListing(prefix) }
	if err := permit(grantOf(w)); err != nil {
		return err
	}
	guardOf(w).require(permit)
	req := node.ListRequest{DB: node.AllDatabases, Prefix: prefix, Limit: exportPage, Values: true, Retain: true}
	if req.Since, err = parseSince(query); err != nil {
		return err
	}
	began := s.now()
	req.Previous = began.UnixMilli()
	if req.Since != 0 {
		req.Previous = req.Since + sinceOverlap.Milliseconds()
	}
	versions, err := parseSwitch(query, "versions")
	if err != nil {
		return err
	}
	session := s.openWith(r.Context(), w, r, new(room))
	defer session.Close()
	x := exporter{server: s, session: session, stream: s.newStream(w, valueNDJSON), versions: versions, heartbeat: func() error { return nil }}
	if req.Since == 0 {
		if err := s.applyResume(r, &req); err != nil {
			return err
		}
		w.Header()[backupproto.ResumeHeader] = valueTrue
	}
	w.Header()[headerBegan] = []string{began.UTC().Format(expiresFormat)}
	if done, err := s.serveReceipt(w, r); done || err != nil {
		return err
	}
	marked := r.Header.Get(headerEnd) == "true"
	if marked {
		w.Header()[headerEnd] = valueTrue
		x.heartbeat = s.heartbeat(w, x.stream)
	}
	err = x.run(r, req)
	err = cmp.Or(revocationOf(r), err)
	// An intact collection can look damaged if the snapshot was lost, so other errors take precedence.
	isDamaged := len(x.damaged) > 0 && (err == nil || isDamage(err))
	switch {
	case isDamaged:
		err = x.reportDamage()
	case err == nil && marked:
		_, err = x.stream.out.WriteString(`{"done":true}` + "\n")
	case errors.Is(err, txn.ErrSnapshotLost):
		s.logger.Warn("export failed", "error", shorten.Error(err))
		err = validate.Errorf(client.ErrSnapshotLost, "%s", strings.TrimPrefix(err.Error(), txn.ErrSnapshotLost.Error()+": "))
	}
	interrupted := x.begun && (errors.Is(err, client.ErrSnapshotLost) || isRevocation(err))
	isExplained := isDamaged || interrupted
	if isExplained && marked && r.Header.Get(headerErrorMarker) == "true" {
		problem := s.problem(r, asFailure(err))
		if isDamaged {
			problem.Title = "the export is incomplete"
		}
		err = json.NewEncoder(x.stream.out).Encode(map[string]client.Problem{"error": problem})
	}
	if err != nil {
		return err
	}
	return x.stream.out.Flush()
}

// applyResume makes a full export continue an earlier one, if the request asks for that.
func (s *Server) applyResume(r *http.Request, req *node.ListRequest) error {
	text := r.Header.Get(backupproto.ResumeHeader)
	if text == "" {
		return nil
	}
	from, err := backupproto.ParseResumePoint(text)
	if err != nil {
		return invalid("%v", err)
	}
	if ring := s.node.Ring(); ring != nil && from.Partition >= ring.Partitions() {
		return invalid("%s: partition %d does not exist", backupproto.ResumeHeader, from.Partition)
	}
	req.From = from.Partition
	req.Previous = min(req.Previous, from.Began.UnixMilli())
	return nil
}

// exporter writes the records of one export.
type exporter struct {
	server    *Server
	session   *service.Session
	stream    *stream
	versions  bool
	heartbeat func() error
	begun     bool // the response may have started
	// damaged has the keys that cannot be read. After the first, the export writes nothing, and only looks for others.
	damaged     []kv.Entry
	firstDamage error
}

func (x *exporter) run(r *http.Request, req node.ListRequest) error {
	ctx := r.Context()
	layer := x.session.Transactions
	partitions := 1
	if layer != nil {
		ring := x.server.node.Ring()
		if ring == nil {
			return cmp.Or(x.server.node.Serves(), node.ErrNotReady)
		}
		partitions = ring.Partitions()
	}
	shot, err := layer.Snapshot(ctx, &req, partitions)
	if err != nil {
		return err
	}
	defer shot.Close(ctx)
	held := x.server.now()
	for {
		page, err := x.list(ctx, shot, &req)
		if err != nil {
			return err
		}
		if err := shot.Visit(ctx, &page, func(e *node.Listed) error { return x.entry(ctx, shot, e) }); err != nil || page.Complete {
			return err
		}
		x.begun = true
		if err := x.heartbeat(); err != nil {
			return err
		}
		req.Cursor = page.Cursor
		req.Retain = x.server.now().Sub(held) >= extendHoldEvery
		if req.Retain {
			held = x.server.now()
		}
	}
}

// list returns the next page, and adapts the size of pages to how long they take. Each key that transactions are
// writing must be read at the executor, so a full page of such keys can time out.
func (x *exporter) list(ctx context.Context, shot *txn.Snapshot, req *node.ListRequest) (node.Page, error) {
	const shrinkBy = 8
	list := x.session.List
	if shot.Frozen() {
		list = func(req node.ListRequest) (node.Page, error) { return x.session.ListFrom(shot.List, req) }
	}
	for {
		began := time.Now()
		page, err := list(*req)
		slow := time.Since(began) > x.server.timeouts.Request/4
		if !slow {
			req.Limit = min(2*req.Limit, exportPage)
		}
		mayShrink := slow && req.Limit > minExportPage && ctx.Err() == nil
		if err == nil || !mayShrink {
			return page, err
		}
		req.Limit = max(req.Limit/shrinkBy, minExportPage)
	}
}

// entry writes the record of an entry, or the parts of a large collection.
func (x *exporter) entry(ctx context.Context, shot *txn.Snapshot, e *node.Listed) (err error) {
	write := func(e *node.Listed, part int, more bool) error {
		if err := ctx.Err(); err != nil {
			return err
		}
		line, err := records.Append(x.stream.line, e, x.versions)
		if err != nil {
			return err
		}
		if len(x.damaged) > 0 {
			x.begun = true
			return x.heartbeat()
		}
		if part > 1 || more {
			line = records.AppendPart(line, part, more)
		}
		x.begun = true
		return x.stream.writeLine(line)
	}
	e.Expires = collection.KeyExpiry(&e.Entry)
	if collection.TreeOf(&e.Entry) == 0 {
		err = write(e, 0, false)
	} else {
		part := *e
		number := 0
		err = shot.Parts(ctx, &e.Entry, func(value []byte, more bool) error {
			part.Value = value
			number++
			return write(&part, number, more)
		})
	}
	if !isDamage(err) {
		return err
	}
	x.firstDamage = cmp.Or(x.firstDamage, err)
	if len(x.damaged) < unreadable.MaxKeys {
		found := e.Entry
		found.Key = bytes.Clone(namespace.ID(e.DB).Key(e.Key))
		found.Value = bytes.Clone(e.Value)
		x.damaged = append(x.damaged, found)
	}
	if shot.Frozen() { // A frozen snapshot needs the error, to check whether the collection has changed.
		return err
	}
	return nil
}

func isDamage(err error) bool {
	return errors.Is(err, collection.ErrInvalid) || errors.Is(err, kv.ErrRefused)
}

// reportDamage records the damaged keys for the cluster status, and returns the export's error.
func (x *exporter) reportDamage() error {
	var report unreadable.Report
	for i := range x.damaged {
		x.session.Transactions.NoteUnreadable(&x.damaged[i])
		report.Keys = append(report.Keys, x.damaged[i].Key)
	}
	return fmt.Errorf("%v. %s The first error: %w", &report, unreadable.Advice, x.firstDamage)
}

// parseSince returns the start of an incremental export in Unix milliseconds, including sinceOverlap. It returns
// 0 for a full export.
func parseSince(query url.Values) (int64, error) {
	if !query.Has("since") {
		return 0, nil
	}
	text := query.Get("since")
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return 0, invalid("since=%q: want an RFC 3339 timestamp, such as ThunderDB-Began of an earlier export", text)
	}
	return max(1, at.Add(-sinceOverlap).UnixMilli()), nil
}
