package service

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// slowReads is stores that take 0.2 ms to read a key. They fail a call that outlasts its deadline.
type slowReads struct {
	txn.NoNode
	// changed is a key that has another version in each read.
	changed string
	reads   uint64
}

func (*slowReads) Enabled() error { return nil }

func (s *slowReads) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	time.Sleep(time.Duration(len(ops)) * 200 * time.Microsecond)
	results := make([]kv.Result, len(ops))
	for i := range ops {
		s.reads++
		results[i] = kv.Result{Entry: kv.Entry{Version: kv.Version{Time: 1, Node: 1}}}
		if string(ops[i].Key) == s.changed {
			results[i].Entry.Version.Time = s.reads
		}
	}
	if deadline, _ := ctx.Deadline(); time.Now().After(deadline) {
		kv.FailAll(results, context.DeadlineExceeded)
	}
	return results
}

func TestReadOfManyKeysIsValidatedWholeOnASlowMachine(t *testing.T) {
	t.Parallel()
	const keys = 8*maxCallOps + 1
	ops := make([]kv.Op, keys)
	for i := range ops {
		ops[i] = opkind.NewRead(fmt.Append(nil, "k", i), false)
	}
	for changed, want := range map[string]bool{"none": true, "k0": false, fmt.Sprint("k", keys-1): false} {
		synctest.Test(t, func(t *testing.T) {
			s := open(t, newFakeNode(t))
			s.Transactions = txn.New(txn.Config{})
			s.Transactions.Attach(&slowReads{changed: changed})
			r := s.StartAtomic(ops, []int{keys})
			replies := s.readStored(ops, keys, r.wholeCommands)
			if valid := r.validate(ops, replies); valid != want {
				t.Errorf("with a change of %s, the read is valid: %t, want %t", changed, valid, want)
			}
			for i := range replies {
				if replies[i].Err != nil {
					t.Fatalf("the read of %s: %v", ops[i].Key, replies[i].Err)
				}
			}
		})
	}
}
