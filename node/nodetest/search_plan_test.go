package nodetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/ring"
)

// searchPlan is what a run of the search draws from its seed before it starts. Each run enables only some
// workloads and faults, because a bug that needs many events of one kind hides in a mixture of all kinds
// (Groce et al., Swarm Testing, 2012).
type searchPlan struct {
	nodes   int
	options Options
	// layout is the ring's layout when the load starts.
	layout ring.Layout
	// workMemory is the size of each node's pool.
	workMemory int64
	// longEvery is txnCluster.longEvery.
	longEvery int64
	// pace is the mean pause between two operations of a client.
	pace      time.Duration
	workloads []string
	// faults holds each enabled kind as often as its weight.
	faults []string
	// faultEvery is the mean time between the starts of two faults, and faultLength bounds their duration.
	faultEvery, faultLength time.Duration
	// duration is how long the load runs and new faults start.
	duration time.Duration
	// outage is how long the last faults continue without load. Unless it is 0, none is repaired in the last third of duration.
	outage time.Duration
	// skew bounds the error of a clock.
	skew time.Duration
	// saveTime is how long all stores take to save metadata, from the first fault until the cluster is OK again.
	saveTime time.Duration
}

// toleratedSkew keeps any two clocks within the difference that the guarantees allow.
const toleratedSkew = 200 * time.Millisecond

func oneOf[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

// someOf returns between 1 and most of a map's keys.
func someOf[V any](dice *rand.Rand, most int, choices map[string]V) []string {
	names := slices.Sorted(maps.Keys(choices))
	dice.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:1+dice.IntN(most)]
}

func drawPlan(seed uint64) searchPlan {
	const ms = time.Millisecond
	dice := rand.New(rand.NewPCG(seed, 45))
	p := searchPlan{
		nodes:       oneOf(dice, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7),
		workMemory:  oneOf[int64](dice, 4<<20, 32<<20, 512<<20),
		longEvery:   oneOf[int64](dice, 0, 0, 2, 3, 10),
		pace:        oneOf(dice, 60*ms, 150*ms, 300*ms),
		workloads:   someOf(dice, 3, searchWorkloads),
		faultEvery:  oneOf(dice, 300*ms, 700*ms, 1500*ms),
		faultLength: oneOf(dice, 200*ms, 2*time.Second, 2*time.Second, 5*time.Second),
		outage:      oneOf(dice, 0, 0, 0, 0, 0, 0, 0, 12*time.Second, promiseLife+time.Second, promiseLife+time.Second),
	}
	p.duration = 30 * p.pace
	p.options = Options{
		Seed:        seed,
		Replicas:    min(oneOf(dice, 1, 2, 3, 3, 3, 3, 3, 3, 4, 5), p.nodes),
		Partitions:  oneOf(dice, 8, 8, 16),
		Timeout:     oneOf(dice, 2*time.Second, 5*time.Second),
		RepairEvery: 5 * time.Second,
		Grace:       oneOf(dice, 2*time.Second, 4*time.Second),
		OutageGrace: 4 * time.Second,
		Patience:    rescanTime,
		Transit:     &Transit{Delay: oneOf(dice, 200*time.Microsecond, ms, 8*ms), Jitter: oneOf(dice, ms/2, 4*ms)},
		syncTime:    oneOf(dice, 0, 0, ms, 10*ms),
		retain:      oneOf(dice, 0, brief),
	}
	for _, name := range someOf(dice, 4, searchFaults) {
		p.faults = append(p.faults, slices.Repeat([]string{name}, 1+dice.IntN(3))...)
	}
	if slices.Contains(p.faults, "clock skew") {
		p.skew = oneOf(dice, toleratedSkew, toleratedSkew, 3*time.Second)
	}
	p.saveTime = oneOf(dice, 0, 0, 0, 0, 0, 0, 50*ms, 400*ms)
	if !p.storesMayWait() {
		p.options.nonBlocking = dice.IntN(4) > 0
	}
	if p.runs("cached lists") && !p.runs("eviction") {
		p.workloads = append(p.workloads, "eviction")
	}
	if p.runs("eviction") {
		p.options.MaxMemory = 4 * cacheBytes
		p.options.Eviction = map[string]string{"": oneOf(dice, "volatile-lru", "volatile-ttl", "allkeys-lru", "allkeys-lfu")}
	}
	// Damage needs stores that last and do not evict, and it must be the only loss of data.
	p.options.damages = slices.Contains(p.faults, damageFault) && !slices.ContainsFunc(p.faults, destroysStore) && !p.runs("eviction")
	if p.evictsAnyKey() { // the other workloads cannot tell an eviction from a lost write
		p.workloads = []string{"eviction", "registers"}
	}
	p.layout = oneOf(dice, ring.Grouped, ring.Grouped, ring.Scattered)
	return p
}

func (p *searchPlan) runs(workload string) bool { return slices.Contains(p.workloads, workload) }

// storesMayWait reports whether any call of a store can take time.
func (p *searchPlan) storesMayWait() bool {
	slow := p.options.syncTime > 0 || p.saveTime > 0 || slices.Contains(p.faults, slowNodeFault)
	return slow || slices.Contains(p.faults, "hanging store") || slices.Contains(p.faults, "slow metadata")
}

// usesExecutors reports whether any workload runs transactions.
func (p *searchPlan) usesExecutors() bool {
	plain := []string{"registers", "HTTP", "unique keys", "eviction"}
	return slices.ContainsFunc(p.workloads, func(workload string) bool { return !slices.Contains(plain, workload) })
}

func (p *searchPlan) evictsAnyKey() bool { return strings.HasPrefix(p.options.Eviction[""], "allkeys") }

func (p *searchPlan) String() string {
	o := &p.options
	return fmt.Sprintf("%d nodes, %d replicas, %d partitions, %v, %d MiB of work memory, eviction %q, timeout %v, links %+v, "+
		"sync %v, metadata saves %v, non-blocking %t, one batch in %d runs in the background\nworkloads %q every %v for %v\nfaults %q every %v for up to %v, skew %v, final outage %v",
		p.nodes, o.Replicas, o.Partitions, p.layout, p.workMemory>>20, o.Eviction[""], o.Timeout, *o.Transit,
		o.syncTime, p.saveTime, o.nonBlocking, p.longEvery, p.workloads, p.pace, p.duration, p.faults, p.faultEvery, p.faultLength, p.skew, p.outage)
}
