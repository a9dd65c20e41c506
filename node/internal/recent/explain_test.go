package recent

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

const (
	testNow = 2_000_000_000_000
	second  = 1000
	hour    = 3600 * second
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testReplica counts the entries that its index lists.
type testReplica struct {
	fakes.Index
	store  *memorykv.Store
	source *Source
	read   int
	omits  func() bool // If it is set, it makes the index skip entries.
}

func (r *testReplica) ScanSince(ctx context.Context, p int, from, end []byte, since uint64, visit func(*kv.Entry) bool) error {
	return r.Index.ScanSince(ctx, p, from, end, since, func(e *kv.Entry) bool {
		r.read++
		return r.omits != nil && r.omits() || visit(e)
	})
}

type testPair struct {
	t             *testing.T
	partitions    int
	local, remote *testReplica
	inTransit     func() // It is called before and after the remote replica answers.
}

func newTestPair(t *testing.T, partitions int) *testPair {
	t.Helper()
	open := func() *testReplica {
		store, err := memorykv.New(memorykv.Options{Partitions: partitions})
		must(t, err)
		t.Cleanup(func() { must(t, store.Close()) })
		r := &testReplica{store: store, Index: fakes.Index{Scanner: store}}
		r.source = NewSource(Config{
			Partitions: partitions, Summaries: fakes.NewSummaries(store, partitions), Index: r,
			Now: func() int64 { return testNow }, Flushed: func(*kv.Entry) bool { return false },
		})
		return r
	}
	return &testPair{t: t, partitions: partitions, local: open(), remote: open(), inTransit: func() {}}
}

func entryAged(key, age int) kv.Entry {
	return kv.Entry{Key: fmt.Appendf(nil, "k%07d", key), Version: kv.Version{Time: kv.Reading(testNow - int64(age)), Node: 1}}
}

func (p *testPair) write(e kv.Entry, to ...*testReplica) {
	for _, r := range to {
		must(p.t, r.store.Apply(p.t.Context(), []kv.Entry{e}, nil))
	}
}

// load writes ten keys a millisecond to both replicas, and ends at an age.
func (p *testPair) load(keys, age int) {
	for i := range keys {
		p.write(entryAged(i, age+(keys-i)/10), p.local, p.remote)
	}
}

func overWire[T any](t *testing.T, sent T) (received T) {
	t.Helper()
	raw, err := json.Marshal(sent)
	must(t, err)
	must(t, json.Unmarshal(raw, &received))
	return received
}

func (p *testPair) ask(ctx context.Context, req Request) (Reply, error) {
	p.inTransit()
	defer p.inTransit()
	reply, err := p.remote.source.Answer(ctx, overWire(p.t, req))
	return overWire(p.t, reply), err
}

// repair copies all findings, checks that no earlier entry is missing from a proven bucket, and counts the other buckets.
func (p *testPair) repair() (unproven int) {
	ctx := p.t.Context()
	var differences []*Difference
	before := map[string]kv.Version{}
	for partition := range p.partitions {
		differences = append(differences, &Difference{Partition: partition, Buckets: AllBuckets})
		for _, r := range []*testReplica{p.local, p.remote} {
			must(p.t, r.store.Scan(ctx, partition, nil, func(e *kv.Entry) bool {
				if e.Version.Compare(before[string(e.Key)]) > 0 {
					before[string(e.Key)] = e.Version
				}
				return true
			}))
		}
	}
	pair := NewPair(Side{Ask: p.ask}, Side{Source: p.local.source})
	must(p.t, pair.Explain(ctx, differences, func(f Finding) error {
		return errors.Join(p.local.store.Apply(ctx, f.A, nil), p.remote.store.Apply(ctx, f.B, nil))
	}))
	for name, version := range before {
		key := []byte(name)
		proven := !differences[kv.Partition(key, p.partitions)].Buckets.Has(key)
		for _, r := range []*testReplica{p.local, p.remote} {
			if held, _ := r.store.Get(ctx, key, nil); proven && held.Version.Compare(version) < 0 {
				p.t.Fatalf("the bucket of %s counts as proven, but a replica has version %v instead of %v", key, held.Version, version)
			}
		}
	}
	for _, d := range differences {
		unproven += d.Buckets.Len()
	}
	return unproven
}

func TestCostFollowsTheMissedWrites(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ partitions, loadEnd, outageStart, outageEnd int }{
		"long after a load":     {partitions: 1, loadEnd: 3 * hour, outageStart: 60 * second, outageEnd: 5 * second},
		"a second after a load": {partitions: 1, loadEnd: 11 * second, outageStart: 10 * second, outageEnd: 9 * second},
		"a burst":               {partitions: 1, loadEnd: 40 * second, outageStart: 30 * second, outageEnd: 30 * second},
		"a long outage":         {partitions: 1, loadEnd: 3*hour + 60*second, outageStart: 3 * hour, outageEnd: second},
		"many partitions":       {partitions: 128, loadEnd: 11 * second, outageStart: 10 * second, outageEnd: 9 * second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const keys, missed = 10_000, 100
			p := newTestPair(t, test.partitions)
			p.load(keys, test.loadEnd)
			for i := range missed { // Half of them are overwrites.
				p.write(entryAged(2*i*keys/missed, test.outageStart-i*(test.outageStart-test.outageEnd)/missed), p.remote)
			}
			unproven := p.repair()
			read := max(p.local.read, p.remote.read)
			t.Logf("read %d entries", read)
			if unproven > 0 || read > 15*missed { // Each step of a bisection lists the missed writes again.
				t.Errorf("%d buckets are left after reading %d entries for %d missed writes", unproven, read, missed)
			}
		})
	}
}

func TestConcurrentWritesLeaveOnlyOldDifferences(t *testing.T) {
	t.Parallel()
	for old := range 2 {
		p := newTestPair(t, 1)
		p.load(2000, 48*hour)
		if old > 0 {
			p.write(entryAged(5, 47*hour), p.remote)
		}
		clock := 0
		p.inTransit = func() { // The remote replica is always one write behind on some hot keys, and misses a cold one.
			clock++
			for key := range 5 {
				p.write(entryAged(key, -clock), p.local)
				p.write(entryAged(key, 1-clock), p.remote)
			}
			p.write(entryAged(100+clock, -clock), p.local)
		}
		p.inTransit()
		if unproven := p.repair(); unproven != old {
			t.Errorf("%d buckets are left, want %d", unproven, old)
		}
	}
}

func TestProofSurvivesWrongIndexesAndClocks(t *testing.T) {
	t.Parallel()
	const seeds = 100
	unproven := 0
	for seed := range uint64(seeds) {
		dice := rand.New(rand.NewPCG(seed, 1))
		p := newTestPair(t, 1)
		p.load(100, 48*hour)
		replicas := []*testReplica{p.local, p.remote}
		for _, r := range replicas {
			covered := kv.Reading(testNow - dice.Int64N(4*hour))
			r.Coverage = func() (uint64, bool) { return covered, dice.IntN(50) > 0 }
			r.omits = func() bool { return dice.IntN(5) == 0 }
		}
		p.inTransit = func() { p.write(entryAged(dice.IntN(150), 1<<dice.IntN(28)-5*second), replicas[dice.IntN(2)]) }
		for range 20 {
			p.inTransit()
		}
		unproven += p.repair()
	}
	if all := seeds * AllBuckets.Len(); unproven == 0 || unproven > all/2 {
		t.Errorf("%d of %d buckets were left, so the test does not cover both results", unproven, all)
	}
}

func TestSearchCostsAboutOneWalkAtMost(t *testing.T) {
	t.Parallel()
	const keys = 8000
	p := newTestPair(t, 1)
	p.load(keys, second)
	p.write(entryAged(keys, hour), p.local)
	if unproven := p.repair(); unproven != 1 || p.local.read > 2*keys/entriesPerLookup {
		t.Errorf("%d buckets are left after reading %d entries", unproven, p.local.read)
	}
}

func TestEarlyTombstonePreventsProof(t *testing.T) {
	t.Parallel()
	p := newTestPair(t, 1)
	e := entryAged(1, hour)
	e.Expires = testNow + hour
	p.write(e, p.local)
	e.Deleted = true
	p.write(e, p.remote)
	if unproven := p.repair(); unproven != AllBuckets.Len() {
		t.Errorf("%d buckets are left, want all", unproven)
	}
}

func TestFlushedEntriesAreNotReported(t *testing.T) {
	t.Parallel()
	p := newTestPair(t, 1)
	p.write(entryAged(1, second), p.remote)
	p.remote.source.cfg.Flushed = func(*kv.Entry) bool { return true }
	d := &Difference{Buckets: AllBuckets}
	must(t, NewPair(Side{Source: p.local.source}, Side{Ask: p.ask}).Explain(t.Context(), []*Difference{d}, func(f Finding) error {
		if len(f.B) > 0 {
			t.Errorf("found %v", f.B)
		}
		return nil
	}))
	if d.Buckets != 0 {
		t.Errorf("buckets %b are left", d.Buckets)
	}
}

func TestAnswerRejectsUnknownPartitions(t *testing.T) {
	t.Parallel()
	p := newTestPair(t, 1)
	for _, req := range []Request{{Probes: []probe{{Partition: 1}}}, {Turn: &turnRequest{Partition: -1}}, {List: &listRequest{Partition: 1}}} {
		if _, err := p.ask(t.Context(), req); err == nil {
			t.Errorf("%+v was answered", req)
		}
	}
}
