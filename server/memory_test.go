package server

import (
	"strings"
	"testing"
)

func TestPlanMemory(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name        string
		limit, heap int64
		store       Store
		want        memoryPlan // in MiB
		refused     bool
	}{
		{"small", 256, 0, Store{URL: storeMemory}, memoryPlan{Heap: 208, Store: 128, Requests: 10, Peers: 10, Connections: 512}, false},
		{"as asked for", 256, 0, Store{URL: storeMemory, MaxMemory: 64 * mib}, memoryPlan{Heap: 208, Store: 64, Requests: 26, Peers: 26, Connections: 512}, false},
		{"too much asked for", 256, 0, Store{URL: storeMemory, MaxMemory: 200 * mib}, memoryPlan{}, true},
		{"disk", 256, 0, Store{URL: "disk:data"}, memoryPlan{Heap: 208, Store: 32, MemTable: 4, Requests: 28, Peers: 28, Connections: 512}, false},
		{"large disk", 16 << 10, 0, Store{URL: "disk:data"}, memoryPlan{Heap: 15344, Store: 2048, MemTable: 32, Requests: 1024, Peers: 1024, Connections: 1 << 15}, false},
		{"disk under a low GOMEMLIMIT", 16 << 10, 1536, Store{URL: "disk:data"}, memoryPlan{Heap: 1536, Store: 256, MemTable: 32, Requests: 262, Peers: 262, Connections: 1 << 15}, false},
		{"largest cache", 256, 0, Store{URL: "disk:data", DiskCache: 104 * mib}, memoryPlan{Heap: 208, Store: 104, MemTable: 4, Requests: 10, Peers: 10, Connections: 512}, false},
		{"too large a cache", 256, 0, Store{URL: "disk:data", DiskCache: 105 * mib}, memoryPlan{}, true},
		{"tiny", 64, 0, Store{URL: storeMemory}, memoryPlan{Heap: 40, Store: 16, Requests: 8, Peers: 8, Connections: 256}, false},
		{"the user's GOMEMLIMIT", 512, 256, Store{URL: storeMemory}, memoryPlan{Heap: 256, Store: 176, Requests: 10, Peers: 10, Connections: 1024}, false},
		{"large", 64 << 10, 0, Store{URL: storeMemory}, memoryPlan{Heap: 64496, Store: 32 << 10, Requests: 1024, Peers: 1024, Connections: 1 << 16}, false},
		{"elsewhere", 1024, 0, Store{URL: "redis://localhost"}, memoryPlan{Heap: 880, Requests: 210, Peers: 210, Connections: 2048}, false},
	} {
		p, err := planMemory(test.limit*mib, test.heap*mib, &test.store)
		if (err != nil) != test.refused {
			t.Errorf("%s: the error is %v", test.name, err)
		}
		got := memoryPlan{
			Heap: p.Heap / mib, Store: p.Store / mib, MemTable: p.MemTable / mib,
			Requests: p.Requests / mib, Peers: p.Peers / mib, Connections: p.Connections,
		}
		if !test.refused && got != test.want {
			t.Errorf("%s: got %+v, want %+v", test.name, got, test.want)
		}
	}
}

func TestWorkMemoryOfSmallDiskNodes(t *testing.T) {
	t.Parallel()
	for limit, want := range map[int64]int64{256: 78, 1024: 431, 1536: 666} {
		if p, err := planMemory(limit*mib, 0, &Store{URL: "disk:data"}); err != nil || p.Work/mib != want {
			t.Errorf("%d MiB: %d MiB of work memory, want %d: %v", limit, p.Work/mib, want, err)
		}
	}
}

// One value must not be able to kill a small container.
func TestLargestValueFitsTheContainer(t *testing.T) {
	t.Parallel()
	p, err := planMemory(256*mib, 0, &Store{URL: "disk:data"})
	if err != nil {
		t.Fatal(err)
	}
	var cfg Config
	if err := p.check(1<<20, cfg.setting); err != nil {
		t.Error(err)
	}
	if err := p.check(28*mib, cfg.setting); err == nil || !strings.Contains(err.Error(), "Config.Limits.Value 28 MiB") {
		t.Errorf("a value of 28 MiB in 256 gets %v", err)
	}
	if err := new(memoryPlan).check(maxValue, cfg.setting); err != nil {
		t.Errorf("where nothing is known of the memory: %v", err)
	}
}
