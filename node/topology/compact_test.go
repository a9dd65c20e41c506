package topology

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

func TestDeltaReproducesTheRecord(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(1, 2))
	random := func(version uint64) *ring.Record {
		r := &ring.Record{Version: version, Cluster: "c", Partitions: 1, Replicas: 1 + rnd.IntN(3)}
		for i := range 8 {
			if rnd.IntN(4) > 0 {
				r.Members = append(r.Members, ring.Member{Name: fmt.Sprint("n", i), Storage: uint64(10*i + rnd.IntN(2)), Weight: 1 + rnd.IntN(2)})
			}
		}
		return r
	}
	for range 200 {
		base, next := random(1), random(2)
		d := diff(base, next)
		if d == nil {
			t.Fatalf("no delta from %+v to %+v", base, next)
		}
		if got, err := d.apply(base); err != nil || !sameRecord(got, next) {
			t.Fatalf("got %+v, %v, want %+v", got, err, next)
		}
		if slices.ContainsFunc(d.Members, func(m ring.Member) bool { return slices.Contains(base.Members, m) }) {
			t.Fatalf("%+v repeats a member of %+v", d, base)
		}
	}
}

func TestDeltaRejectsAnotherBase(t *testing.T) {
	t.Parallel()
	base, other, next := record(1, "c", "a", "b"), record(1, "c", "a", "d"), record(2, "c", "a", "b", "e")
	in := Knowledge{Records: []ring.Record{base, next}}.naming(1)
	if err := knows(1, other).merge(&in); !errors.Is(err, errBadDelta) {
		t.Errorf("merge of a delta with another base = %v, want errBadDelta", err)
	}
}

func TestUnsortedRecordIsSentWhole(t *testing.T) {
	t.Parallel()
	base, next := record(1, "c", "a", "b"), record(2, "c", "a", "b", "d")
	slices.Reverse(next.Members)
	in := Knowledge{Records: []ring.Record{base, next}}.naming(1)
	if h := knows(1, base); h.merge(&in) != nil || len(in.Deltas) > 0 || !sameRecord(h.newest(), &next) {
		t.Errorf("naming(1) = %+v, want no deltas and a whole record that merge adopts", in)
	}
}

func TestRunsCarryTheSameProgress(t *testing.T) {
	t.Parallel()
	rnd := rand.New(rand.NewPCG(3, 4))
	records := []ring.Record{record(1, "c", "a", "b", "c", "d", "e"), record(2, "c", "a", "b", "c", "d")}
	for range 200 {
		plain := Knowledge{Storage: 2, Records: records, Progress: map[uint64]Progress{}}
		for storage := range uint64(4) {
			if n := rnd.Uint64N(4); n > 0 {
				plain.Progress[storage+2] = Progress{Ack: 2, Sync: min(n, 2), Done: max(n, 2) - 1}
			}
		}
		compact := plain.named()
		want, got := knows(1, records...), knows(1, records...)
		if err := errors.Join(want.merge(&plain), got.merge(&compact)); err != nil || !maps.Equal(got.Progress, want.Progress) {
			t.Fatalf("got %v, %v, want %v", got.Progress, err, want.Progress)
		}
		if len(compact.Progress) > 2 || compact.wasMember() != plain.wasMember() {
			t.Fatalf("the map should keep only the sender and the leaving member: %v", compact.Progress)
		}
	}
}

func TestBadRunsAreRejected(t *testing.T) {
	t.Parallel()
	for name, runs := range map[string][]byte{
		"truncated":         {1, 0},
		"too many members":  {3, 0, 0, 0},
		"this node's store": {1, 9, 9, 9},
	} {
		r := record(1, "c", "a", "b")
		in := Knowledge{Records: []ring.Record{r}, Runs: runs}
		if err := knows(1, r).merge(&in); err == nil || errors.Is(err, ErrSetBack) != (name == "this node's store") {
			t.Errorf("%s: merge = %v; want an error, which is ErrSetBack only for this node's store", name, err)
		}
	}
}

// A proposer sends a whole record if no delta can describe it.
func TestVoterTakesARequestWithoutCompactEncodings(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		proposed, _ := planner.Next(w.state("n1").Live, planner.Change{Replicas: 2})
		question, err := json.Marshal(voteQuestion{
			Knowledge: w.places["n1"].keeper.knowledge(),
			Version:   proposed.Version,
			Ballot:    Ballot{Round: 1},
			Record:    &proposed,
		})
		if err != nil {
			t.Fatal(err)
		}
		voter := w.places["n2"].keeper
		_, err = answersOf(voter)[string(askAccept)](w.t.Context(), question)
		if got := voter.hardState().Vote.Record; err != nil || got == nil || !sameRecord(got, &proposed) {
			t.Errorf("the voter has accepted %+v, %v; want %+v", got, err, proposed)
		}
	})
}

// A proposer must adopt a record that may have been decided, although it gets only a delta.
func TestPromiseCarriesTheAcceptedRecordAsADelta(t *testing.T) {
	inWorld(t, func(w *world) {
		w.founded("n1", "n2", "n3")
		s := w.state("n1")
		accepted, _ := planner.Next(s.Live, planner.Change{Replicas: 2})
		own, _ := planner.Next(s.Live, planner.Change{Replicas: 1})
		for _, name := range []string{"n2", "n3"} {
			if err := w.places[name].keeper.update(w.t.Context(), func(h *hardState) error {
				h.accept(accepted.Version, Ballot{Round: 1}, &accepted)
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		whole := 0
		w.mu.Lock()
		w.tap = func(_ string, message []byte) { whole += bytes.Count(message, []byte(`"name"`)) }
		w.mu.Unlock()
		err := w.places["n1"].keeper.propose(w.t.Context(), s, own)
		w.stopAll()
		if got := w.state("n1").hardState.newest(); !errors.Is(err, errOvertaken) || !sameRecord(got, &accepted) || whole > 0 {
			t.Errorf("decided %+v, %v, with %d members in messages; want the accepted record, errOvertaken and 0", got, err, whole)
		}
	})
}
