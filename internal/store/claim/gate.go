package claim

import (
	"maps"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/kv"
)

// ErrClaimed refuses a write that only the executor can perform. Nothing was applied.
const ErrClaimed = kv.Refusal("TRYAGAIN the key is in use by a transaction")

// FunctionPrefix starts the names of the executor's own functions, which see entries as they are stored.
const FunctionPrefix = "txn "

// KeyFunction is the name of the function that rewrites or releases a claim. It ignores the value that it replaces.
const KeyFunction = FunctionPrefix + "key"

// How long a Gate diverts a key's writes, in milliseconds.
const (
	afterRefusal    = 250  // keeps the rest of a pipeline behind a refused write, even if the claim ends
	afterContention = 1000 // keeps blind writes from starving a transaction
)

// Gate decides which writes a key's coordinator leaves to the executor. Diverting a write is always
// safe. The zero Gate is ready for concurrent use.
type Gate struct{ diverted Recent }

// Admit returns the entry to evaluate a write on, or ErrClaimed. now is in Unix milliseconds.
func (g *Gate) Admit(op *kv.Op, stored *kv.Entry, now int64) (*kv.Entry, error) {
	switch {
	case op.Verb == kv.Update && strings.HasPrefix(op.Change.Func, FunctionPrefix):
		if args := op.Change.Args; len(args) > 0 && isContended(args[0]) { // it renews a claim
			g.diverted.Add(op.Key, now, afterContention)
		}
		return stored, nil
	case Is(&op.Entry):
		if isContended(op.ContentType) {
			g.diverted.Add(op.Key, now, divertedMillis(op))
		}
	case op.Verb == kv.Barrier:
	case Is(stored):
		g.diverted.Add(op.Key, now, afterRefusal)
		return nil, ErrClaimed
	case g.diverted.Has(op.Key, now):
		return nil, ErrClaimed
	}
	if !isReleased(stored) {
		return stored, nil
	}
	visible := *stored
	visible.Deleted = !stored.Live(now)
	Unwrap(&visible)
	return &visible, nil
}

func isContended[T string | []byte](contentType T) bool {
	return len(contentType) >= claimBytes && string(contentType[:len(claimPrefix)]) == claimPrefix && contentType[claimBytes-1]&flagContended != 0
}

// Recent is a set of keys that expire. It costs one atomic load while it is empty. The zero value is
// ready for concurrent use.
type Recent struct {
	last atomic.Int64 // when the last key expires

	mu      sync.Mutex // guards what follows
	until   map[string]int64
	purgeAt int
}

// Add keeps a key for a duration. Times are in milliseconds.
func (r *Recent) Add(key []byte, now, duration int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if now >= r.last.Load() {
		r.until = map[string]int64{}
		r.purgeAt = 0
	}
	if len(r.until) >= r.purgeAt {
		maps.DeleteFunc(r.until, func(_ string, until int64) bool { return until <= now })
		r.purgeAt = 2*len(r.until) + 64
	}
	if now+duration > r.until[string(key)] {
		r.until[string(key)] = now + duration
	}
	r.last.Store(max(r.last.Load(), now+duration))
}

// Has reports whether a key is in the set.
func (r *Recent) Has(key []byte, now int64) bool {
	if now >= r.last.Load() {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	until := r.until[string(key)]
	return now < until && until <= now+MaxDiversion.Milliseconds() // not if the clock was set back
}

// Empty reports whether the set is empty. It only calls now if it is unsure.
func (r *Recent) Empty(now func() int64) bool {
	last := r.last.Load()
	if last != 0 && now() >= last {
		r.mu.Lock()
		defer r.mu.Unlock()
		if r.last.CompareAndSwap(last, 0) {
			r.until = nil
			last = 0
		}
	}
	return last == 0
}
