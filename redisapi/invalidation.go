package redisapi

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch/tracking"
)

const (
	// invalidationChannel carries the redirected invalidations of RESP2 clients.
	invalidationChannel = "__redis__:invalidate"

	// maxOwnWrites bounds what a NOLOOP connection remembers. Beyond it, a client hears of its own writes.
	maxOwnWrites = 1024
)

// invalidations sends the messages of one tracking connection. It implements tracking.Receiver.
type invalidations struct {
	own    *subscriber
	broken atomic.Bool // the target has closed

	mu     sync.Mutex   // guards what follows
	target *redirection // nil unless messages are redirected
	noLoop bool
	// While a NOLOOP connection waits for the versions of its writes, changes are held.
	writing bool
	held    []tracking.Change
	written ownWrites
	// bypassed is set if a message was sent while changes were being held.
	bypassed bool
}

// configure changes the options. Only the goroutine that serves the connection calls it.
func (v *invalidations) configure(target *redirection, noLoop bool) {
	v.mu.Lock()
	old := v.target
	v.target = target
	v.noLoop = noLoop
	v.written.missChanges()
	v.mu.Unlock()
	old.stop()
	v.broken.Store(false)
	target.start(v)
}

// Invalidate implements tracking.Receiver.
func (v *invalidations) Invalidate(changes ...tracking.Change) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.writing && len(v.held) < maxOwnWrites {
		v.held = append(v.held, changes...)
	} else {
		v.bypassed = v.writing
		v.invalidate(changes)
	}
}

func (v *invalidations) invalidate(changes []tracking.Change) {
	var keys [][]byte
	grant := v.own.grant()
	for _, change := range changes {
		_, key := namespace.Split([]byte(change.Key))
		own := v.noLoop && v.written.observe(change)
		if !own && grant != nil && grant.CheckKey(key) == nil {
			keys = append(keys, key)
		}
	}
	if len(keys) > 0 {
		v.send(tracking.Batch{Keys: keys})
	}
}

// Flush implements tracking.Receiver.
func (v *invalidations) Flush() {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.written.missChanges()
	v.bypassed = v.writing
	v.send(tracking.Batch{Flush: true})
}

func (v *invalidations) send(b tracking.Batch) {
	switch {
	case v.target == nil:
		v.own.pushValue("invalidate", "", invalidatedKeys(b))
	case v.target.relay != nil:
		v.target.relay.Add(b)
	default:
		if !v.target.local.pushRedirected(b) {
			v.reportBroken(v.target.id)
		}
	}
}

// reportBroken tells the client that the target of its redirection has closed.
func (v *invalidations) reportBroken(target int64) {
	v.broken.Store(true)
	v.own.pushValue("tracking-redir-broken", "", resp.Int(target))
}

// invalidatedKeys returns the payload of an invalidation message.
func invalidatedKeys(b tracking.Batch) resp.Value {
	if b.Flush {
		return resp.Null()
	}
	keys := make([]resp.Value, len(b.Keys))
	for i, key := range b.Keys {
		keys[i] = resp.Bulk(key)
	}
	return resp.Array(keys...)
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
			missing := ops[i].Verb == kv.Delete && !v.bypassed
			v.written.add(ownWrite{key: string(ops[i].Key), version: r.Entry.Version, missing: missing})
		}
	}
}

func (v *invalidations) dropHeld(isOwn func(tracking.Change) bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.held = slices.DeleteFunc(v.held, isOwn)
}

func (t *tracked) releaseInvalidations() {
	if t != nil {
		v := t.to
		v.mu.Lock()
		defer v.mu.Unlock()
		if v.writing {
			v.invalidate(v.held)
			v.writing = false
			v.held = nil
			v.bypassed = false
		}
	}
}
