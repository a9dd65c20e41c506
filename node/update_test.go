package node

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// functions are what the nodes of tests know.
var functions = map[string]kv.Func{
	"add": kv.Add, "append": kv.Append,
	// take answers the value, and deletes the key.
	"take": func(old *kv.Entry, _ [][]byte, _ int64) (*kv.Entry, []byte, error) {
		if old == nil {
			return nil, nil, nil
		}
		return nil, old.Value, nil
	},
	// look leaves everything as it is.
	"look": func(old *kv.Entry, _ [][]byte, _ int64) (*kv.Entry, []byte, error) {
		if old == nil {
			return old, []byte("none"), nil
		}
		return old, old.Value, nil
	},
}

func change(key, name string, args ...string) *kv.Op {
	op := &kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: []byte(key)}, Change: &kv.Change{Func: name}}
	for _, arg := range args {
		op.Change.Args = append(op.Change.Args, []byte(arg))
	}
	return op
}

// A function is run on what its key holds, and what it answers arrives, whichever node is asked.
func TestUpdate(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		c := newReplicated(t, 4, replicas)
		for _, n := range c.nodes() {
			key := fmt.Sprintf("of %s and %d", n.Name(), replicas)
			for i, step := range []struct {
				op           *kv.Op
				answer, held string
				existed      bool
				err          error
			}{
				{change(key, "look"), "none", "", false, nil},
				{change(key, "take"), "", "", false, nil},
				{change(key, "add", "40"), "40", "40", false, nil},
				{change(key, "add", "2"), "42", "42", true, nil},
				{change(key, "look"), "42", "42", true, nil},
				{change(key, "add", "x"), "", "42", false, kv.Refusal("the increment is not a 64-bit integer")},
				{change(key, "append", strings.Repeat("0", 1<<20)), "", "42", false, kv.ErrTooLarge},
				{change(key, "append", "0", "1"), "", "4201", true, nil},
				{change(key, "unheard of"), "", "4201", false, peer.ErrNotSent},
				{change(key, "take"), "4201", "", true, nil},
			} {
				r := n.Do(t.Context(), step.op, nil)
				if string(r.Entry.Value) != step.answer || r.Existed != step.existed || !errors.Is(r.Err, step.err) {
					t.Errorf("%d: %s of %q: %+v, want %+v", i, step.op.Change.Func, key, r, step)
				}
				for _, other := range c.nodes() {
					held := other.Do(t.Context(), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}, nil)
					if string(held.Entry.Value) != step.held || r.Err == nil && held.Entry.Version != r.Entry.Version {
						t.Errorf("%d: %s of %q leaves %+v after %+v", i, step.op.Change.Func, key, held, r)
					}
				}
			}
		}
	}
}

// A change leaves the expiry and the content type as they are, unless it is asked for another
// expiry, and keeps to its condition.
func TestUpdateKeepsTheRest(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 3} {
		c := newReplicated(t, 3, replicas)
		n := c.node("n1")
		soon, later := n.Now().Add(time.Minute).UnixMilli(), n.Now().Add(time.Hour).UnixMilli()
		put := c.mustDo(n, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k"), Value: []byte("1"), ContentType: "text/x", Expires: soon}})
		check := func(what, value string, expires int64) {
			t.Helper()
			e := c.mustDo(n, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("k")}}).Entry
			if string(e.Value) != value || e.Expires != expires || e.ContentType != "text/x" {
				t.Errorf("%d replicas, %s: %+v", replicas, what, e)
			}
		}
		c.mustDo(n, change("k", "add", "1"))
		check("added", "2", soon)
		again := change("k", "add", "1")
		again.Expires = later
		c.mustDo(n, again)
		check("with another expiry", "3", later)
		again.If = &kv.Condition{Matches: true, Match: []kv.Version{put.Entry.Version}}
		if r := n.Do(t.Context(), again, nil); !errors.Is(r.Err, kv.ErrPrecondition) {
			t.Errorf("%d replicas, of an old version: %+v", replicas, r)
		}
		check("of an old version", "3", later)
		c.advance(2 * time.Hour)
		if r := c.mustDo(n, change("k", "add", "1")); string(r.Entry.Value) != "1" || r.Existed {
			t.Errorf("%d replicas, of what has expired: %+v", replicas, r)
		}
	}
}

// Changes that come together, singly and in batches, through any node, are each done once.
func TestUpdatesLoseNothing(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	const each = 50
	var wg sync.WaitGroup
	for _, n := range c.nodes() {
		for range 4 {
			wg.Go(func() {
				for range each {
					if r := n.Do(t.Context(), change("counter", "add", "1"), nil); r.Err != nil {
						t.Error(r.Err)
					}
				}
			})
		}
		wg.Go(func() {
			ops := make([]kv.Op, each)
			for i := range ops {
				ops[i] = *change([]string{"counter", "another", "third"}[i%3], "add", "1")
			}
			for i, r := range n.DoAll(t.Context(), ops) {
				if r.Err != nil {
					t.Errorf("%d: %v", i, r.Err)
				}
			}
		})
	}
	wg.Wait()
	c.want("counter", fmt.Sprint(3*4*each+3*((each+2)/3)))
	c.want("another", fmt.Sprint(3*((each+1)/3)))
}

// While nodes are upgraded one after the other, a replica that knows a function does the part of
// one that does not.
func TestFunctionThatTheOwnerDoesNotKnow(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 1, 3)
	c.functions = nil
	c.start("n2")
	c.awaitRing(2)
	key := c.keyOf("n2", "k", 0)
	for _, n := range c.nodes() {
		c.mustDo(n, change(key, "add", "1"))
		if r := n.DoAll(t.Context(), []kv.Op{*change(key, "add", "1"), *change(key, "add", "1")}); r[0].Err != nil || r[1].Err != nil {
			t.Errorf("through %s: %+v", n.Name(), r)
		}
	}
	c.want(key, "6")
	r := c.node("n1").Do(t.Context(), &kv.Op{Verb: 99, Entry: kv.Entry{Key: []byte(key)}}, nil)
	if !errors.Is(r.Err, peer.ErrNotSent) || !strings.Contains(r.Err.Error(), "does not support operation 99") {
		t.Errorf("an operation that nobody knows: %v", r.Err)
	}
}

// Large values that are read together with a change come in pieces. The change is done once.
func TestUpdateBesideLargeReads(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	owner, other := c.node("n1"), c.node("n2")
	ops := make([]kv.Op, 0, 4)
	for i := range 3 {
		key := []byte(c.keyOf("n1", "large", i))
		c.mustDo(owner, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: make([]byte, 64<<10)}})
		ops = append(ops, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
	}
	counter := c.keyOf("n1", "counter", 0)
	for i, r := range other.DoAll(t.Context(), append(ops, *change(counter, "add", "1"))) {
		if r.Err != nil {
			t.Errorf("operation %d: %v", i, r.Err)
		}
	}
	c.want(counter, "1")
}
