package e2e

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"syscall"
	"testing"
	"time"
)

// Four nodes are written to until most writes fail, which leaves their replicas different. The
// join of a fifth also moves some partitions between them.
func TestJoinRelievesFullCluster(t *testing.T) {
	t.Parallel()
	for _, store := range []string{"memory", "disk"} {
		t.Run(store, func(t *testing.T) {
			t.Parallel()
			nodes := newNodes(t, 5)
			for i, n := range nodes {
				n.args = append(n.args, smallStore(t, store)...)
				if i > 0 {
					n.args = append(n.args, "--join", nodes[0].ip+":7946")
				}
				if i < 4 {
					n.start()
				}
				defer n.kill() // before its file system is unmounted
			}
			awaitMembers(t, nodes[:4], 4)
			var acknowledged []int
			next := 0
			put := func() error {
				next++
				switch r := send(http.MethodPut, nodes[next%4].key(strconv.Itoa(next)), incompressible(next)); r.status {
				case http.StatusCreated, http.StatusNoContent, http.StatusOK:
					acknowledged = append(acknowledged, next)
					return nil
				default:
					return fmt.Errorf("write %d: %+v", next, r)
				}
			}
			for refused := 0; refused < 20; {
				refused++
				if put() == nil {
					refused = 0
				}
			}
			capacity := len(acknowledged)
			if capacity < 500 {
				t.Fatalf("the cluster took only %d values: %v", capacity, put())
			}
			nodes[4].start()
			awaitMembers(t, nodes, 5)
			for range capacity / 20 {
				await(t, time.Minute, put)
			}
			for _, i := range acknowledged {
				if r := send(http.MethodGet, nodes[i%5].key(strconv.Itoa(i)), ""); r.body != incompressible(i) {
					t.Fatalf("key %d: status %d, %d bytes", i, r.status, len(r.body))
				}
			}
		})
	}
}

func incompressible(seed int) string {
	value := make([]byte, 20_000)
	rand.NewChaCha8([32]byte{byte(seed), byte(seed >> 8)}).Read(value)
	return string(value)
}

// smallStore returns the flags of a store of 32 MiB.
func smallStore(t *testing.T, kind string) []string {
	t.Helper()
	if kind == "memory" {
		return []string{"--max-memory", "32MiB"}
	}
	dir := t.TempDir()
	if err := syscall.Mount("thunderdb-test", dir, "tmpfs", 0, "size=32m"); err != nil {
		lack(t, "cannot mount a file system: %v", err)
	}
	t.Cleanup(func() { syscall.Unmount(dir, 0) })
	return onDisk(dir)
}
