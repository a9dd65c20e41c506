package topology

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

func TestMembersGetARecordOnce(t *testing.T) {
	t.Parallel()
	for name, members := range map[string]int{"all talk": 5, "by a relay": smallCluster + 3} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				names := w.foundedOf(members)
				w.pass(time.Second)
				got := map[string]int{}
				w.mu.Lock()
				w.tap = func(to string, message []byte) { got[to] += bytes.Count(message, []byte(`"members"`)) }
				w.transit = time.Millisecond // so all are asked before a majority has answered
				w.mu.Unlock()
				w.start("new", false)
				w.await(members+1, append(names, "new")...)
				w.stopAll()
				for _, name := range names[1:] { // the first has proposed it
					if got[name] != 1 {
						t.Errorf("%s received %d records, want 1", name, got[name])
					}
				}
			})
		})
	}
}

func TestOnlyWhatANodeLacksIsSent(t *testing.T) {
	t.Parallel()
	one, two, three := record(1, "c", "a"), record(2, "c", "a", "b"), record(3, "c", "a", "b", "d")
	rival := record(2, "c", "a", "x")
	all := Knowledge{Records: []ring.Record{one, two, three}}
	for _, tt := range []struct {
		name     string
		accepted *ring.Record
		sent     int
	}{
		{"it has not voted", nil, 2},
		{"it has accepted the next", &two, 1},
		{"it has accepted a rival", &rival, 2},
	} {
		h := knows(1, one)
		h.accept(2, Ballot{Round: 1}, tt.accepted)
		said := Knowledge{Records: h.Records, Accepted: digest(tt.accepted)}.named()
		named := all.naming(2)
		if _, err := h.recordsOf(&named); errors.Is(err, errLacks) == (tt.accepted == &two) {
			t.Errorf("%s: recordsOf with ring 2 named = %v; want errLacks unless the node has accepted ring 2", tt.name, err)
		}
		in := all.beyond(&said)
		sent := len(in.Records) + len(in.Deltas)
		if err := h.merge(&in); err != nil || sent != tt.sent || len(h.Records) != 3 || !sameRecord(h.record(2), &two) {
			t.Errorf("%s: %d records were sent, and merge left %+v, %v; want %d sent and all 3 records known",
				tt.name, sent, h.Records, err, tt.sent)
		}
	}
}

func TestLaggingVoterGetsTheMissedRecordFromTheProposer(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		w.breaks(func(from, to, _ string) (time.Duration, bool) { return 0, from == "n3" || to == "n3" })
		k := w.places["n1"].keeper
		if err := k.SetReplicas(w.t.Context(), 2, ChangeOptions{}); err != nil {
			w.t.Fatal(err)
		}
		w.breaks(func(_, _, question string) (time.Duration, bool) { return 0, question == string(askExchange) })
		w.kill("n2")
		if err := k.Forget(w.t.Context(), "n2", false, ChangeOptions{}); err != nil {
			w.t.Errorf("Forget, which needs n3's vote = %v, want nil", err)
		}
	})
}
