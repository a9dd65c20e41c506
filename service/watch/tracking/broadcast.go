package tracking

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// broadcastBytes is about the memory of a prefix beside its copies, including its subscription at the hub.
	broadcastBytes = 2 << 10
	// maxRecentBytes bounds the changes that a Tracker remembers, to broadcast each once.
	maxRecentBytes = 1 << 20
	recentOverhead = 112
	// linger is how long a change waits for others of its transaction, to share their message.
	linger = 5 * time.Millisecond
	// retryEvery is how often clients flush while a subscription cannot be restarted.
	retryEvery = time.Second
)

// ErrMemory refuses a prefix.
var ErrMemory = errors.New("not enough memory to track another prefix")

// broadcast reports the changes of all keys with a prefix, in any database.
type broadcast struct {
	t       *Tracker
	prefix  string
	clients map[*Client]struct{}
	stop    context.CancelFunc
	started chan struct{} // closed once its first subscription is active, or has failed
	pending []Change      // not sent yet
}

// sent is a change that the clients of a broadcast have got.
type sent struct {
	to      *broadcast
	key     string
	version kv.Version
}

func prefixBytes(prefix string) int { return broadcastBytes + 2*len(prefix) }

// memberBytes is the memory of one client's part in a broadcast.
func memberBytes(prefix string) int { return 2*itemBytes + len(prefix) }

// Broadcast makes the client hear of every change of the keys with a prefix.
func (c *Client) Broadcast(prefix string) error {
	b, err := c.join(prefix)
	if err == nil {
		<-b.started
	}
	return err
}

func (c *Client) join(prefix string) (*broadcast, error) {
	t := c.t
	t.mu.Lock()
	defer t.mu.Unlock()
	b := t.broadcasts[prefix]
	size := memberBytes(prefix)
	if b == nil {
		size += prefixBytes(prefix)
	}
	if !t.reserve(clientmem.Subscriptions, size) {
		return nil, ErrMemory
	}
	if b == nil {
		b = t.newBroadcast(prefix)
	}
	b.clients[c] = struct{}{}
	c.broadcasts = append(c.broadcasts, b)
	return b, nil
}

func (t *Tracker) newBroadcast(prefix string) *broadcast {
	ctx, stop := context.WithCancel(context.Background())
	b := &broadcast{t: t, prefix: prefix, clients: map[*Client]struct{}{}, stop: stop, started: make(chan struct{})}
	t.broadcasts[prefix] = b
	t.prefixLengths[len(prefix)]++
	t.running.Go(func() {
		defer close(b.started)
		b.follow(ctx)
	})
	return b
}

func (t *Tracker) leave(b *broadcast, c *Client) {
	delete(b.clients, c)
	t.cfg.Memory.Add(clientmem.Subscriptions, -memberBytes(b.prefix))
	if len(b.clients) > 0 {
		return
	}
	b.stop()
	delete(t.broadcasts, b.prefix)
	t.prefixLengths[len(b.prefix)]--
	if t.prefixLengths[len(b.prefix)] == 0 {
		delete(t.prefixLengths, len(b.prefix))
	}
	t.cfg.Memory.Add(clientmem.Subscriptions, -prefixBytes(b.prefix))
}

// follower is one subscription of a broadcast at the hub. It implements watch.Follower.
type follower struct {
	*broadcast
	ended bool
	retry func() // starts the next subscription
}

// follow subscribes to the prefix until ctx ends, and reports whether it did. A subscription that fails or ends
// is replaced.
func (b *broadcast) follow(ctx context.Context) bool {
	attempt, stop := context.WithCancel(ctx)
	f := &follower{broadcast: b, retry: func() {
		stop()
		if sleep.For(ctx, retryEvery) && b.follow(ctx) {
			b.t.mu.Lock()
			defer b.t.mu.Unlock()
			b.flush() // they may have cached keys while nothing was reported
		}
	}}
	err := b.t.cfg.Hub.Follow(attempt, b.prefix, f)
	if err != nil {
		f.Lost(true)
	}
	return err == nil
}

// Changed implements watch.Follower.
func (f *follower) Changed(key string, version kv.Version) {
	f.queue(Change{Key: key, Version: version})
}

// Deleted implements watch.Follower.
func (f *follower) Deleted(key string, version, lastValue kv.Version) {
	f.queue(Change{Key: key, Version: version, Missing: true, LastValue: lastValue})
}

func (f *follower) queue(change Change) {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	idle := len(f.pending) == 0
	f.add(change)
	if idle && len(f.pending) > 0 {
		time.AfterFunc(linger, func() {
			f.t.mu.Lock()
			defer f.t.mu.Unlock()
			f.send()
		})
	}
}

// Lost implements watch.Follower.
func (f *follower) Lost(ended bool) {
	f.t.mu.Lock()
	defer f.t.mu.Unlock()
	if f.ended || len(f.clients) == 0 {
		return
	}
	f.flush()
	if ended {
		f.ended = true
		f.t.running.Go(f.retry)
	}
}

// add queues a committed change, unless it has been queued before.
func (b *broadcast) add(change Change) {
	t := b.t
	id := sent{b, change.Key, change.Version}
	if reported, known := t.recent[id]; known && change.LastValue.Compare(reported) <= 0 {
		return
	}
	b.pending = append(b.pending, change)
	if change.Version.IsZero() {
		return
	}
	if t.recent == nil || t.recentBytes > maxRecentBytes {
		t.recent = map[sent]kv.Version{}
		t.recentBytes = 0
	}
	t.recent[id] = change.Version
	if change.Missing {
		t.recent[id] = change.LastValue
	}
	t.recentBytes += recentOverhead + len(change.Key)
}

// broadcastNow sends changes, and any that are pending with them, to the clients of their prefixes.
func (t *Tracker) broadcastNow(changes []Change) {
	var matched []*broadcast
	for _, change := range changes {
		_, key := namespace.Split([]byte(change.Key))
		for length := range t.prefixLengths {
			if length > len(key) {
				continue
			}
			if b := t.broadcasts[string(key[:length])]; b != nil {
				b.add(change)
				matched = append(matched, b)
			}
		}
	}
	for _, b := range matched {
		b.send()
	}
}

func (b *broadcast) send() {
	if len(b.pending) == 0 {
		return
	}
	for c := range b.clients {
		c.to.Invalidate(b.pending...)
	}
	b.pending = nil
}

func (b *broadcast) flush() {
	for c := range b.clients {
		c.to.Flush()
	}
}
