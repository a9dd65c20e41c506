package tracking

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch"
)

// Before a client reads a key, the node subscribes to the key's hints and reads its version. Any write that
// this read has missed must still reach a replica that answered it, and is hinted with a higher version.

const (
	// patience is how long a client's read waits for that. Then its reply is invalidated at once.
	patience = time.Second
	// Above maxScopes subscriptions, a node subscribes to whole databases.
	maxScopes, maxScopeBytes = 256, 32
	// entryBytes is about the memory of a tracked key, and itemBytes that of each of its clients.
	entryBytes, itemBytes = 152, 40
)

// entry is a tracked key.
type entry struct {
	key     string
	clients []*Client
	// Until the key is settled, version is the highest that was hinted. Then no client has read a lower one.
	version  kv.Version
	expires  int64 // 0 unless it is in Tracker.expiring
	position int32 // its index there
	settled  bool
	missing  bool // The key had no value at the settled version.
}

// Track makes the client hear of the next change of some stored keys. The client must read them only afterwards,
// and get the invalidations after its replies.
func (c *Client) Track(ctx context.Context, keys [][]byte) {
	t := c.t
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(patience))
	defer cancel()
	var entries []*entry
	var ops []kv.Op
	for _, key := range keys {
		if e := c.add(ctx, key); e != nil {
			op := kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}, If: &kv.Condition{Tombstones: true}}
			opkind.OmitValue(&op)
			entries = append(entries, e)
			ops = append(ops, op)
		}
	}
	if len(ops) == 0 {
		return
	}
	replies := t.cfg.DoAll(ctx, ops)
	t.mu.Lock()
	defer t.mu.Unlock()
	for i, e := range entries {
		switch r := &replies[i]; {
		case e.settled, t.keys[e.key] != e:
		case r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound), e.version.Compare(r.Entry.Version) > 0:
			t.invalidate(e, kv.Version{})
		default:
			e.version = r.Entry.Version
			e.settled = true
			e.missing = r.Err != nil
			if r.Err == nil && r.Entry.Expires != 0 {
				t.expireAt(e, r.Entry.Expires)
			}
		}
	}
}

// Tracks reports whether the client will hear of the next change of a stored key.
func (c *Client) Tracks(key string) bool {
	_, known := c.State(key)
	return known
}

// State is a version of a key, and whether the key has no value at that version.
type State struct {
	Version kv.Version
	Missing bool
}

// State returns the state from which the client tracks a stored key, or false if it does not.
func (c *Client) State(key string) (State, bool) {
	c.t.mu.Lock()
	defer c.t.mu.Unlock()
	e := c.t.keys[key]
	if _, known := c.keys[e]; !known {
		return State{}, false
	}
	return State{e.version, e.missing}, true
}

// Resume tracks a stored key from the state in which the client's own write has left it. The client is told of that
// write with its version, and of any later change with another.
func (c *Client) Resume(ctx context.Context, key string, written State) {
	c.t.mu.Lock()
	c.t.hinted(c.t.keys[key], written.Version)
	c.t.mu.Unlock()
	c.Track(ctx, [][]byte{[]byte(key)})
	if found, tracked := c.State(key); tracked && found != written {
		c.Forget(key)
		c.to.Invalidate(Change{Key: key})
	}
}

// Forget stops tracking a stored key, without an invalidation.
func (c *Client) Forget(key string) {
	c.t.mu.Lock()
	if c.t.keys[key] != nil {
		c.forget(c.t.keys[key])
	}
	c.t.mu.Unlock()
}

// add tracks a key or invalidates it, and returns its entry if that is not settled.
func (c *Client) add(ctx context.Context, key []byte) *entry {
	t := c.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, known := c.keys[t.keys[string(key)]]; !known {
		if !t.subscribed(ctx, key) || !c.insert(string(key)) {
			c.to.Invalidate(Change{Key: string(key)})
			return nil
		}
	}
	if e := t.keys[string(key)]; !e.settled {
		return e
	}
	return nil
}

// reserve charges memory. While that is short, it invalidates keys.
func (t *Tracker) reserve(use clientmem.Use, bytes int) bool {
	for _, victim := range t.keys { // in random order
		if t.cfg.Memory.TryAdd(use, bytes) {
			return true
		}
		t.invalidate(victim, kv.Version{})
	}
	return t.cfg.Memory.TryAdd(use, bytes)
}

func (t *Tracker) release(bytes int) { t.cfg.Memory.Add(clientmem.TrackedKeys, -bytes) }

// insert adds the client to a key, if there is memory for that.
func (c *Client) insert(key string) bool {
	t := c.t
	if !t.reserve(clientmem.TrackedKeys, entryBytes+len(key)+itemBytes) {
		return false
	}
	e := t.keys[key]
	if e == nil {
		e = &entry{key: key}
		t.keys[key] = e
	} else {
		t.release(entryBytes + len(key))
	}
	e.clients = append(e.clients, c)
	c.keys[e] = struct{}{}
	return true
}

// invalidate tells a key's clients, and stops tracking it.
func (t *Tracker) invalidate(e *entry, version kv.Version) {
	for _, c := range e.clients {
		delete(c.keys, e)
		c.to.Invalidate(Change{Key: e.key, Version: version})
	}
	t.drop(e)
}

func (t *Tracker) drop(e *entry) {
	t.cancelExpiry(e)
	delete(t.keys, e.key)
	if len(t.keys) == 0 {
		t.keys = map[string]*entry{} // frees the map's memory
	}
	t.release(entryBytes + len(e.key) + len(e.clients)*itemBytes)
}

func (c *Client) forget(e *entry) {
	if _, known := c.keys[e]; !known {
		return
	}
	delete(c.keys, e)
	c.t.release(itemBytes)
	e.clients = slices.DeleteFunc(e.clients, func(other *Client) bool { return other == c })
	if len(e.clients) == 0 {
		c.t.drop(e)
	}
}

func (c *Client) forgetKeys() {
	for e := range c.keys {
		c.forget(e)
	}
	c.keys = map[*entry]struct{}{} // frees the map's memory
}

// subscription receives the hints for a prefix of tracked keys.
type subscription struct {
	t       *Tracker
	scope   watch.Scope
	stop    context.CancelFunc
	started chan struct{} // closed once it is active, or has failed
	active  bool
}

// scopeOf returns a scope with a key and its likely siblings: those up to its first colon, or else with its first byte.
func scopeOf(stored []byte) watch.Scope {
	db, key := namespace.Split(stored)
	end := bytes.IndexByte(key[:min(len(key), maxScopeBytes)], ':')
	return watch.Scope{DB: db, Key: string(key[:max(1, end+1)]), Prefix: true}
}

// subscribed reports whether the hints of a key arrive. It releases the lock while it waits for that.
func (t *Tracker) subscribed(ctx context.Context, key []byte) bool {
	scope := scopeOf(key)
	if t.scopes[scope] == nil && len(t.scopes) >= maxScopes {
		scope.Key = ""
	}
	s := t.scopes[scope]
	if s == nil {
		s = t.subscribe(scope) //nolint:contextcheck // it outlives the request
	}
	if !s.active {
		t.mu.Unlock()
		select {
		case <-s.started:
		case <-ctx.Done():
		}
		t.mu.Lock()
	}
	return s.active
}

func (t *Tracker) subscribe(scope watch.Scope) *subscription {
	ctx, stop := context.WithCancel(context.Background())
	s := &subscription{t: t, scope: scope, stop: stop, started: make(chan struct{})}
	t.scopes[scope] = s
	t.running.Go(func() {
		defer close(s.started)
		if t.cfg.Hub.Tap(ctx, scope, s) != nil {
			s.Lost(true)
		}
		t.mu.Lock()
		defer t.mu.Unlock()
		s.active = t.scopes[scope] == s
	})
	return s
}

func (s *subscription) end() {
	s.stop()
	s.active = false
	delete(s.t.scopes, s.scope)
}

// Hinted implements watch.Tap.
func (s *subscription) Hinted(key []byte, version, lastValue kv.Version) {
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	e := s.t.keys[string(key)]
	staysMissing := e != nil && e.missing && lastValue.Compare(e.version) <= 0
	if !staysMissing {
		s.t.hinted(e, version)
	}
}

func (t *Tracker) hinted(e *entry, version kv.Version) {
	if e == nil {
		return
	}
	if !version.IsZero() && version.Compare(e.version) <= 0 {
		return
	}
	switch {
	case e.settled, version.IsZero():
		t.invalidate(e, version)
	default:
		e.version = version
	}
}

// Lost implements watch.Tap.
func (s *subscription) Lost(ended bool) {
	t := s.t
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.scopes[s.scope] != s {
		return
	}
	if ended {
		s.end()
	}
	for c := range t.clients {
		if len(c.keys) > 0 {
			c.forgetKeys()
			c.to.Flush()
		}
	}
}
