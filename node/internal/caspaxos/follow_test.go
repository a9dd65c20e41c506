package caspaxos

import (
	"testing"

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
