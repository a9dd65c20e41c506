package server

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/watch"
)

const rewatchPause = 250 * time.Millisecond

// Watch iterates over the changes of a key or prefix. See [client.Client.Watch]. Once started, it
// resumes automatically after a network partition, and ends with an error when the server stops.
func (c *Client) Watch(ctx context.Context, asked client.WatchOptions) iter.Seq2[client.Event, error] {
	return func(yield func(client.Event, error) bool) {
		var err error
		opts := asked
		for started := false; err == nil; {
			err = c.watch(ctx, opts, func(e watch.Event) bool {
				var doc client.Event
				if e.Change != nil {
					doc = e.Change.Document()
				}
				doc.Kind = e.Kind
				doc.Cursor = e.Cursor.String()
				opts.Cursor = doc.Cursor
				started = true
				return yield(doc, nil)
			})
			if err == nil {
				return
			}
			stopped := errors.Is(err, watch.ErrStopped)
			err = clientError(ctx, err, false, false)
			if started && !stopped && (errors.Is(err, client.ErrUnavailable) || errors.Is(err, client.ErrTimeout) || errors.Is(err, client.ErrOverloaded)) {
				sleep.For(ctx, rewatchPause)
				err = ctx.Err()
			}
		}
		yield(client.Event{}, fmt.Errorf("watch %q: %w", asked.Key+asked.Prefix, err))
	}
}

// watch emits the events of one watcher. It returns nil if emit returns false.
func (c *Client) watch(ctx context.Context, opts client.WatchOptions, emit func(watch.Event) bool) error {
	var watcher *watch.Watcher
	err := c.with(ctx, func(s *service.Session) (err error) {
		watcher, err = s.WatchChanges(ctx, s.Grant, s.DB, opts)
		return err
	})
	if err != nil {
		if c.with(context.Background(), func(*service.Session) error { return nil }) != nil {
			return watch.ErrStopped
		}
		return err
	}
	defer watcher.Close()
	for {
		events, err := watcher.Next(ctx, nil)
		for _, e := range events {
			if !emit(e) {
				return nil
			}
		}
		if err != nil {
			return err
		}
	}
}
