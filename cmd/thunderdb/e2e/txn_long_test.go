//go:build long

package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const accounts = 200

// transfer moves money between two accounts, and logs it in a list that grows into pages.
func transfer(ctx context.Context, c *redis.Client) error {
	_, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		amount := rand.Int64N(100)
		p.DecrBy(ctx, "account:"+strconv.Itoa(rand.IntN(accounts)), amount)
		p.IncrBy(ctx, "account:"+strconv.Itoa(rand.IntN(accounts)), amount)
		p.RPush(ctx, "ledger", fmt.Sprintf("%040d", amount))
		p.Incr(ctx, "transfers")
		return nil
	})
	return err
}

// auditBank returns the number of transfers of a quiet bank, after checking that none is torn.
func auditBank(t *testing.T, c *redis.Client) int64 {
	t.Helper()
	total := 0
	for i := range accounts {
		balance, _ := c.Get(t.Context(), "account:"+strconv.Itoa(i)).Int() // a missing account has 0
		total += balance
	}
	transfers, err := c.Get(t.Context(), "transfers").Int64()
	if logged := len(c.LRange(t.Context(), "ledger", 0, -1).Val()); err != nil || total != 0 || int64(logged) != transfers {
		t.Errorf("the total is %d, and the ledger has %d of %d transfers: %v", total, logged, transfers, err)
	}
	return transfers
}

// Backups of five nodes start just before the executor or another node is killed or paused.
func TestBankBackupsAtLength(t *testing.T) {
	t.Parallel()
	nodes := durable(t, 5)
	for _, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		n.start()
	}
	awaitMembers(t, nodes, len(nodes))
	home := nodes[(slices.Index(nodes, awaitExecutor(t, nodes))+1)%len(nodes)]
	c := redis.NewClient(&redis.Options{Addr: home.ip + ":6379", MaxRetries: -1, ReadTimeout: time.Minute})
	defer c.Close()
	var acknowledged, failed atomic.Int64
	var stop atomic.Bool
	var clients sync.WaitGroup
	finish := func() { stop.Store(true); clients.Wait() }
	defer finish()
	for range 8 {
		clients.Go(func() {
			for !stop.Load() {
				if err := transfer(context.Background(), c); err != nil {
					t.Errorf("transfer: %v", err)
					failed.Add(1)
					return
				}
				acknowledged.Add(1)
			}
		})
	}
	progress := func() {
		want := acknowledged.Load() + 500
		await(t, time.Minute, func() error {
			if acknowledged.Load() < want && failed.Load() == 0 {
				return fmt.Errorf("%d of %d transfers", acknowledged.Load(), want)
			}
			return nil
		})
	}
	target := t.TempDir()
	for round := range 4 {
		progress()
		before, done := acknowledged.Load(), make(chan struct{})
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
			victim.signal(syscall.SIGSTOP)
			progress()
			victim.signal(syscall.SIGCONT)
		} else {
			victim.kill()
			progress()
			victim.start()
		}
		<-done
		awaitMembers(t, nodes, len(nodes))
		restored := newNodes(t, 1)[0]
		copied := startForCollections(t, restored)
		if _, stderr, code := restored.try("restore", target, "--yes"); code != 0 {
			t.Fatalf("restore exits with %d: %s", code, stderr)
		}
		if transfers := auditBank(t, copied); transfers < before {
			t.Errorf("backup %d has %d of the %d transfers before it", round, transfers, before)
		}
		restored.kill()
	}
	finish()
	if transfers := auditBank(t, c); transfers != acknowledged.Load() {
		t.Errorf("%d transfers were acknowledged, and %d applied", acknowledged.Load(), transfers)
	}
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
	if t.Logf("%d MiB resident at most, %d MiB on disk", resident>>20, stored>>20); resident > elements*elementBytes*3/4 {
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
