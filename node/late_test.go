package node

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// stopped is the context of a request in a process that was stopped and goes on: its
// deadline has passed, and the timer has not rung.
type stopped struct{ context.Context }

func (stopped) Deadline() (time.Time, bool) { return time.Now().Add(-time.Second), true }

// After its deadline nothing of a request is begun, stamped or applied, and that is
// certain.
func TestNothingIsBegunTooLate(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	n, ctx := c.node("n1"), stopped{t.Context()}
	put := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k"), Value: []byte("v")}}
	apply := kv.Op{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("k"), Version: kv.Version{Time: 1}}}
	results := make([]kv.Result, 1)
	for what, do := range map[string]func() error{
		"put":   func() error { return n.Do(ctx, &put, nil).Err },
		"batch": func() error { return n.DoAll(ctx, []kv.Op{put})[0].Err },
		"stamp": func() error { _, err := n.clock.Stamp(ctx, 1); return err },
		"apply": func() error {
			n.replica.Apply(ctx, n.keeper.State().Version(), []kv.Op{apply}, results)
			return results[0].Err
		},
		"leave":  func() error { return n.Leave(ctx, ChangeOptions{}) },
		"forget": func() error { return n.Forget(ctx, "n2", false, ChangeOptions{}) },
	} {
		if err := do(); !errors.Is(err, peer.ErrLate) || !errors.Is(err, peer.ErrNotSent) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if st := n.Stats(); st.Entries != 0 {
		t.Errorf("the store has %+v", st)
	}
}

// A batch whose client has gone before it was begun is not reported as done: a bulk load
// would count its records as stored.
func TestBatchThatIsGivenUpIsNotDone(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	ctx, giveUp := context.WithCancel(t.Context())
	giveUp()
	ops := make([]kv.Op, 20)
	for i := range ops {
		ops[i] = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: fmt.Append(nil, i), Value: []byte("v")}}
	}
	for i, r := range c.node("n1").DoAll(ctx, ops) {
		if r.Err == nil {
			t.Errorf("put %d is reported as done: %+v", i, r.Result)
		}
	}
}
