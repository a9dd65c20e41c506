package main

import (
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// What a node is told that its cluster decided long ago is not passed over in silence.
func TestReplicasOfARestartedNode(t *testing.T) {
	t.Parallel()
	args := []string{
		"serve", "--name", "n1", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--store", "disk:" + t.TempDir(),
	}
	first := start(t, args...)
	first.await(first.stderr, `ready: name=n1`)
	if code := first.stop(); code != exitDone {
		t.Fatalf("it ended with %d", code)
	}
	second := start(t, append(args, "--replicas", "5")...)
	second.await(second.stderr, `--replicas is ignored.*: thunderdb replicas 5: replicas=3`)
}

// A plan says what it costs, and what may be lost then.
func TestDescribeReplicas(t *testing.T) {
	t.Parallel()
	for want, plan := range map[string]client.ReplicasPlan{
		"The replication factor changes from 3 to 5.\n" +
			"8,192 partition replicas will be created: about 3.0 GiB to copy.\n" +
			"Afterwards, acknowledged writes survive the loss of 2 members; 2 may be down with all keys available.\n": {
			Members: 5, From: 3, To: 5, Copies: 5, Made: 8192, BytesToCopy: 3 << 30, Spare: 2, Absent: 2,
		},
		"The replication factor changes from 2 to 1.\n" +
			"4,096 partition replicas will be dropped: about 1.0 KiB freed.\n" +
			"Afterwards, losing any member loses the writes that it holds.\n": {
			Members: 2, From: 2, To: 1, Copies: 1, Dropped: 4096, BytesToFree: 1024,
		},
		"The replication factor changes from 1 to 2.\n" +
			"4,096 partition replicas will be created: about 1.0 KiB to copy.\n" +
			"Afterwards, acknowledged writes survive the loss of 1 member; none may be down with all keys available.\n": {
			Members: 2, From: 1, To: 2, Copies: 2, Made: 4096, BytesToCopy: 1024, Spare: 1,
		},
	} {
		if got := describe(&plan); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
