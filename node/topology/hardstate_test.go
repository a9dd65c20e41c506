package topology

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/ring"
)

func knows(storage uint64, records ...ring.Record) *hardState {
	h := (&hardState{Storage: storage}).clone()
	h.Records, h.Read = records, records[0].Version
	return h
}

func TestMergeRefusesInconsistentKnowledge(t *testing.T) {
	t.Parallel()
	one, two := record(1, "c", "a"), record(2, "c", "a", "b")
	other := record(2, "c", "a", "x")
	fewer := record(3, "c", "a")
	fewer.Partitions--
	forced := record(3, "c.2-ab", "b")
	forced.Removed = []ring.Removed{{Storage: 1, Forgotten: true}}
	since := record(5, "c.2-ab", "a", "b")
	since.Members = since.Members[1:]
	nobody := record(3, "c", "a")
	nobody.Members[0].Storage = 0
	for name, in := range map[string]Knowledge{
		"another cluster":       {Records: []ring.Record{record(3, "d", "a")}},
		"a rival of a record":   {Records: []ring.Record{one, other}},
		"a gap":                 {Records: []ring.Record{two, record(4, "c", "a")}},
		"fewer partitions":      {Records: []ring.Record{two, fewer}},
		"an unknown store":      {Records: []ring.Record{two, nobody}},
		"who gave it up":        {Records: []ring.Record{forced}},
		"who gave it up before": {Records: []ring.Record{since}},
		"an older generation":   {Records: []ring.Record{record(1, "c.2-ab", "a"), record(2, "c", "a")}},
		"what this node forgot": {Progress: map[uint64]Progress{1: {Ack: 2}}},
	} {
		if err := knows(1, one, two).merge(&in); err == nil {
			t.Errorf("%s: merge succeeded, want an error", name)
		} else if errors.Is(err, ErrSetBack) != (name == "what this node forgot") {
			t.Errorf("%s: merge = %v; want ErrSetBack exactly if this node has lost its own progress", name, err)
		}
	}
}

func TestMergeAddsNewerRecordsAndDropsRetiredOnes(t *testing.T) {
	t.Parallel()
	one, two, three := record(1, "c", "a"), record(2, "c", "a", "b"), record(3, "c", "a", "b", "d")
	for _, tt := range []struct {
		name         string
		mine, theirs []ring.Record
		lo, hi       uint64
	}{
		{"newer", []ring.Record{one}, []ring.Record{one, two}, 1, 2},
		{"older", []ring.Record{two, three}, []ring.Record{one}, 2, 3},
		{"dropped by them", []ring.Record{one, two}, []ring.Record{two, three}, 2, 3},
		{"dropped here", []ring.Record{two}, []ring.Record{one, two, three}, 2, 3},
		{"long away", []ring.Record{one}, []ring.Record{three}, 3, 3},
	} {
		h := knows(9, tt.mine...)
		h.Vote = acceptor{Version: tt.mine[len(tt.mine)-1].Version + 1}
		if err := h.merge(&Knowledge{Records: tt.theirs, Progress: map[uint64]Progress{1: {Ack: 1}, 8: {Ack: 1}}}); err != nil {
			t.Errorf("%s: merge = %v, want nil", tt.name, err)
		}
		if h.lo() != tt.lo || h.hi() != tt.hi || h.Read < tt.lo || h.Progress[1].Ack != 1 || len(h.Progress) != 1 {
			t.Errorf("%s: merge left versions %d..%d, Read %d, progress %v; want %d..%d, Read not older, and only storage 1 at Ack 1",
				tt.name, h.lo(), h.hi(), h.Read, h.Progress, tt.lo, tt.hi)
		}
		if voting := h.Vote.Version == h.hi()+1; voting != (h.hi() == tt.mine[len(tt.mine)-1].Version) {
			t.Errorf("%s: after merge, the vote is on version %d; want it open exactly if no newer record arrived", tt.name, h.Vote.Version)
		}
	}
}

func TestMergeAcceptsNamedRecordsOnlyIfKnownOrDropped(t *testing.T) {
	t.Parallel()
	one, two, three := record(1, "c", "a"), record(2, "c", "a", "b"), record(3, "c", "a", "b", "d")
	for _, tt := range []struct {
		name         string
		mine, theirs []ring.Record
		lo, hi       uint64 // 0 if this node lacks a named record
	}{
		{"the same", []ring.Record{one, two}, []ring.Record{one, two}, 1, 2},
		{"dropped by them", []ring.Record{one, two}, []ring.Record{two}, 2, 2},
		{"dropped here", []ring.Record{two, three}, []ring.Record{one, two}, 2, 3},
		{"all dropped here", []ring.Record{three}, []ring.Record{one, two}, 3, 3},
		{"newer", []ring.Record{one, two}, []ring.Record{two, three}, 0, 0},
		{"of a later generation", []ring.Record{one, two}, []ring.Record{record(2, "c.2-ab", "a")}, 0, 0},
		{"of another cluster", []ring.Record{two}, []ring.Record{record(1, "d", "a")}, 0, 0},
		{"to who knows nothing", nil, []ring.Record{one}, 0, 0},
	} {
		h := (&hardState{Storage: 9}).clone()
		if tt.mine != nil {
			h = knows(9, tt.mine...)
		}
		in := Knowledge{Records: tt.theirs}.named()
		err := h.merge(&in)
		if tt.hi == 0 && !errors.Is(err, errLacks) || tt.hi > 0 && (err != nil || h.lo() != tt.lo || h.hi() != tt.hi) {
			t.Errorf("%s: merge left versions %d..%d with error %v; want %d..%d (0..0 means errLacks)",
				tt.name, h.lo(), h.hi(), err, tt.lo, tt.hi)
		}
	}
}

func TestOnlyCurrentMembersVoteAndOnlyOnTheNextVersion(t *testing.T) {
	t.Parallel()
	b := Ballot{Round: 1, Storage: 1}
	for _, tt := range []struct {
		storage, version uint64
		want             bool
	}{{1, 3, true}, {2, 3, true}, {3, 3, false}, {1, 2, false}, {1, 1, false}, {1, 4, false}} {
		h := knows(tt.storage, record(1, "c", "a", "b", "d"), record(2, "c", "a", "b"))
		if got := h.prepare(tt.version, b); got.OK != tt.want {
			t.Errorf("storage %d: prepare(%d).OK = %v, want %v", tt.storage, tt.version, got.OK, tt.want)
		}
		if got := h.accept(tt.version, b, nil); got.OK != tt.want {
			t.Errorf("storage %d: accept(%d).OK = %v, want %v", tt.storage, tt.version, got.OK, tt.want)
		}
	}
}

// FuzzKnowledge merges arbitrary knowledge from another node. Any state that results must be valid to save, and rings
// can be built from it.
func FuzzKnowledge(f *testing.F) {
	one, two := record(1, "c", "a"), record(2, "c", "a", "b")
	for _, in := range []Knowledge{
		{Storage: 2, Records: []ring.Record{two, record(3, "c", "b")}, Progress: map[uint64]Progress{2: {Ack: 3, Sync: 2}}, Clock: 1},
		{Records: []ring.Record{record(1<<64-1, "c", "a")}},
	} {
		text, err := json.Marshal(&in)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, h := range []*hardState{knows(1, one, two), (&hardState{Storage: 9}).clone()} {
			in := new(Knowledge)
			if json.Unmarshal(text, in) != nil || h.merge(in) != nil || len(h.Records) == 0 {
				continue
			}
			if err := h.checkSaved(); err != nil {
				t.Errorf("merging %s gives %+v; checkSaved = %v, want nil", text, h, err)
			}
			if h.newest().Partitions > 1<<10 || len(h.Records) > 8 {
				continue // would take long
			}
			if _, err := build(h.Records, nil, ring.New); err != nil {
				t.Errorf("merging %s gives %+v; build = %v, want nil", text, h, err)
			}
		}
	})
}
