//go:build !race

package server

import (
	"fmt"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"runtime/debug"
	runtimemetrics "runtime/metrics"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"
	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// These tests check that what a large request holds on the heap is charged to request or work memory.
// charges_table_test.go has the requests, and charges_load_test.go sends them.

// scale is the size of a measurement.
type scale struct {
	memory                   int64 // of the node
	value, elements, clients int
	// More CPUs overlap more requests, but spin each time the collector stops the world.
	cpus int
}

// chargesScale returns the scale of make test, or with CHARGES_SCALE=large that of make soak.
func chargesScale() scale {
	if os.Getenv("CHARGES_SCALE") == "large" {
		return scale{memory: gib, value: 4 * mib, elements: 30_000, clients: 48, cpus: 4}
	}
	return scale{memory: 256 * mib, value: mib, elements: 2000, clients: 24, cpus: 1}
}

func TestEveryCommandAndRouteHasAMemoryEntry(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}})
	entries := map[string]int{}
	for name := range largeRequests {
		entries[subjectOf(name)] = 1
	}
	for family, names := range coveredBy {
		if _, measured := largeRequests[family]; !measured {
			t.Errorf("coveredBy names %q, which is not in largeRequests", family)
		}
		for name := range strings.SplitSeq(names, ",") {
			entries[strings.TrimSpace(name)]++
		}
	}
	for _, names := range neverLarge {
		for name := range strings.SplitSeq(names, ",") {
			entries[strings.TrimSpace(name)]++
		}
	}
	for _, name := range slices.Concat(servedCommands(t, s), servedRoutes(t, s)) {
		if entries[name] != 1 {
			t.Errorf("%s has %d entries, want one in largeRequests, coveredBy or neverLarge", name, entries[name])
		}
		delete(entries, name)
	}
	for name := range entries {
		t.Errorf("%q has an entry, but is no command or route", name)
	}
}

// subjectOf returns the command or route that a name in largeRequests stands for.
func subjectOf(name string) string {
	subject, _, _ := strings.Cut(name, ", ")
	return subject
}

// servedCommands returns the server's command table, with subcommands in place of their containers.
func servedCommands(t *testing.T, s *Server) []string {
	c := testenv.NewRedisClient(&redis.Options{Addr: s.RedisAddr()})
	defer c.Close()
	all, err := c.CommandList(t.Context(), nil).Result()
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		return strings.HasSuffix(name, "|help") || slices.Contains(all, name+"|help")
	})
}

// servedRoutes returns the routes that the server describes. TestOpenAPIDescribesExactlyTheServedRoutes in httpapi checks that
// they are exactly those of the router.
func servedRoutes(t *testing.T, s *Server) (routes []string) {
	response, err := http.Get("http://" + s.HTTPAddr() + "/v1/openapi.yaml")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	description, err := openapi3.NewLoader().LoadFromIoReader(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	for path, item := range description.Paths.Map() {
		for method := range item.Operations() {
			routes = append(routes, method+" "+path)
		}
	}
	return routes
}

func TestLargeRequestsAreCharged(t *testing.T) {
	if testing.Short() {
		t.Skip("it measures the heap under each kind of large request")
	}
	if os.Getenv("GODEBUG") != exactCollections {
		t.Parallel()
		rerunWithExactCollections(t)
		return
	}
	size := chargesScale()
	for _, name := range slices.Sorted(maps.Keys(largeRequests)) {
		t.Run(strings.ReplaceAll(name, "/", " "), func(t *testing.T) {
			s := run(t, Config{Limits: Limits{Memory: size.memory, Value: int64(size.value)}, Listen: Listen{Redis: "127.0.0.1:0"}})
			l := newLoad(t, s, size, largeRequests[name])
			for _, clients := range []int{1, size.clients} {
				used := measure(s.first, size.value*min(clients, 8), l.prepare(clients))
				allowed := allowedUncharged(s.first, size, clients)
				t.Logf("%d clients: %v", clients, used)
				if used.heap > used.charged+allowed {
					t.Errorf("%d clients: %v; at most %.1f MiB may be uncharged", clients, used, float64(allowed)/mib)
				}
			}
		})
	}
}

// On one CPU, too few batches overlap for TestLargeRequestsAreCharged to notice their operations.
func TestOperationsOfABatchAreCharged(t *testing.T) {
	t.Parallel()
	const leastOpBytes = 512
	size := chargesScale()
	size.elements = 1000
	s := run(t, Config{Limits: Limits{Memory: size.memory}, Listen: Listen{Redis: "127.0.0.1:0"}})
	pool := s.first.process.Service.Transactions.Memory()
	for _, name := range []string{"POST /v1/batch", "POST /batch"} {
		send := newLoad(t, s, size, largeRequests[name]).prepare(1)
		pool.TakePeak()
		send()
		if got := pool.TakePeak(); got < size.elements*leastOpBytes {
			t.Errorf("%s: %d operations are charged %d bytes", name, size.elements, got)
		}
	}
}

// allowedUncharged returns how much of the heap may be outside request and work memory. It has no term
// that grows with the number of clients or elements, beyond the connections' buffers.
func allowedUncharged(i *instance, size scale, clients int) int64 {
	const (
		connectionBytes = 64 << 10
		valueCopies     = 4 // old and new, at the coordinator and on the way to the store
	)
	allowed := int64(mib + clients*connectionBytes + valueCopies*size.value)
	if clients > 1 {
		allowed += i.memory.Requests / 2 // the executor's cache, or the values that coordinators work on
	}
	return allowed
}

// exactCollections makes the garbage collector stop the world. The live heap that it reports then has no
// garbage, however slow the machine is. The second setting saves page faults.
const exactCollections = "gcstoptheworld=2,madvdontneed=0"

// rerunWithExactCollections runs a test in a process of its own, which also keeps other tests off its heap.
func rerunWithExactCollections(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), "GODEBUG="+exactCollections, fmt.Sprint("GOMAXPROCS=", chargesScale().cpus))
	output, err := cmd.CombinedOutput()
	t.Logf("%s", output)
	if err != nil {
		t.Error(err)
	}
}

// footprint is the peak memory of a load in bytes, without the growth of the store.
type footprint struct{ heap, charged int64 }

func (f footprint) String() string {
	return fmt.Sprintf("heap %.1f MiB, charged %.1f MiB", float64(f.heap)/mib, float64(f.charged)/mib)
}

// measure runs a load, and collects garbage after about every step bytes of allocation. It can miss
// a peak of the heap between two collections, but never one of the charges.
func measure(i *instance, step int, load func()) footprint {
	takeCharged := func() int64 {
		return int64(i.process.Service.Transactions.Memory().TakePeak()) + i.httpMemory.TakePeak() + i.redisMemory.TakePeak()
	}
	store := i.store.(*memorykv.Store)
	runtime.GC()
	before, storedBefore := liveHeap(), store.Resident()
	defer debug.SetGCPercent(debug.SetGCPercent(max(1, int(100*int64(step)/before))))
	takeCharged()

	var mu sync.Mutex // guards peak and stored
	peak, stored := before, storedBefore
	sample := func() {
		mu.Lock()
		defer mu.Unlock()
		peak = max(peak, liveHeap())
		stored = max(stored, store.Resident())
	}
	stop := afterEachCollection(sample)
	load()
	stop()
	sample()
	runtime.KeepAlive(load) // its requests are part of before
	mu.Lock()
	defer mu.Unlock()
	return footprint{heap: peak - before - (stored - storedBefore), charged: takeCharged()}
}

func liveHeap() int64 {
	samples := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}}
	runtimemetrics.Read(samples)
	return int64(samples[0].Value.Uint64())
}

func afterEachCollection(f func()) (stop func()) {
	var stopped atomic.Bool
	var arm func(struct{})
	arm = func(struct{}) {
		if !stopped.Load() {
			runtime.AddCleanup(new([64]byte), arm, struct{}{})
			f()
		}
	}
	arm(struct{}{})
	return func() { stopped.Store(true) }
}
