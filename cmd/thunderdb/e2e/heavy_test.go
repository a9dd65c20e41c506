package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node/nodetest"
)

const (
	heavyWorkers = 6 // each runs one kind at a time, which may use many connections
	// In the short form, each store gets half of the kinds, and heavy clients hang up after this time.
	heavyShortTime = 8 * time.Second
)

// Large, slow and concurrent requests kill no node of 256 MiB, and fail no request of a client that runs a queue.
//
// HEAVY_SEED repeats the requests of an earlier run, though not their timing. HEAVY_KINDS, such as
// "list,script-endless", selects the kinds with these prefixes, and lets each finish. HEAVY_MIB changes the nodes' memory.
func TestHeavyClientsHarmNobody(t *testing.T) { // not parallel with other tests: it takes all CPUs
	seed := numberFromEnv(t, "HEAVY_SEED", nodetest.NextSeed(t))
	t.Logf("to replay: HEAVY_SEED=%d", seed)
	selected, kinds := os.Getenv("HEAVY_KINDS"), heavyKinds()
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(kinds)), func(name string) bool {
		return !slices.ContainsFunc(strings.Split(selected, ","), func(prefix string) bool { return strings.HasPrefix(name, prefix) })
	})
	if len(names) == 0 {
		t.Fatalf("HEAVY_KINDS selects none of %v", slices.Sorted(maps.Keys(kinds)))
	}
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	var loading sync.Mutex // the clusters are set up together, and then take turns
	for i, store := range []string{"memory", "disk"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			r := startHeavyRun(t, store)
			r.fill()
			loading.Lock()
			defer loading.Unlock()
			stop := startBystander(r)
			defer stop()
			if soakTime(t) == 0 && selected == "" {
				// Not a deadline: a dial can fail on that before ctx.Err shows it, and would count as a wrong result.
				ctx, cancel := context.WithCancel(r.ctx)
				defer cancel()
				defer time.AfterFunc(heavyShortTime, cancel).Stop()
				r.work(ctx, seed, kinds, names[i*len(names)/2:(i+1)*len(names)/2], heavyShortTime)
			} else {
				r.work(r.ctx, seed, kinds, names, max(soakTime(t), heavyShortTime))
			}
			for _, n := range r.nodes { // all memory was released, and large replies are not simply all refused
				r.insist(r.ctx, n, readWide())
			}
		})
	}
}

func numberFromEnv(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	n, err := strconv.ParseUint(cmp.Or(os.Getenv(name), fmt.Sprint(otherwise)), 10, 64)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	return n
}

// heavyRun is a cluster with limited memory, and what became of its heavy requests.
type heavyRun struct {
	t      *testing.T
	ctx    context.Context // ends when a node has died
	nodes  []*node
	onDisk bool
	// Only the holder of storing adds data, and at most maxWrite bytes, so the store never fills.
	storing  sync.Mutex
	maxWrite int

	mu      sync.Mutex // guards tallies
	tallies map[string]*heavyTally
}

type heavyTally struct {
	right, refused, wrong int
	longest               time.Duration
	refusal               string // the last one
}

func startHeavyRun(t *testing.T, store string) *heavyRun {
	limit := int(numberFromEnv(t, "HEAVY_MIB", 256)) << 20
	cgroups := [][]string{memoryGroup(t, limit), memoryGroup(t, limit), memoryGroup(t, limit)} // first, so they outlive the nodes
	r := &heavyRun{t: t, nodes: newNodes(t, len(cgroups)), onDisk: store == "disk", maxWrite: 8 << 20, tallies: map[string]*heavyTally{}}
	for i, n := range r.nodes {
		n.inside = cgroups[i]
		n.args = append(n.args, "--redis", n.ip+":6379", "--log-level", "info")
		if i > 0 {
			n.args = append(n.args, "--join", r.nodes[0].ip+":7946")
		}
		if r.onDisk {
			n.args, r.maxWrite = append(n.args, onDisk(t.TempDir())...), 60<<20
		}
		n.start()
	}
	awaitMembers(t, r.nodes, len(r.nodes))
	ctx, abort := context.WithCancel(t.Context())
	var watching sync.WaitGroup
	t.Cleanup(func() { abort(); watching.Wait() })
	for _, n := range r.nodes {
		watching.Go(func() { watchProcess(t, n, abort) })
	}
	r.ctx = ctx
	for _, n := range r.nodes { // until it runs transactions
		await(t, time.Minute, func() error { return converse(ctx, n, ask(digestOf(0), "SINTERCARD", 2, "a", "b")) })
	}
	return r
}

// watchProcess logs a node's peak memory at the end of the test, and calls abort if the node dies before.
func watchProcess(t *testing.T, n *node, abort func()) {
	var peak int64
	for ; ; pause(t.Context(), 50*time.Millisecond) {
		now := peakMemory(n.cmd.Process.Pid)
		if now == 0 {
			t.Errorf("%s has died", n.name)
			abort()
		}
		peak = max(peak, now)
		if now == 0 || t.Context().Err() != nil {
			t.Logf("%s: peak RSS %d MiB", n.name, peak>>20)
			return
		}
	}
}

// work runs the named kinds in turn, each at least once and for at least a duration, unless ctx ends.
func (r *heavyRun) work(ctx context.Context, seed uint64, kinds map[string]func(*heavyJob), names []string, duration time.Duration) {
	var workers sync.WaitGroup
	var jobs atomic.Int64
	began := time.Now()
	for range heavyWorkers {
		workers.Go(func() {
			for ctx.Err() == nil {
				number := int(jobs.Add(1))
				if number > len(names) && time.Since(began) > duration {
					return
				}
				j := &heavyJob{r, ctx, names[(number-1)%len(names)], fmt.Sprint("job", number), rand.New(rand.NewPCG(seed, uint64(number)))}
				kinds[j.kind](j)
				if r.ctx.Err() != nil {
					r.t.Logf("%s was running", j.kind)
				}
			}
		})
	}
	workers.Wait()
	r.t.Logf("the heavy clients ran for %v", time.Since(began).Round(time.Second))
	for _, name := range slices.Sorted(slices.Values(names)) {
		tally := cmp.Or(r.tallies[name], &heavyTally{})
		r.t.Logf("%-22s %5d right %5d refused %3d wrong, longest %4.1f s  %.130s", name, tally.right, tally.refused, tally.wrong, tally.longest.Seconds(), tally.refusal)
	}
}

// heavyJob is one run of a kind. Only its own goroutine uses dice.
type heavyJob struct {
	*heavyRun
	ctx  context.Context // ends when its clients must hang up
	kind string
	key  string // that no other job uses
	dice *rand.Rand
}

// between returns a number from least to most.
func (j *heavyJob) between(least, most int) int { return least + j.dice.IntN(most-least+1) }

func (j *heavyJob) anyNode() *node { return j.nodes[j.dice.IntN(len(j.nodes))] }

// together runs clients concurrently, all through one node or spread over all.
func (j *heavyJob) together(clients int, client func(*node)) {
	var running sync.WaitGroup
	first, step := j.dice.IntN(len(j.nodes)), j.dice.IntN(2)
	for i := range clients {
		running.Go(func() { client(j.nodes[(first+i*step)%len(j.nodes)]) })
	}
	running.Wait()
}

// count records the outcome of a request: nil, a refusal, or any other error, which fails the test.
func (j *heavyJob) count(n *node, request string, began time.Time, err error) {
	if j.ctx.Err() != nil {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	tally := cmp.Or(j.tallies[j.kind], &heavyTally{})
	j.tallies[j.kind], tally.longest = tally, max(tally.longest, time.Since(began))
	switch {
	case err == nil:
		tally.right++
	case errors.As(err, new(refusal)):
		tally.refused, tally.refusal = tally.refused+1, err.Error()
	default:
		tally.wrong++
		if tally.wrong <= 2 {
			j.t.Errorf("%s: %.100s through %s: %.300v", j.kind, request, n.name, err)
		}
	}
}

// store runs a write once the stores are half empty, and then deletes the given keys.
func (j *heavyJob) store(write func(), keys ...string) {
	j.storing.Lock()
	defer j.storing.Unlock()
	for began := time.Now(); !j.halfEmpty(); pause(j.ctx, 100*time.Millisecond) {
		if j.ctx.Err() != nil {
			return
		}
		if time.Since(began) > time.Minute {
			j.t.Errorf("%s: the stores do not free the space of deleted keys", j.kind)
			return
		}
	}
	write()
	j.insist(j.ctx, j.anyNode(), ask(anyInteger, "DEL", keys))
}

func (r *heavyRun) halfEmpty() bool {
	for _, n := range r.nodes {
		metrics := send("GET", n.url("/metrics"), "").body
		value := func(name string) (v float64) {
			_, rest, _ := strings.Cut(metrics, "\nthunderdb_store_"+name+" ")
			fmt.Sscan(rest, &v)
			return v
		}
		if free := value("free_bytes"); free < min(value("size_bytes")/2, 1<<30) || free == 0 {
			return false
		}
	}
	return true
}
