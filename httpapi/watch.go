package httpapi

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/watch"
)

const watchPath = "/v1/watch"

// eventBuffer is the size of a watch's buffer, and the most that it writes at once.
const eventBuffer = 32 << 10

// eventBuffers pools *bufio.Writer values, so that an idle watch holds no buffer.
var eventBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, eventBuffer) }}

// watchParams are the query parameters of GET /v1/watch.
var watchParams = []string{"key", "prefix", "initial", "cursor", "values", "scan", "db"}

// parseWatch parses the options of GET /v1/watch. It rejects unknown parameters, because ignoring a misspelled one
// could watch all keys.
func parseWatch(r *http.Request) (opts client.WatchOptions, err error) {
	query, err := parseStrictQuery(r.URL, watchParams...)
	if err != nil {
		return opts, err
	}
	// A browser reconnects with the original URL, so Last-Event-ID overrides the cursor parameter.
	opts = client.WatchOptions{Key: query.Get("key"), Prefix: query.Get("prefix"), Cursor: cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("cursor"))}
	if query.Has("key") && opts.Key == "" {
		return opts, invalid("key is empty; to watch all keys, omit it")
	}
	initial, err1 := parseSwitch(query, "initial")
	values, err2 := parseSwitch(query, "values")
	scan, err3 := parseSwitch(query, "scan")
	opts.Initial = initial
	opts.NoValues = query.Has("values") && !values
	opts.SkipScan = query.Has("scan") && !scan
	return opts, cmp.Or(err1, err2, err3)
}

// watchKeys serves GET /v1/watch.
func (s *Server) watchKeys(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	permit := func(g *auth.Grant) error { return service.CheckWatch(g, query.Get("key"), query.Get("prefix")) }
	if err := permit(grantOf(w)); err != nil {
		return err
	}
	guardOf(w).require(permit)
	asked, err := parseWatch(r)
	if err != nil {
		return err
	}
	db, err := parseOptionalDatabase(query)
	if err != nil {
		return err
	}
	// Watches last indefinitely, so they have their own limit and do not count as requests in flight.
	s.leave()
	defer s.enter()
	defer s.watches.Add(-1)
	if s.watches.Add(1) > int64(s.limits.InFlight) {
		return validate.Errorf(client.ErrOverloaded, "too many watches")
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.stopping, func() { cancel(watch.ErrStopped) })()
	if s.service.Watches == nil { // The node may still be opening its store. Return a retryable error then.
		if err := s.node.Ready(); err != nil {
			return err
		}
	}
	if err := s.checkQuorum(0); err != nil {
		return err
	}
	watcher, err := s.service.WatchChanges(ctx, grantOf(w), db, asked)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer watcher.Close()
	var conn net.Conn
	if c := httpconn.Of(r); c != nil {
		conn = c
	}
	watcher.SetClient(conn, cancel)
	out := eventStream{server: s, w: w, watcher: watcher}
	return out.run(ctx, r)
}

// eventStream writes server-sent events. All data is JSON on one line, so no key or value can add a field.
type eventStream struct {
	server  *Server
	w       http.ResponseWriter
	watcher *watch.Watcher
	begun   bool
	broken  bool // a write has failed, possibly within an event

	mu    sync.Mutex // guards ended and the write deadline
	ended bool
}

func (st *eventStream) run(ctx context.Context, r *http.Request) error {
	_ = http.NewResponseController(st.w).SetReadDeadline(time.Time{}) // This fails harmlessly if deadlines are not supported.
	defer context.AfterFunc(ctx, st.end)()
	var events []watch.Event
	for {
		var err error
		clear(events)
		if events, err = st.watcher.Next(ctx, events[:0]); err == nil {
			err = st.send(ctx, events)
		}
		if err == nil {
			continue
		}
		err = cmp.Or(context.Cause(ctx), err)
		if !st.begun || st.broken {
			return err
		}
		problem, failed := json.Marshal(st.server.problem(r, asFailure(err)))
		_, err = fmt.Fprintf(st, "event: error\ndata: %s\n\n", charset.AppendASCII(nil, problem))
		return errors.Join(failed, err)
	}
}

// send writes events. Unless a write fails, it stops only between two of them.
func (st *eventStream) send(ctx context.Context, events []watch.Event) (err error) {
	out := eventBuffers.Get().(*bufio.Writer)
	out.Reset(st)
	defer eventBuffers.Put(out)
	defer out.Reset(nil)
	for i := 0; i < len(events) && err == nil; i++ {
		if err = ctx.Err(); err == nil {
			err = writeEvent(out, events[i])
		}
	}
	if err = cmp.Or(out.Flush(), err); err != nil {
		return err
	}
	return http.NewResponseController(st.w).Flush()
}

func writeEvent(out *bufio.Writer, e watch.Event) error {
	// A bufio.Writer keeps its first error, and returns it from all later writes.
	for _, part := range [...]string{"event: ", string(e.Kind), "\nid: ", e.Cursor.String(), "\ndata: "} {
		_, _ = out.WriteString(part)
	}
	if e.Change == nil {
		_, _ = out.WriteString("{}")
	} else if err := e.Change.WriteJSON(out); err != nil {
		return err
	}
	_, err := out.WriteString("\n\n")
	return err
}

// Write sends b in chunks and reports progress after each, so that a slow client is not mistaken for a stalled
// one.
func (st *eventStream) Write(b []byte) (written int, err error) {
	if !st.begun {
		st.begun = true
		st.w.Header().Set("Content-Type", eventStreamType)
		st.w.Header().Set("X-Accel-Buffering", "no")
	}
	for piece := range slices.Chunk(b, eventBuffer) {
		st.extendDeadline()
		n, err := st.w.Write(piece)
		written += n
		if err != nil {
			st.broken = true
			return written, err
		}
		st.watcher.Progressed()
	}
	return written, nil
}

func (st *eventStream) extendDeadline() {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.ended {
		_ = http.NewResponseController(st.w).SetWriteDeadline(time.Now().Add(st.server.timeouts.Stream))
	}
}

// end sets a short, final write deadline, so that a stalled client neither delays shutdown nor keeps its events in
// memory.
func (st *eventStream) end() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.ended = true
	_ = http.NewResponseController(st.w).SetWriteDeadline(time.Now().Add(lastWrite))
}
