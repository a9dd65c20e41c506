package migrate

import (
	"strings"
	"testing"
)

// shardAt returns the only shard of a new Follower, which has applied its feed up to a position.
func shardAt(t *testing.T, master string, applied Position) *shard {
	source, err := ParseURL("redis://" + master)
	if err != nil {
		t.Fatal(err)
	}
	follower := NewFollower(source, nil, t.Logf)
	follower.topology.Store(&Topology{Masters: []string{master}})
	s := newShard(follower, 0, nil, checkpoint{})
	follower.shards.Store(&[]*shard{s})
	f := newFeed(t.Context(), checkpoint{Position: applied}, nil)
	s.offer(f)
	s.advance(f, f.start)
	return s
}

func TestAnImportHasNotCaughtUpIfTheSourceCannotConfirmIt(t *testing.T) {
	t.Parallel()
	s := shardAt(t, serveReplies(t, "-LOADING wait\r\n"), Position{"id", 100})
	const want = "last writes may be missing"
	if err := s.catchUp(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestAnOffsetCountsOnlyInItsOwnStream(t *testing.T) {
	t.Parallel()
	s := shardAt(t, serveReplies(t, ""), Position{"old", 100})
	if !s.applied().reached(Position{"old", 100}) {
		t.Error("the shard has not reached its own position")
	}
	head := Position{"new", 50}
	if s.applied().reached(head) {
		t.Error("the shard has reached a position in a stream that it has not received")
	}
	s.offer(newFeed(t.Context(), checkpoint{Position: head}, nil))
	if offset := s.applied().Offset; offset != 0 {
		t.Errorf("the shard would acknowledge offset %d of a feed that it has not loaded", offset)
	}
}
