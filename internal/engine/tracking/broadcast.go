package tracking

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/engine/watch"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
)

const (
	// broadcastBytes is about the memory of a prefix: a watch for each database, and its recent changes.
	broadcastBytes = namespace.Databases*(16<<10) + maxRecentBytes
	// maxRecentBytes bounds the changes that a prefix remembers, to report each once.
	maxRecentBytes = 256 << 10
	// linger is how long a change waits for others of its transaction, to share their message.
	linger = 5 * time.Millisecond
	// retryEvery is how often clients flush while a watch cannot be restarted.
	retryEvery = time.Second
)

// ErrMemory refuses a prefix.
var ErrMemory = errors.New("not enough memory to track another prefix")

// broadcast reports the changes of all keys with a prefix, in any database.
type broadcast struct {
	prefix   string
	clients  map[*Client]struct{}
	stop     context.CancelFunc
	starting sync.WaitGroup // until each watch has started, or failed to

	pending     []Change // not sent yet
	recent      map[Change]bool
	recentBytes int
}

// Broadcast makes the client hear of every change of the keys with a prefix.
func (c *Client) Broadcast(prefix string) error {
	b, err := c.join(prefix)
	if err == nil {
		b.starting.Wait()
	}
	return err
}

func (c *Client) join(prefix string) (*broadcast, error) {
	t := c.t
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.broadcasts[prefix]
	if b == nil {
		if !t.reserve(broadcastBytes) {
			return nil, ErrMemory
		}
		ctx, stop := context.WithCancel(context.Background())
		b = &broadcast{prefix: prefix, clients: map[*Client]struct{}{}, stop: stop, recent: map[Change]bool{}}
		t.broadcasts[prefix] = b
		b.starting.Add(namespace.Databases)
		for db := range namespace.ID(namespace.Databases) {
			t.running.Go(func() { t.follow(ctx, b, db) })
		}
	}
	b.clients[c], c.broadcasts = struct{}{}, append(c.broadcasts, b)
	return b, nil
}

func (t *Tracker) leave(b *broadcast, c *Client) {
	if delete(b.clients, c); len(b.clients) == 0 {
		b.stop()
		delete(t.broadcasts, b.prefix)
		t.cfg.Reserve(-broadcastBytes)
	}
}

// follow watches one database until ctx ends. Clients flush whenever they may have missed a change.
func (t *Tracker) follow(ctx context.Context, b *broadcast, db namespace.ID) {
	for first := true; ; first = false {
		w, err := t.cfg.Hub.Watch(ctx, watch.Options{Scope: watch.Scope{DB: db, Key: b.prefix, Prefix: true}, Invalidations: true})
		if first {
			b.starting.Done()
		} else if err == nil {
			t.flush(b)
		}
		if err == nil {
			t.forward(ctx, b, w)
		}
		if t.flush(b); !sleep.For(ctx, retryEvery) {
			return
		}
	}
}

func (t *Tracker) forward(ctx context.Context, b *broadcast, w *watch.Watcher) {
	defer w.Close()
	for {
		events, err := w.Next(ctx, nil)
		if err != nil {
			return
		}
		var changes []Change
		for _, e := range events {
			if e.Kind == client.EventResync {
				t.flush(b)
			}
			if e.Change == nil {
				continue
			}
			change := Change{Key: string(w.DB.Key(e.Change.Key))}
			if !e.Change.Deleted || e.Change.Cause == watch.CauseDeleted {
				change.Version = e.Change.Version
			}
			changes = append(changes, change)
		}
		t.mu.Lock()
		if idle := len(b.pending) == 0; b.add(changes) && idle {
			time.AfterFunc(linger, func() {
				t.mu.Lock()
				defer t.mu.Unlock()
				b.send()
			})
		}
		t.mu.Unlock()
	}
}

// add queues the committed changes that are new and have the prefix, and reports whether any has it.
func (b *broadcast) add(changes []Change) (matched bool) {
	for _, change := range changes {
		if _, key := namespace.Split([]byte(change.Key)); !bytes.HasPrefix(key, []byte(b.prefix)) {
			continue
		}
		if matched = true; b.recent[change] {
			continue
		}
		b.pending = append(b.pending, change)
		if b.recentBytes += itemBytes + len(change.Key); b.recentBytes > maxRecentBytes {
			b.recent, b.recentBytes = map[Change]bool{}, 0
		}
		b.recent[change] = !change.Version.IsZero()
	}
	return matched
}

func (b *broadcast) send() {
	for c := range b.clients {
		c.to.Invalidate(b.pending...)
	}
	b.pending = nil
}

func (t *Tracker) flush(b *broadcast) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for c := range b.clients {
		c.to.Flush()
	}
}
