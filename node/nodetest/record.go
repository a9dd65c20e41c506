package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// HistoryOptions configures the clients of [Cluster.Record]. The zero value of a field means its default.
type HistoryOptions struct {
	// Keys is the number of keys in use at one time. The default is 3.
	Keys int
	// PerKey is the number of operations after which a key is replaced by a new one. It bounds the cost of
	// checking, which grows quickly with a key's operations of unknown outcome. The default is 60.
	PerKey int
	// Clients is the number of concurrent clients. The default is 5.
	Clients int
	// Every is a client's average pause between operations. The default is 20 ms.
	Every time.Duration
	// Swaps is the fraction of writes, not counting deletes, that are compare-and-swaps. The default is 0.5,
	// and a negative value disables them.
	Swaps float64
	// Appends is the fraction of the remaining writes that append to the value. The default is 0.5, and a
	// negative value disables them.
	Appends float64
	// Deletes is the fraction of all operations that are deletes, at most 0.5. The default is 0.05.
	Deletes float64
}

// Recorder is a running set of background clients that record their operations in a [History].
type Recorder struct {
	*History
	*clients
	used []atomic.Int64 // the operation count of each key slot, which decides when its key is replaced
}

// Record starts clients that record a [History]. They run until [Recorder.Stop] is called or the test finishes.
func (c *Cluster) Record(opts HistoryOptions) *Recorder {
	opts.Keys = cmp.Or(opts.Keys, 3)
	opts.PerKey = cmp.Or(opts.PerKey, 60)
	opts.Clients = cmp.Or(opts.Clients, 5)
	opts.Every = cmp.Or(opts.Every, 20*time.Millisecond)
	opts.Swaps = cmp.Or(opts.Swaps, 0.5)
	opts.Appends = cmp.Or(opts.Appends, 0.5)
	opts.Deletes = cmp.Or(opts.Deletes, 0.05)
	r := &Recorder{
		History: &History{}, clients: c.newClients(nil, opts.Every),
		used: make([]atomic.Int64, opts.Keys),
	}
	for i := range opts.Clients {
		cl := &client{Recorder: r, id: i, opts: opts, dice: r.dice(i), seen: map[string]kv.Entry{}}
		r.start(cl.dice, cl.step)
	}
	return r
}

// Stop stops the clients, waits for their operations in flight, and returns the history.
func (r *Recorder) Stop() *History {
	r.stop()
	return r.History
}

// client is one of a Recorder's clients.
type client struct {
	*Recorder
	id   int
	opts HistoryOptions
	dice *rand.Rand
	sets int
	seen map[string]kv.Entry // the entry that it last read for each key
}

// step runs a random operation through a random live node.
func (cl *client) step(ctx context.Context) {
	name := cl.node(cl.dice, "")
	if name == "" {
		return
	}
	key := cl.key()
	cl.sets++
	next := register{exists: true, value: fmt.Sprintf("%d-%d ", cl.id, cl.sets)}
	switch what := cl.dice.Float64(); {
	case what < 0.5:
		cl.run(ctx, name, input{key: key, do: reading}, kv.Op{Verb: kv.Get})
	case what < 0.5+cl.opts.Deletes:
		cl.run(ctx, name, input{key: key, do: setting}, kv.Op{Verb: kv.Delete})
	case cl.dice.Float64() < cl.opts.Swaps:
		old := cl.seen[key]
		in := input{key: key, do: swapping, new: next}
		condition := &kv.Condition{NoneMatchAny: true}
		if !old.Version.IsZero() {
			in.old = register{exists: true, value: string(old.Value)}
			condition = &kv.Condition{Matches: true, Match: []kv.Version{old.Version}}
		}
		cl.run(ctx, name, in, kv.Op{Verb: kv.Put, Entry: kv.Entry{Value: []byte(next.value)}, If: condition})
	case cl.dice.Float64() < cl.opts.Appends:
		cl.run(ctx, name, input{key: key, do: appending, new: next}, kv.Op{
			Verb: kv.Update, Change: &kv.Change{Func: funcAppend, Args: [][]byte{[]byte(next.value)}},
		})
	default:
		cl.run(ctx, name, input{key: key, do: setting, new: next}, kv.Op{Verb: kv.Put, Entry: kv.Entry{Value: []byte(next.value)}})
	}
}

// key picks a random slot and returns its current key, which changes every PerKey operations.
func (cl *client) key() string {
	at := cl.dice.IntN(cl.opts.Keys)
	turn := cl.used[at].Add(1) / int64(cl.opts.PerKey)
	return fmt.Sprintf("history%d-%d-%d", cl.number, at, turn)
}

// run sends op through the named node, and records the result in the history.
func (cl *client) run(ctx context.Context, name string, in input, op kv.Op) {
	op.Key = []byte(in.key)
	began := cl.begin()
	r := cl.c.Do(ctx, name, &op)
	out := output{swapped: r.Err == nil}
	absent := errors.Is(r.Err, kv.ErrNotFound)
	switch {
	case in.do == reading && r.Err != nil && !absent:
		return // A failed read reveals nothing about the key.
	case in.do == reading:
		cl.seen[in.key] = kv.Entry{}
		if !absent {
			cl.seen[in.key] = r.Entry
			out.held = register{exists: true, value: string(r.Entry.Value)}
		}
	case in.do == swapping && errors.Is(r.Err, kv.ErrPrecondition):
	case r.Err != nil && NotApplied(r.Err):
		return // The write certainly had no effect.
	case r.Err != nil:
		out.unknown = true
	case in.do == appending:
		out.held = register{exists: true, value: string(r.Entry.Value)}
	}
	cl.end(cl.id, in, began, out)
}
