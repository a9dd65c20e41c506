package forecast

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	partitions    = 256
	partitionSize = 1000
	allData       = partitions * partitionSize
)

// ringOf returns a ring of n1, n2 and so on, with one member for each letter of zones. A dash is no zone.
func ringOf(t *testing.T, replicas int, zones string) *ring.Ring {
	t.Helper()
	record := ring.Record{Partitions: partitions, Replicas: replicas, Layout: ring.Grouped}
	for i, zone := range zones {
		record.Members = append(record.Members,
			ring.Member{Name: fmt.Sprint("n", i+1), Storage: uint64(i + 1), Weight: 1, Zone: strings.Trim(string(zone), "-")})
	}
	r, err := ring.New(record)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// disks returns stores of one capacity that hold their partitions of r, compressed to a third.
func disks(r *ring.Ring, capacity int64, sizeOf func(partition int) int64) Stores {
	stores := Stores{}
	for at, m := range r.Members() {
		sizes := make([]int64, partitions)
		for p := range sizes {
			if r.Holds(p, at) {
				sizes[p] = sizeOf(p)
			}
		}
		s := Store{Storage: m.Storage, Total: capacity}
		s.Refine(sizing.Footprint{Medium: sizing.Disk, Partitions: sizes})
		s.Free = capacity - s.Data
		s.Uncompressed = 3 * s.Data
		stores[m.Name] = s
	}
	return stores
}

func even(int) int64 { return partitionSize }

func (s Stores) edit(change func(*Store)) {
	for name, store := range s {
		change(&store)
		s[name] = store
	}
}

func between(from, to *ring.Ring) Rings { return Rings{Read: from, Newest: from, Next: to} }

func near(a, b int64) bool { return max(a-b, b-a) <= 2 }

// After one of four members has left, each of the others holds all data.
func TestVerdictsOfALeave(t *testing.T) {
	t.Parallel()
	rings := between(ringOf(t, 3, "----"), ringOf(t, 3, "---"))
	for name, test := range map[string]struct {
		percent int64 // It is the capacity, relative to all data.
		change  func(*Store)
		want    Verdict
	}{
		"plenty of space":         {percent: 200, want: Fits},
		"too little":              {percent: 95, want: Short},
		"nothing for clients":     {percent: 104, want: Short},
		"headroom is for joins":   {95, func(s *Store) { s.Headroom = allData }, Short},
		"no sizes of partitions":  {95, func(s *Store) { s.Partitions = nil }, Short},
		"eviction":                {95, func(s *Store) { s.Evicts = true }, Evicts},
		"unknown size":            {95, func(s *Store) { s.Total = 0 }, Unknown},
		"another store answers":   {95, func(s *Store) { s.Storage = 99 }, Unknown},
		"refusing writes":         {200, func(s *Store) { s.MissesWrites = true }, Tight},
		"logs will grow":          {120, func(s *Store) { s.Refine(sizing.Footprint{Overhead: allData / 4}) }, Short},
		"logs grow with the data": {200, func(s *Store) { s.Overhead = 9 * allData }, Fits},
		"the reserve will grow":   {120, func(s *Store) { s.Refine(sizing.Footprint{Reserve: allData / 4}) }, Short},
		"several Redis servers":   {95, func(s *Store) { s.Refine(sizing.Footprint{Servers: 3}) }, Fits},
		"quotas on one device":    {130, func(s *Store) { s.Device = "a" }, Fits},
		"other files":             {130, func(s *Store) { s.Total += 3 * allData }, Fits},
		"one shared disk": {130, func(s *Store) {
			s.Total += 3 * allData
			s.Device = "a"
		}, Short},
	} {
		stores := disks(rings.Read, allData*test.percent/100, even)
		if test.change != nil {
			stores.edit(test.change)
		}
		f := New(rings, stores)
		if got := f.Nodes[0]; got.Verdict != test.want {
			t.Errorf("%s: %+v, want %s", name, got, test.want)
		}
		if short := f.Shortage(); (short != nil) != (test.want == Short) || short != nil && !errors.Is(short, kv.ErrFull) {
			t.Errorf("%s: shortage = %v", name, short)
		}
	}
}

func TestOnlyTheReceiverOfALargePartitionIsShort(t *testing.T) {
	t.Parallel()
	from := ringOf(t, 3, "----")
	large := 0
	for from.Holds(large, 0) {
		large++
	}
	stores := disks(from, 20*allData, func(p int) int64 {
		if p == large {
			return 10 * allData
		}
		return partitionSize
	})
	stores.edit(func(s *Store) { s.Free = 2 * allData })
	f := New(between(from, ringOf(t, 3, "---")), stores)
	if got := Names(f.With(Short)); !slices.Equal(got, []string{"n1"}) {
		t.Errorf("%v are short, want n1", got)
	}
}

func TestJoinerReceivesDataInItsOwnMedium(t *testing.T) {
	t.Parallel()
	rings := between(ringOf(t, 3, "--"), ringOf(t, 3, "---"))
	for medium, want := range map[sizing.Medium]int64{sizing.Disk: allData, sizing.Memory: 3 * allData, "": allData} {
		stores := disks(rings.Read, 2*allData, even)
		stores.Assume(rings.Next.Members()[2], 4*allData, medium)
		if got := New(rings, stores).Nodes[2]; !near(got.Receives, want) || !near(got.Final, want) || got.HeldAfter != partitions {
			t.Errorf("%q: %+v, want %d bytes", medium, got, want)
		}
	}
}

func TestPartitionsOfSilentMembersCountAsAverage(t *testing.T) {
	t.Parallel()
	rings := between(ringOf(t, 1, "--"), ringOf(t, 1, "-"))
	stores := disks(rings.Read, 2*allData, even)
	delete(stores, "n2")
	if got := New(rings, stores).Nodes[0]; !near(got.Final, allData) {
		t.Errorf("%+v, want all data", got)
	}
}

func TestFullMembersUseTheirHeadroomForAJoin(t *testing.T) {
	t.Parallel()
	rings := between(ringOf(t, 3, "------"), ringOf(t, 3, "-------"))
	for headroom, fits := range map[int64]bool{0: false, allData / 2: true} {
		stores := disks(rings.Read, allData, even)
		stores.edit(func(s *Store) {
			s.Free = 0
			s.Headroom = headroom
		})
		if f := New(rings, stores); (f.Shortage() == nil) != fits {
			t.Errorf("headroom of %d: shortage = %v", headroom, f.Shortage())
		}
	}
}

func TestEqualStoreRestoresAReplicaOfAFullCluster(t *testing.T) {
	t.Parallel()
	rings := between(ringOf(t, 3, "--"), ringOf(t, 3, "---"))
	stores := disks(rings.Read, allData, even)
	stores.Assume(rings.Next.Members()[2], allData*99/100, sizing.Disk)
	if f := New(rings, stores); f.Shortage() != nil {
		t.Error(f.Shortage())
	}
}

func TestChangeThatAddsNothingToARebalanceFits(t *testing.T) {
	t.Parallel()
	three := ringOf(t, 3, "---")
	rings := Rings{Read: ringOf(t, 3, "----"), Newest: three, Next: three}
	if f := New(rings, disks(rings.Read, allData*9/10, even)); f.Shortage() != nil {
		t.Error(f.Shortage())
	}
}

func TestToleranceAndWarnings(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		replicas int
		zones    string
		want     Tolerance
		warnings []string
	}{
		{3, "--", Tolerance{}, []string{"no failure will be tolerated"}},
		{2, "abc", Tolerance{}, []string{"no failure will be tolerated"}},
		{3, "----", Tolerance{Nodes: 1}, nil},
		{3, "abcbc", Tolerance{1, 1}, nil},
		{3, "aabab", Tolerance{Nodes: 1}, []string{"in only 2 zones"}},
		{3, "a--", Tolerance{Nodes: 1}, []string{"2 members without --zone"}},
		{3, "aababB", Tolerance{1, 1}, []string{"differ only in case", `zone "B" (1 member) hold 3.0 times`}},
		{5, "abcabc", Tolerance{2, 1}, nil},
		{5, "abcde", Tolerance{2, 2}, nil},
		{4, "abcabc", Tolerance{Nodes: 1}, []string{"in only 3 zones"}},
	} {
		f := New(between(ringOf(t, 3, "---"), ringOf(t, test.replicas, test.zones)), nil)
		if f.After != test.want || !slices.EqualFunc(f.Warnings, test.warnings, strings.Contains) {
			t.Errorf("%d replicas in %s: %+v and %q, want %+v and %q", test.replicas, test.zones, f.After, f.Warnings, test.want, test.warnings)
		}
	}
}
