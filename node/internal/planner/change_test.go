package planner

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/ring"
)

func record(version uint64, cluster string, members ...string) ring.Record {
	r := ring.Record{Version: version, Cluster: cluster, Partitions: 16, Replicas: 3}
	for i, name := range members {
		r.Members = append(r.Members, ring.Member{Name: name, Storage: uint64(i + 1), Weight: 1})
	}
	return r
}

func made(t *testing.T, records ...ring.Record) (rings []*ring.Ring) {
	t.Helper()
	for _, record := range records {
		r, err := ring.New(record)
		if err != nil {
			t.Fatal(err)
		}
		rings = append(rings, r)
	}
	return rings
}

func TestNext(t *testing.T) {
	t.Parallel()
	base := record(1, "c", "a", "b", "c", "d")
	two := record(2, "c", "a", "b", "c", "d")
	remove(&two, 4, false)
	lost := record(2, "c", "a", "b", "c", "d")
	remove(&lost, 4, true)
	single := record(2, "c", "a", "b")
	remove(&single, 2, false)
	join := func(name string, storage uint64) ring.Member {
		return ring.Member{Name: name, Storage: storage, Weight: 1}
	}
	for _, tt := range []struct {
		name    string
		live    []ring.Record
		change  Change
		members []uint64
		removed []ring.Removed
		err     error
	}{
		{"join", []ring.Record{base}, Change{Join: []ring.Member{join("e", 5), join("0", 6)}}, []uint64{6, 1, 2, 3, 4, 5}, nil, nil},
		{"replace", []ring.Record{base}, Change{Join: []ring.Member{join("b", 7)}}, []uint64{1, 7, 3, 4},
			[]ring.Removed{{Storage: 2, Forgotten: true}}, nil},
		{"leave", []ring.Record{base}, Change{Leave: []uint64{4}}, []uint64{1, 2, 3}, []ring.Removed{{Storage: 4}}, nil},
		{"forget", []ring.Record{base}, Change{Forget: []uint64{1}}, []uint64{2, 3, 4}, []ring.Removed{{Storage: 1, Forgotten: true}}, nil},
		{"forget one that leaves", []ring.Record{base, two}, Change{Forget: []uint64{4}}, []uint64{1, 2, 3},
			[]ring.Removed{{Storage: 4, Forgotten: true}}, nil},
		{"two of three replicas", []ring.Record{base}, Change{Forget: []uint64{1, 2}}, nil, nil, ErrTooFew},
		{"a second one of three replicas", []ring.Record{base, lost}, Change{Forget: []uint64{3}}, nil, nil, ErrTooFew},
		{"replace a second one", []ring.Record{base, lost}, Change{Join: []ring.Member{join("b", 7)}}, nil, nil, ErrTooFew},
		{"a second one once that is settled", []ring.Record{lost}, Change{Forget: []uint64{3}}, []uint64{1, 2},
			[]ring.Removed{{Storage: 3, Forgotten: true}}, nil},
		{"who is in a live version stays", []ring.Record{base, lost}, Change{Replicas: 2}, []uint64{1, 2, 3}, lost.Removed, nil},
		{"who is in none goes", []ring.Record{lost}, Change{Replicas: 2}, []uint64{1, 2, 3}, nil, nil},
		{"the last member knows of others", []ring.Record{single}, Change{Replicas: 2}, []uint64{1}, single.Removed, nil},
		{"all", []ring.Record{base}, Change{Leave: []uint64{1, 2, 3, 4}}, nil, nil, ErrLastMember},
	} {
		got, err := Next(made(t, tt.live...), tt.change)
		if !errors.Is(err, tt.err) || (err == nil) != (tt.err == nil) {
			t.Errorf("%s: %v, want %v", tt.name, err, tt.err)
			continue
		}
		if err != nil {
			continue
		}
		var members []uint64
		for _, m := range got.Members {
			members = append(members, m.Storage)
		}
		last := tt.live[len(tt.live)-1]
		if !slices.Equal(members, tt.members) || !slices.Equal(got.Removed, tt.removed) || got.Version != last.Version+1 {
			t.Errorf("%s: version %d of %v without %v", tt.name, got.Version, members, got.Removed)
		}
		if len(last.Members) != len(made(t, last)[0].Members()) {
			t.Errorf("%s: the record before has changed", tt.name)
		}
	}
}

// However many changes are begun under one another, the replicas that a key has
// in all of them are no more than an operation can count.
func TestLiveVersionsAreBounded(t *testing.T) {
	t.Parallel()
	records := []ring.Record{record(1, "c", "a", "b", "c", "d", "e", "f", "g")}
	for len(records) < 100 {
		c := Change{Leave: []uint64{records[len(records)-1].Members[0].Storage}}
		c.Join = []ring.Member{{Name: fmt.Sprint("n", len(records)), Storage: uint64(100 + len(records)), Weight: 1}}
		r, err := Next(made(t, records...), c)
		if errors.Is(err, ErrBusy) {
			break
		}
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, r)
	}
	if most := len(records) * records[0].Replicas; most < quorum.MaxReplicas/2 || most > quorum.MaxReplicas+records[0].Replicas-1 {
		t.Errorf("%d versions are live, of %d replicas each", len(records), records[0].Replicas)
	}
}

func TestUngroupedNamesFollowTheMembers(t *testing.T) {
	t.Parallel()
	rec := ring.Record{Version: 1, Cluster: "c", Partitions: 8, Replicas: 3, Layout: ring.Grouped, Ungrouped: []string{"d", "e"}}
	for i, name := range []string{"a", "b", "c", "d", "e"} {
		rec.Members = append(rec.Members, ring.Member{Name: name, Storage: uint64(i + 1), Weight: 1})
	}
	r, err := ring.New(rec)
	if err != nil {
		t.Fatal(err)
	}
	live := []*ring.Ring{r}
	expect := func(what string, want ...string) func(ring.Record, error) {
		return func(got ring.Record, err error) {
			if err != nil || got.Layout != ring.Grouped || !slices.Equal(got.Ungrouped, want) {
				t.Errorf("%s: %v with %q ungrouped, want %q: %v", what, got.Layout, got.Ungrouped, want, err)
			}
		}
	}
	expect("leave", "e")(Next(live, Change{Leave: []uint64{4}}))
	expect("new store", "d", "e")(Next(live, Change{Join: []ring.Member{{Name: "d", Storage: 9, Weight: 1}}}))
	expect("forced removal", "d")(Forced(live, "c.2", func(m ring.Member) bool { return m.Name != "e" }))
	expect("layout")(Next(live, Change{Layout: new(ring.Grouped)}))
}
