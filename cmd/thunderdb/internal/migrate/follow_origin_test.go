package migrate

import (
	"errors"
	"testing"
	"time"
)

func TestOnlyAServerWithTheCopiedDataContinuesAnOrigin(t *testing.T) {
	t.Parallel()
	at := func(id string, offset int64) Position { return Position{ID: id, Offset: offset} }
	o := origin{Position: at("old", 100), Addr: "a", RunID: "run", Seen: time.Unix(1000, 0)}
	for name, c := range map[string]struct {
		server Server
		want   bool
	}{
		"same stream":                     {Server{Head: at("old", 900)}, true},
		"backlog freed":                   {Server{Addr: "a", RunID: "run", Head: at("new", 100)}, true},
		"promoted while behind":           {Server{Addr: "b", Previous: at("old", 90)}, true},
		"restarted with all writes":       {Server{Addr: "a", Previous: at("old", 100)}, true},
		"restarted from an old file":      {Server{Addr: "a", Previous: at("old", 90)}, false},
		"old file at a new address":       {Server{Addr: "b", Previous: at("old", 90), Started: time.Unix(1010, 0)}, false},
		"restarted empty, and written to": {Server{Addr: "a", RunID: "other", Head: at("new", 900)}, false},
	} {
		if got := o.continuedBy(c.server); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestEveryShardThatRemainsMustHaveItsData(t *testing.T) {
	t.Parallel()
	s := state{fieldShards: "2", fieldLayout: "same", originField(0): `"one" 9 "a" "" 0`, originField(1): `"two" 9 "b" "" 0`}
	first := Server{Addr: "a", Head: Position{ID: "one"}}
	for name, c := range map[string]struct {
		layout string
		second Server
		want   bool
	}{
		"unchanged":                        {"same", Server{Addr: "b", Head: Position{ID: "two"}}, true},
		"removed by resharding":            {"other", Server{Addr: "c", Head: Position{ID: "new"}}, true},
		"replaced by an empty server":      {"same", Server{Addr: "c", Head: Position{ID: "new"}}, false},
		"restarted empty after resharding": {"other", Server{Addr: "b", Head: Position{ID: "new"}}, false},
	} {
		if got := s.continuedBy(c.layout, []Server{first, c.second}); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestTheSnapshotOfASourceThatLostItsDataIsRefused(t *testing.T) {
	t.Parallel()
	s := shardAt(t, serveReplies(t, ""), Position{"old", 100})
	link := &Link{Full: true, conn: replying("$0\r\n")}
	if _, err := s.receiveSnapshot(t.Context(), link, Server{Head: Position{ID: "new"}}); !errors.Is(err, errSourceLost) {
		t.Errorf("got %v, want %v", err, errSourceLost)
	}
}
