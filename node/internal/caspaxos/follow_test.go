package caspaxos

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
)

// Only the replicas that have accepted a version have promised its successor.
func TestPrepareRoundIsSkippedOnlyWithTheSameReplicas(t *testing.T) {
	t.Parallel()
	accepted := kv.Version{Time: 100, Node: 1}
	before := new(acceptor)
	var writes recentWrites
	writes.remember(&register{key: []byte("k"), ballot: accepted}, before)

	next := &register{key: []byte("k"), base: kv.Entry{Version: accepted}}
	if writes.follow(next, new(acceptor), 0) {
		t.Fatal("the round was skipped with other replicas")
	}
	if !writes.follow(next, before, 0) {
		t.Error("the round was not skipped with the same replicas")
	}
}

func TestPrepareRoundIsSkippedOnlyIfTheSuccessorIsSafe(t *testing.T) {
	t.Parallel()
	accepted := kv.Version{Time: 100, Node: 1}
	later := kv.Version{Time: 101, Node: 1}
	for name, c := range map[string]struct {
		base  kv.Entry
		claim kv.Version
		now   int64
		want  bool
	}{
		"own value":          {base: kv.Entry{Version: accepted}, want: true},
		"own tombstone":      {base: kv.Entry{Version: accepted, Deleted: true}, want: true},
		"in the next second": {base: kv.Entry{Version: accepted}, now: skew.Backdate.Milliseconds(), want: true},
		"older copy":         {base: kv.Entry{Version: kv.Version{Time: 99, Node: 1}}},
		"another's write":    {base: kv.Entry{Version: later}},
		"expired value":      {base: kv.Entry{Version: accepted, Deleted: true, Expires: 1}},
		"later claim":        {base: kv.Entry{Version: accepted}, claim: later},
		"backdated too far":  {base: kv.Entry{Version: accepted}, now: skew.Backdate.Milliseconds() + 1},
	} {
		replicas := new(acceptor)
		var writes recentWrites
		writes.remember(&register{key: []byte("k"), ballot: accepted}, replicas)
		op := appending("k", "v")
		op.Version = c.claim
		next := &register{key: op.Key, base: c.base, requests: []request{{Op: &op}}}
		if got := writes.follow(next, replicas, c.now); got != c.want {
			t.Errorf("%s: the round is skipped: %t, want %t", name, got, c.want)
		}
	}
}
