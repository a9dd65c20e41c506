package nodetest

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
)

// searchPlan is what a run of the search draws from its seed before it starts. Most runs enable only some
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
	// firstFault, unless it is "", starts with the load.
	firstFault string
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
	// lostStores is how many stores the faults may destroy.
	lostStores int
	// exceedsGuarantees lets the faults take a majority of a partition's copies.
	exceedsGuarantees bool
}

// toleratedSkew keeps any two clocks within the difference that the guarantees allow.
const toleratedSkew = 200 * time.Millisecond

func oneOf[T any](dice *rand.Rand, choices ...T) T { return choices[dice.IntN(len(choices))] }

// someOf shuffles names, and returns between 1 and most of them.
func someOf(dice *rand.Rand, most int, names []string) []string {
	dice.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:1+dice.IntN(most)]
}

func drawPlan(seed uint64) searchPlan {
	const ms = time.Millisecond
	const shortest = skew.MinGrace + 150*ms // Listings rely on MinGrace.
	dice := rand.New(rand.NewPCG(seed, 45))
	p := searchPlan{
		nodes:       oneOf(dice, 3, 3, 3, 3, 3, 3, 4, 4, 4, 5, 5, 6, 7),
		workMemory:  oneOf[int64](dice, 4<<20, 32<<20, 512<<20),
		longEvery:   oneOf[int64](dice, 0, 0, 2, 3, 10),
		pace:        oneOf(dice, 60*ms, 150*ms, 300*ms),
		layout:      oneOf(dice, ring.Grouped, ring.Grouped, ring.Scattered),
		saveTime:    oneOf(dice, 0, 0, 0, 0, 0, 0, 50*ms, 400*ms),
		faultEvery:  oneOf(dice, 300*ms, 700*ms, 1500*ms),
		faultLength: oneOf(dice, 200*ms, 2*time.Second, 2*time.Second, 5*time.Second),
		outage:      oneOf(dice, 0, 0, 0, 0, 0, 0, 0, 12*time.Second, promiseLife+time.Second, promiseLife+time.Second),
	}
	p.duration = 30 * p.pace
	p.options = Options{
		Seed:        seed,
		Replicas:    min(oneOf(dice, 1, 2, 3, 3, 3, 3, 3, 3, 4, 4, 5), p.nodes),
		Partitions:  oneOf(dice, 8, 8, 16),
		Timeout:     oneOf(dice, 2*time.Second, 5*time.Second),
		RepairEvery: 5 * time.Second,
		Grace:       oneOf(dice, shortest, shortest, shortest, shortest, 4*time.Second, 4*time.Second, 4*time.Second, 0),
		OutageGrace: 4 * time.Second,
		Patience:    rescanTime,
		Transit:     &Transit{Delay: oneOf(dice, 50*time.Microsecond, ms, 8*ms), Jitter: oneOf(dice, ms/2, 4*ms)},
		syncTime:    oneOf(dice, 0, 0, ms, 10*ms),
		retain:      oneOf(dice, 0, brief),
	}
	p.drawStore(dice)
	p.drawWorkloads(dice)
	if p.runs(walksWorkload) { // Only then do the members hold different partitions.
		p.nodes = max(p.nodes, p.options.Replicas+1+dice.IntN(3))
	}
	if p.runs("watch") && p.options.Grace == 0 { // The stores would otherwise become empty only after the hold's hour.
		p.options.Grace = 10 * time.Second
	}
	p.drawFaults(dice)
	if !p.storesMayWait() {
		p.options.nonBlocking = dice.IntN(4) > 0
	}
	p.options.summaries = !p.options.Forgetful && dice.IntN(8) > 0
	p.drawFirstFault(dice)
	p.drawParallelism(dice)
	return p
}

// drawParallelism chooses what the nodes overlap. The searches have few clients, so a few operations fill a batch.
func (p *searchPlan) drawParallelism(dice *rand.Rand) {
	p.options.parallelism = distance.Parallelism{Batches: oneOf(dice, 1, 2, 4, 8), FullOps: oneOf(dice, 1, 2, 4)}
	if !p.options.nonBlocking {
		p.options.shares = oneOf(dice, 1, 2, 4)
	}
}

// drawStore chooses a disk that gets damaged, a memory store, or a durable store without damage.
func (p *searchPlan) drawStore(dice *rand.Rand) {
	switch percentile := dice.IntN(100); {
	case percentile < 74:
		p.options.damages = true
	case percentile < 87:
		p.options.Forgetful = true
		p.nodes = max(p.nodes, 3+dice.IntN(4))
		p.outage = 0
	}
}

func needsEviction(workload string) bool { return workload == "eviction" || workload == "cached lists" }

// drawWorkloads never combines eviction with damage, because the only store that detects damage does not evict.
func (p *searchPlan) drawWorkloads(dice *rand.Rand) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(searchWorkloads)), needsEviction)
	if p.options.damages || dice.IntN(2) == 0 {
		p.workloads = someOf(dice, 3, names)
		mayOffer := p.options.Replicas == 2 || p.options.Replicas == 3
		if mayOffer && !p.runs("races") && dice.IntN(3) == 0 {
			p.workloads = append(p.workloads, "races")
		}
		return
	}
	p.options.MaxMemory = 4 * cacheBytes
	p.options.Eviction = map[string]string{"": oneOf(dice, "volatile-lru", "volatile-ttl", "allkeys-lru", "allkeys-lfu")}
	if p.evictsAnyKey() { // the other workloads cannot tell an eviction from a lost write
		p.workloads = []string{"eviction", "registers"}
		return
	}
	p.workloads = append(someOf(dice, 2, names), "eviction")
	if dice.IntN(2) == 0 {
		p.workloads = append(p.workloads, "cached lists")
	}
}

// excludes reports whether the plan's store cannot suffer a kind of fault.
func (p *searchPlan) excludes(fault string) bool {
	switch fault {
	case damageFault:
		return !p.options.damages
	case stopFault, fullStopFault:
		return !p.options.Forgetful
	case "crash of all", "shutdown", oldCopyFault:
		return p.options.Forgetful
	}
	return false
}

// drawFaults enables a few kinds of fault, or sometimes all. It then favors those that move or destroy data.
func (p *searchPlan) drawFaults(dice *rand.Rand) {
	kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(searchFaults)), p.excludes)
	if dice.IntN(8) == 0 {
		p.faultEvery = p.duration / oneOf[time.Duration](dice, 10, 20)
	} else {
		kinds = someOf(dice, 4, kinds)
	}
	for _, kind := range kinds {
		p.faults = append(p.faults, slices.Repeat([]string{kind}, 1+dice.IntN(3))...)
	}

	var favored []string
	if p.options.damages {
		favored = append(favored, damageFault, damageFault)
	}
	if p.options.Forgetful {
		favored = append(favored, stopFault, fullStopFault, oneOf(dice, stopFault, fullStopFault))
	}
	if dice.IntN(3) == 0 {
		favored = append(favored, cancelFault, cancelFault, stuckFault)
	}
	if dice.IntN(5) == 0 {
		favored = append(favored, "replicas", oneOf(dice, "join", "leave", "layout"))
	}
	if dice.IntN(5) == 0 {
		favored = append(favored, wipeFault, replacementFault)
	}
	p.faults = append(p.faults, slices.Repeat(favored, 1+len(p.faults)/6)...)

	if slices.Contains(p.faults, "clock skew") {
		p.skew = oneOf(dice, toleratedSkew, toleratedSkew, 3*time.Second)
	}
	p.lostStores = oneOf(dice, 1, 2, 2, 3)
	p.exceedsGuarantees = p.options.Replicas == 1 || dice.IntN(5) == 0
}

// drawFirstFault favors the faults that have little effect once others have stopped the commits or the ring changes.
func (p *searchPlan) drawFirstFault(dice *rand.Rand) {
	if p.usesExecutors() && dice.IntN(3) == 0 {
		p.firstFault = oneOf(dice, failingWriteBackFault, slowWriteBackFault, slowWriteBackFault)
		if !p.runs("counters") {
			p.workloads = append(p.workloads, "counters")
		}
		return
	}
	majorityCanGrow := min(p.nodes, 5)/2 > p.options.Replicas/2
	if majorityCanGrow && dice.IntN(4) == 0 {
		p.firstFault = fiveReplicasFault
	}
}

// count adds the kind of cluster to the summary of `make sim`.
func (p *searchPlan) count() {
	simnet.Count(fmt.Sprint("began with a replication factor of ", p.options.Replicas))
	if p.options.Forgetful {
		simnet.Count("had memory stores")
	}
	if p.runs("eviction") {
		simnet.Count("had an eviction policy")
	}
}

func (p *searchPlan) runs(workload string) bool { return slices.Contains(p.workloads, workload) }

// storesMayWait reports whether any call of a store can take time.
func (p *searchPlan) storesMayWait() bool {
	slow := p.options.syncTime > 0 || p.saveTime > 0 || slices.Contains(p.faults, slowNodeFault)
	return slow || slices.Contains(p.faults, "hanging store") || slices.Contains(p.faults, "slow metadata")
}

// usesExecutors reports whether any workload runs transactions.
func (p *searchPlan) usesExecutors() bool {
	plain := []string{"registers", "HTTP", "unique keys", "eviction", walksWorkload}
	return slices.ContainsFunc(p.workloads, func(workload string) bool { return !slices.Contains(plain, workload) })
}

func (p *searchPlan) evictsAnyKey() bool { return strings.HasPrefix(p.options.Eviction[""], "allkeys") }

func (p *searchPlan) String() string {
	o := &p.options
	return fmt.Sprintf("%d nodes, %d replicas, %d partitions, %v, %d MiB of work memory, eviction %q, timeout %v, grace %v, links %+v, "+
		"sync %v, metadata saves %v, non-blocking %t, one batch in %d runs in the background\nworkloads %q every %v for %v\nfaults %q every %v for up to %v, skew %v, final outage %v\n"+
		"memory stores %t, up to %d lost stores, exceeds the guarantees %t, first fault %q, parallelism %+v, %d shares",
		p.nodes, o.Replicas, o.Partitions, p.layout, p.workMemory>>20, o.Eviction[""], o.Timeout, o.durations().Normal, *o.Transit,
		o.syncTime, p.saveTime, o.nonBlocking, p.longEvery, p.workloads, p.pace, p.duration, p.faults, p.faultEvery, p.faultLength, p.skew, p.outage,
		o.Forgetful, p.lostStores, p.exceedsGuarantees, p.firstFault, o.parallelism, o.shares)
}

func TestPlansCombineAllFaultsThatAStoreCanSuffer(t *testing.T) {
	t.Parallel()
	const plans = 1000
	drawn := map[[2]string]int{}
	for seed := range uint64(plans) {
		kinds := slices.Compact(slices.Sorted(slices.Values(drawPlan(seed).faults)))
		for _, a := range kinds {
			for _, b := range kinds {
				drawn[[2]string{a, b}]++
			}
		}
	}
	for _, store := range []searchPlan{{options: Options{damages: true}}, {options: Options{Forgetful: true}}} {
		kinds := slices.DeleteFunc(slices.Sorted(maps.Keys(searchFaults)), store.excludes)
		for _, a := range kinds {
			for _, b := range kinds {
				if drawn[[2]string{a, b}] == 0 {
					t.Errorf("no plan has both %q and %q", a, b)
				}
			}
		}
	}
	if got := drawn[[2]string{damageFault, damageFault}]; got < plans*2/3 {
		t.Errorf("%d of %d plans have damage, want two thirds", got, plans)
	}
}
