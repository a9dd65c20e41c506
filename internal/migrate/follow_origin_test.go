package migrate

import (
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
