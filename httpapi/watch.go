package httpapi

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/ingest"
	"github.com/thunderdb/thunderdb/internal/engine/watch"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/validate"
)

const watchPath = "/v1/watch"

// grantAge is how long a watch may go on after its token is revoked.
const grantAge = time.Second

// parseWatch is strict, because a misspelled parameter would watch all keys.
func parseWatch(r *http.Request) (opts client.WatchOptions, err error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return opts, err
	}
	known := []string{"key", "prefix", "initial", "cursor", "values", "scan"}
	for name, values := range query {
		if !slices.Contains(known, name) && name != "db" || len(values) > 1 {
			return opts, invalid("unknown or repeated parameter %q: want %s", name, strings.Join(known, ", "))
		}
	}
	// A browser reconnects with the original URL, so its header is the newer cursor.
	opts = client.WatchOptions{Key: query.Get("key"), Prefix: query.Get("prefix"), Cursor: cmp.Or(r.Header.Get("Last-Event-ID"), query.Get("cursor"))}
	if query.Has("key") && opts.Key == "" {
		return opts, invalid("key is empty; to watch all keys, omit it")
	}
	initial, err1 := parseSwitch(query, "initial")
	values, err2 := parseSwitch(query, "values")
	scan, err3 := parseSwitch(query, "scan")
	opts.Initial, opts.NoValues, opts.SkipScan = initial, query.Has("values") && !values, query.Has("scan") && !scan
	return opts, cmp.Or(err1, err2, err3)
}

// watchKeys serves GET /v1/watch.
func (s *Server) watchKeys(w http.ResponseWriter, r *http.Request) error {
	query := r.URL.Query()
	permit := func(g *auth.Grant) error { return service.CheckWatch(g, query.Get("key"), query.Get("prefix")) }
	if err := permit(grantOf(w)); err != nil {
		return err
	}
	asked, err := parseWatch(r)
	if err != nil {
		return err
	}
	// Watches last indefinitely, so they have their own limit, and leave requests theirs.
	s.leave()
	defer s.enter()
	defer s.watches.Add(-1)
	if s.watches.Add(1) > int64(s.limits.InFlight) {
		return validate.Errorf(client.ErrOverloaded, "too many watches")
	}
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.stopping, func() { cancel(watch.ErrStopped) })()
	if s.service.Watches == nil { // a node that is opening its store has none yet, and its clients must retry
		if err := s.node.Ready(); err != nil {
			return err
		}
	}
	watcher, err := s.service.WatchChanges(ctx, grantOf(w), asked)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer watcher.Close()
	out := eventStream{server: s, w: w, values: !asked.NoValues, checked: time.Now()}
	out.permitted = func() error {
		g, err := s.authorize(w.(*response).route, r)
		if err != nil {
			return err
		}
		return permit(g)
	}
	return out.run(ctx, r, watcher)
}

// eventStream writes server-sent events. All data is JSON on one line, so no key or value can add a field.
type eventStream struct {
	server    *Server
	w         http.ResponseWriter
	values    bool
	permitted func() error
	checked   time.Time
	begun     bool
	buffer    []byte
}

func (st *eventStream) run(ctx context.Context, r *http.Request, watcher *watch.Watcher) error {
	controller := http.NewResponseController(st.w)
	_ = controller.SetReadDeadline(time.Time{}) // a response without deadlines needs none
	// A write to a stalled client must not delay a shutdown.
	defer context.AfterFunc(ctx, func() { _ = controller.SetWriteDeadline(time.Now().Add(time.Second)) })()
	var events []watch.Event
	for {
		var err error
		clear(events)
		if events, err = watcher.Next(ctx, events[:0]); err == nil {
			err = st.send(ctx, events)
		}
		if err == nil {
			continue
		}
		if err = cmp.Or(context.Cause(ctx), err); !st.begun {
			return err
		}
		problem, failed := json.Marshal(st.server.problem(r, asFailure(err)))
		st.buffer = append(append(append(st.buffer[:0], "event: error\ndata: "...), problem...), "\n\n"...)
		_, err = st.w.Write(st.buffer)
		return errors.Join(failed, err)
	}
}

func (st *eventStream) send(ctx context.Context, events []watch.Event) (err error) {
	for i, e := range events {
		data := []byte("{}")
		if e.Change != nil {
			if data, err = e.Change.JSON(st.values); err != nil {
				return err
			}
		}
		b := append(append(st.buffer, "event: "...), e.Kind...)
		b = append(append(b, "\nid: "...), e.Cursor.String()...)
		st.buffer = append(append(append(b, "\ndata: "...), data...), "\n\n"...)
		if len(st.buffer) >= streamBuffer || i == len(events)-1 {
			if err := cmp.Or(ctx.Err(), st.authorize()); err != nil {
				return err
			}
			if err := st.flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// authorize checks the token again if the last check is older than grantAge.
func (st *eventStream) authorize() error {
	if time.Since(st.checked) < grantAge {
		return nil
	}
	st.checked = time.Now()
	return st.permitted()
}

func (st *eventStream) flush() error {
	if !st.begun {
		st.begun = true
		st.w.Header().Set("Content-Type", eventStreamType)
		st.w.Header().Set("X-Accel-Buffering", "no")
	}
	out := st.server.patient(st.w)
	_, err := out.Write(st.buffer)
	st.buffer = ingest.Reuse(st.buffer)[:0]
	return cmp.Or(err, out.controller.Flush())
}
