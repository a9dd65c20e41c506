package client

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// EventKind is the type of an [Event]. Ignore kinds that you do not know.
type EventKind string

// The kinds of events.
const (
	EventPut    EventKind = "put"
	EventDelete EventKind = "delete"
	// EventResync says to discard all earlier state. The current state follows, up to EventSynced.
	EventResync EventKind = "resync"
	// EventSynced says that the watch has started or has caught up.
	EventSynced EventKind = "synced"
	// EventProgress is a heartbeat with a newer cursor.
	EventProgress EventKind = "progress"
)

// Event is an event of a watch. A put or delete has the key's state as a [Record]. A large
// collection has a Type but no Elements.
type Event struct {
	Kind EventKind `json:"event,omitempty"`
	// Cursor resumes the watch after this event, at any node. Some events may then repeat.
	Cursor string `json:"cursor,omitempty"`
	Record
	// Cause is "deleted", "expired" or "evicted" in a delete.
	Cause string `json:"cause,omitempty"`
}

// WatchOptions describes a watch. The zero value watches all keys for future changes.
type WatchOptions struct {
	// Key selects one key, and Prefix all keys that start with it. Set at most one.
	Key, Prefix string
	// Initial starts with EventResync and the current state, unless Cursor is set.
	Initial bool
	// Cursor resumes an earlier watch of the same keys.
	Cursor string
	// NoValues omits values and elements.
	NoValues bool
	// SkipScan starts without scanning the prefix for TTLs. Keys that were last written before the
	// watch may then expire without an event. Without Initial or Cursor, the watch can then resume for
	// about a minute instead of an hour.
	SkipScan bool
}

func (o *WatchOptions) query() string {
	q := url.Values{}
	set := func(name, value string, wanted bool) {
		if wanted {
			q.Set(name, value)
		}
	}
	set("key", o.Key, o.Key != "")
	set("prefix", o.Prefix, o.Prefix != "")
	set("cursor", o.Cursor, o.Cursor != "")
	set("initial", "true", o.Initial)
	set("values", "false", o.NoValues)
	set("scan", "false", o.SkipScan)
	return q.Encode()
}

// watchSilence is how long a watch waits for data before it reconnects. It equals three heartbeat intervals.
const watchSilence = 15 * time.Second

// heartbeatOverdue is how long a watch waits for data before it probes its node.
const heartbeatOverdue = 6 * time.Second

var (
	errWatchSilent = fmt.Errorf("%w: the node sent nothing for %v", ErrTimeout, watchSilence)
	errBadEvent    = errors.New("the response is not a valid event stream")
)

// Watch iterates over the changes of a key or prefix. It reports only committed states, never goes
// back to an older one, and always reaches each key's latest state; it may skip or repeat states.
//
// Once the watch has started, it reconnects to any of the client's nodes for as long as it takes.
// Iteration ends with an error if the watch cannot start, if a node rejects it, as after the token
// is revoked, or when ctx is done.
func (c *Client) Watch(ctx context.Context, opts WatchOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		opts := opts
		started := false
		stopped := false
		start := int(c.next.Add(1)-1) % len(c.nodes)
		var failed failures // since the last event
		for attempt := 0; ; attempt++ {
			n, wait := c.pick(c.nodes, start, attempt, time.Now())
			if wait > 0 && !sleep.BeforeRetry(ctx, wait) {
				<-ctx.Done()
			}
			plan := failover{nodes: c.nodes, movable: started || c.mayMove(attempt), streamSilence: heartbeatOverdue}
			f := c.watchAt(ctx, n, plan, &opts, func(e Event) bool {
				if e.Kind == EventSynced {
					start = (start + attempt) % len(c.nodes)
					attempt = 0
				}
				opts.Cursor = e.Cursor
				started = true
				failed = failures{}
				stopped = !yield(e, nil)
				return !stopped
			})
			if stopped {
				return
			}
			failed.add(f)
			cannotStart := !started && attempt+1 >= c.tries
			if ctx.Err() != nil || !f.again || cannotStart {
				yield(Event{}, fmt.Errorf("watch %q: %w", opts.Key+opts.Prefix, failed.err(ctx, false)))
				return
			}
			n.recordFailure(time.Now(), f)
		}
	}
}

// watchAt streams from one node until that fails, or until emit returns false.
func (c *Client) watchAt(ctx context.Context, n *endpoint, plan failover, opts *WatchOptions, emit func(Event) bool) *failure {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stall := time.AfterFunc(watchSilence, func() { cancel(errWatchSilent) })
	defer stall.Stop()
	connected := false
	r := &request{method: http.MethodGet, path: "/v1/watch", query: opts.query(), stream: true, failover: plan}
	f := c.try(ctx, n, r, func(resp *http.Response) error {
		connected = true
		if mediaTypeOf(resp) != "text/event-stream" {
			return errBadEvent
		}
		return readEvents(bufio.NewReader(watchedReader{resp.Body, stall, watchSilence}), emit)
	})
	if f == nil {
		return nil
	}
	if errors.Is(context.Cause(ctx), errWatchSilent) {
		f.err = fmt.Errorf("%s: %w", n, errWatchSilent)
	}
	wasDisconnected := connected && !errors.Is(f.err, errBadEvent)
	f.again = f.again || wasDisconnected || errors.Is(f.err, ErrTimeout)
	return f
}

// readEvents parses server-sent events. It returns nil only if emit returns false.
//
// A node sends EventResync before it has read anything, even if it has no majority. So that event is emitted only with
// the next one: a failed attempt neither discards the caller's state nor counts as the start of the watch.
func readEvents(r *bufio.Reader, emit func(Event) bool) error {
	var e, resync Event
	for {
		line, err := r.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		} else if err != nil {
			return err
		}
		line = bytes.TrimRight(line, "\r\n")
		switch field, value, _ := bytes.Cut(line, []byte(": ")); {
		case string(field) == "event":
			e.Kind = EventKind(value)
		case string(field) == "id":
			e.Cursor = string(value)
		case string(field) == "data" && e.Kind == "error":
			return endOfWatch(value)
		case string(field) == "data":
			if err := json.Unmarshal(value, &e); err != nil {
				return fmt.Errorf("%w: %w", errBadEvent, err)
			}
			e.Elements = charset.FromASCII(e.Elements)
		case len(line) == 0 && e.Kind == EventResync:
			resync = e
			e = Event{}
		case len(line) == 0 && e.Kind != "":
			if resync.Kind != "" && !emit(resync) {
				return nil
			}
			if !emit(e) {
				return nil
			}
			resync = Event{}
			e = Event{}
		}
	}
}

// endOfWatch returns the error for the data of an error event. Reconnecting shows whether it is final.
func endOfWatch(data []byte) error {
	var p Problem
	if err := json.Unmarshal(data, &p); err != nil {
		return fmt.Errorf("the node ended the watch: %s", data)
	}
	return &p
}
