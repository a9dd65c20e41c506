package nodetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
)

// exportScope describes an export.
type exportScope struct {
	pageKeys int
	counts   func(key []byte) bool // selects the keys of the result
	between  func()                // is called after each page
}

// export is exportIn for all keys. It calls between after each key.
func (c *txnCluster) export(through string, between func()) (map[string]int, error) {
	return c.exportIn(c.t.Context(), through, exportScope{pageKeys: 1, counts: func([]byte) bool { return true }, between: between})
}

// exportIn returns the number that each string holds, and the number of elements of each list.
func (c *txnCluster) exportIn(ctx context.Context, through string, scope exportScope) (map[string]int, error) {
	p := c.process(through)
	found := map[string]int{}
	req := node.ListRequest{DB: node.AllDatabases, Limit: scope.pageKeys, Values: true}
	snapshot, err := p.layer.Snapshot(ctx, &req, c.opts.Partitions)
	if err != nil {
		return nil, err
	}
	defer snapshot.Close(ctx)
	visit := func(e *node.Listed) (err error) {
		add := func(part []byte, _ bool) error {
			list, err := collection.Open(collection.List, part)
			found[string(e.Key)] += list.Len()
			return err
		}
		switch {
		case !scope.counts(e.Key):
			return nil
		case collection.TreeOf(&e.Entry) != 0:
			return snapshot.Parts(ctx, &e.Entry, add)
		case collection.TypeOf(e.ContentType) == collection.List:
			return add(e.Value, false)
		}
		found[string(e.Key)], err = strconv.Atoi(string(e.Value))
		return err
	}
	for page := (node.Page{}); !page.Complete && err == nil; scope.between() {
		if page, err = p.Node.List(ctx, req); err == nil {
			req.Cursor, err = page.Cursor, snapshot.Visit(ctx, &page, visit)
		}
	}
	return found, err
}

// Money and list elements move within and across homes.
func TestExportIsOneCutOfAllJournals(t *testing.T) {
	t.Parallel()
	for name, kill := range map[string]bool{"no fault": false, "an executor is killed": true} {
		txnRounds(t, name, Options{Nodes: five, Partitions: 64, retain: brief}, func(t *testing.T, c *txnCluster) {
			const length = 12
			tags := append(c.tags(3), "")
			c.someExecutor()
			c.expect("2", "n1", "DEL", "first", "second")
			for _, tag := range tags {
				c.accept("n1", pushes(tag+"list0", 0, length)...)
				c.accept("n1", pushes(tag+"list1", 0, length)...)
			}
			victim := c.executorOf(c.home(tags[0]))
			load := c.newClients(c.others(victim), 20*time.Millisecond)
			defer load.stop()
			for id := range 4 {
				dice := load.dice(id)
				load.start(dice, func(context.Context) { c.transfer(load.node(dice, ""), dice, tags[id], tags) })
			}
			for round := range 3 {
				c.Pass(700 * time.Millisecond)
				keys := 0
				found, err := c.export(c.others(victim)[round], func() {
					keys++
					if kill && round == 1 && keys == 2 {
						c.Kill(victim)
					}
					c.Pass(40 * time.Millisecond)
				})
				total := 0
				for _, n := range found {
					total += n
				}
				if err != nil || total != 2*length*len(tags) {
					t.Errorf("export %d has a total of %d, want %d: %v, %v", round, total, 2*length*len(tags), found, err)
				}
			}
			load.stop()
			c.Pass(3 * time.Second)
			c.expectRunsAtHome(tags[1])
		})
	}
}

// expectRunsAtHome checks that a tag's home journal claims the keys of a transaction. A brief claim can be
// released before it is read, so the transaction is repeated until a claim is seen.
func (c *txnCluster) expectRunsAtHome(tag string) {
	c.t.Helper()
	for attempt := range 20 {
		key := fmt.Sprint(tag, "x", attempt)
		c.accept(c.Live()[0], incrAll(key, key+"y")...)
		if holder, claimed := c.holder(key); claimed {
			if holder != c.home(tag) {
				c.t.Fatalf("%s is claimed by journal %d, want %d", key, holder, c.home(tag))
			}
			return
		}
	}
	c.t.Fatalf("no key with the tag %s was claimed", tag)
}

// transfer moves money or an element from a key with a tag, mostly to another with that tag.
func (c *txnCluster) transfer(through string, dice *rand.Rand, from string, tags []string) {
	to, n := from, dice.IntN(2)
	if dice.IntN(8) == 0 {
		to = tags[dice.IntN(len(tags))]
	}
	conn := c.dial(through)
	defer conn.close()
	if dice.IntN(2) == 0 {
		conn.pipeline([]string{"LMOVE", fmt.Sprint(from, "list", n), fmt.Sprint(to, "list", 1-n), "LEFT", "RIGHT"})
	} else {
		amount := 1 + dice.IntN(1000)
		conn.multi([]string{"DECRBY", fmt.Sprint(from, "account", n), strconv.Itoa(amount)}, []string{"INCRBY", fmt.Sprint(to, "account", 1-n), strconv.Itoa(amount)})
	}
}

func TestJournalThatStartsDuringAnExportIsPaused(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tag := c.tags(1)[0]
		var keys []string
		for i := range 8 {
			keys = append(keys, fmt.Sprint(tag, i))
			c.expect("OK", "n1", "SET", keys[i], "5")
		}
		found, err := c.export("n2", func() {
			c.accept("n3", incrAll(keys...)...)
			c.Pass(time.Second)
		})
		for _, key := range keys {
			if err != nil || found[key] != 5 {
				t.Fatalf("exported %v, %v", found, err)
			}
		}
	})
}

// Transactions on a tag go back to their home while the exporting node is stopped.
func TestExportFailsIfItsPauseHasExpired(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{Grace: time.Hour, OutageGrace: time.Hour}, func(t *testing.T, c *txnCluster) {
		tag := c.tags(1)[0]
		_, others := c.someExecutor()
		c.accept("n1", incrAll(tag+"a", tag+"b")...)
		var once sync.Once
		_, err := c.export(others[0], func() {
			once.Do(func() {
				c.Network().Partition(Break, others[:1], c.others(others[0]))
				c.Pass(62 * time.Second)
				c.expect("[2 2]", others[1], incrAll(tag+"a", tag+"b")...)
				c.Heal()
				c.AwaitSettled()
			})
		})
		if !errors.Is(err, txn.ErrSnapshotLost) {
			t.Errorf("got %v, want a lost snapshot", err)
		}
	})
}

// As TestTransactionsCarryNothingAcrossASmallFlush, at the other journals.
func TestNoJournalCarriesAnythingAcrossASmallFlush(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		tags := c.tags(2)
		c.Network().TransitAll(Transit{Delay: time.Millisecond})
		for round := range 6 {
			var stop atomic.Bool
			var moving sync.WaitGroup
			for m, tag := range tags {
				key := func(n int) string { return fmt.Sprint(tag, round, "/", n) }
				c.expect("1", "n2", "RPUSH", key(0), "job")
				moving.Go(func() {
					for n := 0; !stop.Load(); n++ {
						c.do(three[m], "RENAME", key(n), key(n+1))
						time.Sleep(time.Millisecond)
					}
				})
			}
			c.Pass(time.Duration(60+3*round) * time.Millisecond)
			c.expect("OK", three[round%3], "FLUSHDB")
			stop.Store(true)
			moving.Wait()
			c.expect("[]", "n2", "KEYS", "*")
			c.Pass(time.Second)
		}
	})
}

func TestExportLeavesTreesAtTheirHomes(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		tags := c.tags(2)
		for _, list := range tags {
			c.accept("n1", pushes(list, 0, 600)...)
			c.accept("n1", pushes(list, 600, 610)...) // these pages are only in the journal
		}
		found, err := c.export("n2", func() {})
		if err != nil || found[tags[0]] != 610 || found[tags[1]] != 610 || c.handoffs() != 0 {
			t.Errorf("exported %v with %d handoffs: %v", found, c.handoffs(), err)
		}
	})
}
