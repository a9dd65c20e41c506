package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	bankAccounts = 20 // in each branch
	bankTellers  = 4
	// bankBurst is how many transfers in a row use the same two branches.
	bankBurst = 40
)

var (
	// bankBranches are key prefixes, so each is one group of keys.
	bankBranches = []string{"", "{a}", "{b}", "{c}", "{d}", "{e}", "{f}", "{g}"}
	// bankLists has the initial length of a small and a large list in each branch.
	bankLists = map[string]int{"coins": 8, "notes": 600}
)

// bank is a workload that moves money and list elements. Tellers visit the branches in order, with one transfer
// within each. One more client transfers between two branches, and moves on so that their keys change journals.
type bank struct {
	t                    *testing.T
	c                    *redis.Client
	acknowledged, failed atomic.Int64
	stop                 func()
}

func startBank(t *testing.T, c *redis.Client) *bank {
	t.Helper()
	await(t, time.Minute, func() error { return c.HLen(t.Context(), "missing").Err() })
	for _, branch := range bankBranches {
		for list, length := range bankLists {
			push := []any{"RPUSH", branch + list}
			for i := range length {
				push = append(push, fmt.Sprintf("%s%s%0100d", branch, list, i))
			}
			doRedis(t, c, push...)
		}
	}
	var stopped atomic.Bool
	var clients sync.WaitGroup
	b := &bank{t: t, c: c, stop: func() { stopped.Store(true); clients.Wait() }}
	t.Cleanup(b.stop)
	repeat := func(client int, route func(i int) (from, to int)) {
		dice := rand.New(rand.NewPCG(uint64(client), 0))
		clients.Go(func() {
			for i, tick := 0, time.Tick(10*time.Millisecond); !stopped.Load(); i++ {
				from, to := route(i)
				if err := b.transfer(dice, client, bankBranches[from%len(bankBranches)], bankBranches[to%len(bankBranches)]); err != nil {
					t.Errorf("transfer: %v", err)
					b.failed.Add(1)
					return
				}
				b.acknowledged.Add(1)
				<-tick
			}
		})
	}
	for teller := range bankTellers {
		repeat(teller, func(i int) (int, int) { return i, i })
	}
	repeat(bankTellers, func(i int) (int, int) { return i/bankBurst + i%2, i/bankBurst + 1 - i%2 })
	return b
}

// transfer also counts itself for its client, and logs itself in a list that grows into pages.
func (b *bank) transfer(dice *rand.Rand, client int, from, to string) error {
	ctx, amount := context.Background(), dice.Int64N(100)
	_, err := b.c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.DecrBy(ctx, fmt.Sprint(from, "account:", dice.IntN(bankAccounts)), amount)
		p.IncrBy(ctx, fmt.Sprint(to, "account:", dice.IntN(bankAccounts)), amount)
		for list := range bankLists {
			p.LMove(ctx, from+list, to+list, "LEFT", "RIGHT")
		}
		p.RPush(ctx, to+"ledger", fmt.Sprintf("%0200d", amount))
		p.Incr(ctx, fmt.Sprint(from, "transfers:", client))
		return nil
	})
	return err
}

// more waits for further transfers.
func (b *bank) more(transfers int64) {
	b.t.Helper()
	want := b.acknowledged.Load() + transfers
	await(b.t, time.Minute, func() error {
		if got := b.acknowledged.Load(); got < want && b.failed.Load() == 0 {
			return fmt.Errorf("%d of %d transfers", got, want)
		}
		return nil
	})
}

// check stops the workload. Exactly the acknowledged transfers must have been applied.
func (b *bank) check() {
	b.t.Helper()
	b.stop()
	if transfers := auditBank(b.t, b.c); transfers != b.acknowledged.Load() {
		b.t.Errorf("%d transfers were acknowledged, and %d applied", b.acknowledged.Load(), transfers)
	}
}

// auditBank returns the number of transfers of a quiet bank, after checking that it is one consistent cut.
func auditBank(t *testing.T, c *redis.Client) (transfers int64) {
	t.Helper()
	number := func(key ...any) int64 {
		n, _ := c.Get(t.Context(), fmt.Sprint(key...)).Int64() // a missing key has 0
		return n
	}
	var money, logged int64
	var visits [bankTellers + 1][]int64
	elements := map[string][]string{}
	for _, branch := range bankBranches {
		for i := range bankAccounts {
			money += number(branch, "account:", i)
		}
		for client := range visits {
			n := number(branch, "transfers:", client)
			visits[client], transfers = append(visits[client], n), transfers+n
		}
		for list := range bankLists {
			elements[list] = append(elements[list], c.LRange(t.Context(), branch+list, 0, -1).Val()...)
		}
		logged += int64(len(c.LRange(t.Context(), branch+"ledger", 0, -1).Val()))
	}
	if money != 0 || logged != transfers {
		t.Errorf("the total is %d, and the ledgers have %d of %d transfers", money, logged, transfers)
	}
	for list, all := range elements {
		slices.Sort(all)
		if want, distinct := bankLists[list]*len(bankBranches), len(slices.Compact(all)); len(all) != want || distinct != want {
			t.Errorf("there are %d %s, %d of them distinct; want %d", len(all), list, distinct, want)
		}
	}
	for teller, v := range visits[:bankTellers] {
		slices.Reverse(v)
		if !slices.IsSorted(v) || v[len(v)-1] > v[0]+1 {
			t.Errorf("the branches are from different moments: teller %d has made %v visits, from the last branch to the first", teller, v)
		}
	}
	return transfers
}

// checkBankBackup restores the newest backup into a new cluster, which must have at least so many transfers.
func checkBankBackup(t *testing.T, target string, atLeast int64) {
	t.Helper()
	restored := newNodes(t, 1)[0]
	defer restored.kill()
	c := startForCollections(t, restored)
	if _, stderr, code := restored.try("restore", target, "--yes"); code != 0 {
		t.Fatalf("restore exits with %d: %s", code, stderr)
	}
	if transfers := auditBank(t, c); transfers < atLeast {
		t.Errorf("the backup has %d of the %d transfers before it", transfers, atLeast)
	}
}

func TestBackupOfSeveralJournalsIsConsistent(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for i, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, len(nodes))
	nodes[1].awaitLevel()
	b, target := startBank(t, redisOf(t, nodes[1], 0)), t.TempDir()
	for range 2 { // a full and an incremental backup
		awaitHandoff(t, nodes)
		awaitSeveralExecutors(t, nodes)
		b.more(300)
		before := b.acknowledged.Load()
		if _, stderr, code := nodes[2].try("backup", target); code != 0 {
			t.Fatalf("backup exits with %d: %s", code, stderr)
		}
		checkBankBackup(t, target, before)
	}
	b.check()
}
