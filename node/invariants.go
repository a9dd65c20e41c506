package node

import "github.com/thunderdb/thunderdb/internal/base/invariant"

// checkMemoryReturned checks, in test builds, that a stopped node has released all its memory reservations.
func (n *Node) checkMemoryReturned() {
	for _, b := range []struct {
		name string
		used int64
	}{
		{"replica calls", n.memory.Replica.Used()},
		{"coordinated calls and listings", n.memory.Coordinator.Used()},
		{"writes of large values", n.coordinator.LargeValues.Used()},
		{"bulk loads", n.loader.MemoryUsed()},
	} {
		if b.used != 0 {
			invariant.Violated("a closed node has returned all memory", "%s still has %d bytes for %s", n.cfg.Name, b.used, b.name)
		}
	}
}
