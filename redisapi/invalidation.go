package redisapi

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/engine/tracking"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// invalidationChannel carries the redirected invalidations of RESP2 clients.
	invalidationChannel = "__redis__:invalidate"

	errNoRedirect = resp.Error("ERR The client ID you want redirect to does not exist")

	// maxOwnWrites bounds what a NOLOOP connection remembers. Beyond it, a client hears of its own writes.
	maxOwnWrites = 1024
)

// invalidations sends the messages of one tracking connection. It implements tracking.Receiver.
type invalidations struct {
	own    *subscriber
	broken atomic.Bool // the target has closed

	mu     sync.Mutex // guards what follows
	target *conn      // nil unless messages are redirected
	noLoop bool
	// While a NOLOOP connection waits for the versions of its writes, changes are held.
	writing bool
	held    []tracking.Change
	written []tracking.Change // the latest of them
}

// redirectTarget returns the connection with an ID, or nil for 0.
func (k *keyTracking) redirectTarget(id int64) (target *conn, err error) {
	if id == 0 {
		return target, nil
	}
	c := k.c
	found := c.s.clientsWhere(func(other *conn) bool { return other.about.id == id })
	if len(found) == 0 {
		return nil, errNoRedirect + "; both connections must go to the same node"
	}
	target = found[0]
	target.mu.Lock()
	defer target.mu.Unlock()
	switch {
	case c.grant.Check(auth.Admin) != nil && !c.grant.Equal(target.grant):
		err = resp.Error("NOPERM the client to redirect to has another token")
	case target.about.resp3 && target.subs.receiver.Load() == nil:
		err = resp.Error("ERR the client to redirect to must call CLIENT ID or subscribe first")
	}
	return target, err
}

func (v *invalidations) configure(target *conn, noLoop bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.target, v.noLoop = target, noLoop
	v.broken.Store(false)
}

// Invalidate implements tracking.Receiver.
func (v *invalidations) Invalidate(changes ...tracking.Change) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.writing && len(v.held) < maxOwnWrites {
		v.held = append(v.held, changes...)
	} else {
		v.invalidate(changes)
	}
}

func (v *invalidations) invalidate(changes []tracking.Change) {
	var keys []resp.Value
	grant := v.own.grant()
	for _, change := range changes {
		_, key := namespace.Split([]byte(change.Key))
		if grant != nil && grant.CheckKey(key) == nil && (!v.noLoop || !slices.Contains(v.written, change)) {
			keys = append(keys, resp.Bulk(key))
		}
	}
	if len(keys) > 0 {
		v.send(resp.Array(keys...))
	}
}

// Flush implements tracking.Receiver.
func (v *invalidations) Flush() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.send(resp.Null())
}

func (v *invalidations) send(keys resp.Value) {
	if v.target == nil {
		v.own.pushValue("invalidate", "", keys)
		return
	}
	to, channel := v.target.subs.receiver.Load(), ""
	if v.target.subscribes() {
		channel = invalidationChannel
	}
	if to != nil && !to.pushValue("invalidate", channel, keys) {
		v.broken.Store(true)
		v.own.pushValue("tracking-redir-broken", "", resp.Int(v.target.about.id))
	}
}

// pushValue sends a RESP3 push, or else a message on a channel unless that is "". It reports whether the client is still there.
func (s *subscriber) pushValue(kind, channel string, value resp.Value) bool {
	return s.enqueue(func(to *outbox, resp3 bool) {
		switch {
		case resp3:
			to.text = value.Append(resp.String(kind).Append(resp.AppendHeader(to.text, '>', 2)))
		case channel != "":
			to.text = resp.Array(resp.String("message"), resp.String(channel), value).AppendAs(to.text, false)
		}
	})
}

// holdInvalidations is called before a batch whose writes a NOLOOP client must not hear of.
func (t *tracked) holdInvalidations() {
	if t != nil && t.noLoop {
		t.to.mu.Lock()
		defer t.to.mu.Unlock()
		t.to.writing = true
	}
}

// wrote notes the writes that replace a whole value. After any other, the client could lack an earlier change.
func (t *tracked) wrote(ops []kv.Op, replies []node.Reply) {
	if t == nil || !t.noLoop {
		return
	}
	v := t.to
	v.mu.Lock()
	defer v.mu.Unlock()
	for i := range ops {
		if r := &replies[i]; (ops[i].Verb == kv.Put || ops[i].Verb == kv.Delete) && r.Err == nil && r.Entry.Version.Written() {
			v.written = append(v.written[max(0, len(v.written)+1-maxOwnWrites):], tracking.Change{Key: string(ops[i].Key), Version: r.Entry.Version})
		}
	}
}

func (v *invalidations) dropHeld(key string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.held = slices.DeleteFunc(v.held, func(change tracking.Change) bool { return change.Key == key })
}

func (t *tracked) releaseInvalidations() {
	if t != nil {
		v := t.to
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.writing {
			v.invalidate(v.held)
			v.writing, v.held = false, nil
		}
	}
}
