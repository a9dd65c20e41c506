//go:build long

package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Backups of five nodes start just before an executor or another node is killed or paused.
func TestBankBackupsAtLength(t *testing.T) {
	t.Parallel()
	nodes := durable(t, 5)
	for _, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		n.start()
	}
	awaitMembers(t, nodes, len(nodes))
	home := nodes[(slices.Index(nodes, awaitExecutor(t, nodes))+1)%len(nodes)]
	b := startBank(t, redisOf(t, home, 0))
	progress := func() { b.more(500) }
	target := t.TempDir()
	for round := range 4 {
		progress()
		before, done := b.acknowledged.Load(), make(chan struct{})
		victim := nodes[max(0, slices.IndexFunc(nodes, isExecutor))]
		if victim == home || round == 3 {
			victim = nodes[(slices.Index(nodes, home)+2)%len(nodes)]
		}
		go func() {
			defer close(done)
			if _, stderr, code := home.try("backup", target); code != 0 {
				t.Errorf("backup exits with %d: %s", code, stderr)
			}
		}()
		if round == 1 {
			victim.signal(sigStop)
			progress()
			victim.signal(sigCont)
		} else {
			victim.kill()
			progress()
			victim.start()
		}
		<-done
		awaitMembers(t, nodes, len(nodes))
		checkBankBackup(t, target, before)
	}
	b.check()
}

func directorySize(dir string) (size int64) {
	_ = filepath.Walk(dir, func(_ string, file os.FileInfo, err error) error {
		if err == nil { // a compaction may have removed it
			size += file.Size()
		}
		return nil
	})
	return size
}

// A list of ten million elements, several times the node's memory, survives a crash and returns its space.
func TestLargeListAtLength(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "160MiB")
	const elements, atOnce, elementBytes = 10_000_000, 10_000, 48
	item := func(i int) string {
		dice := rand.NewPCG(uint64(i), 0) // so that the store cannot compress it
		return fmt.Sprintf("%016x%016x%016x", dice.Uint64(), dice.Uint64(), dice.Uint64())
	}
	n := durable(t, 1)[0]
	c, ctx := startForCollections(t, n), t.Context()
	for from := 0; from < elements; from += atOnce {
		items := make([]any, atOnce)
		for i := range items {
			items[i] = item(from + i)
		}
		if err := c.RPush(ctx, "list", items...).Err(); err != nil {
			t.Fatal(from, err)
		}
	}
	resident, stored := memoryOf(n.cmd.Process.Pid, "VmHWM:"), directorySize(n.dir)
	t.Logf("%d MiB resident at most, %d MiB on disk", resident>>20, stored>>20)
	if resident > elements*elementBytes*3/4 {
		t.Error("the list is in memory")
	}
	n.kill()
	n.start()
	await(t, time.Minute, func() error { return c.LLen(ctx, "list").Err() })
	for _, i := range append([]int{0, elements - 1}, rand.Perm(elements)[:1000]...) {
		if got, err := c.LIndex(ctx, "list", int64(i)).Result(); got != item(i) {
			t.Fatalf("element %d is %q, %v", i, got, err)
		}
	}
	began := time.Now()
	if deleted, err := c.Del(ctx, "list").Result(); deleted != 1 {
		t.Fatal(deleted, err)
	}
	t.Logf("DEL took %v", time.Since(began))
	await(t, 10*time.Minute, func() error {
		status, err := n.status()
		if err == nil && status.Members[0].Bytes > 1<<20 {
			err = fmt.Errorf("%d bytes remain", status.Members[0].Bytes)
		}
		return err
	})
	t.Logf("after %v its pages are gone, and %d MiB are on disk", time.Since(began), directorySize(n.dir)>>20)
}
