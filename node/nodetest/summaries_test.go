package nodetest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
)

// coldPrefix starts the keys that a test writes once, and that no background task needs.
const coldPrefix = "cold"

// coldMeter counts the cold keys that a node scans.
type coldMeter struct {
	*store
	scanned *atomic.Int64
}

func (m coldMeter) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	return m.ScanRange(ctx, partition, from, nil, visit)
}

func (m coldMeter) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	return m.store.ScanRange(ctx, partition, from, end, func(e *kv.Entry) bool {
		if bytes.HasPrefix(e.Key, []byte(coldPrefix)) {
			m.scanned.Add(1)
		}
		return visit(e)
	})
}

// coldScenario runs three nodes with summaries, and fails if they scan a cold key. The stores of the nodes in
// without have none, and may be scanned.
func coldScenario(t *testing.T, opts Options, without []string, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	opts.summaries = true
	opts.Partitions = 16
	Bubble(t, func(t *testing.T) {
		var scanned atomic.Int64
		c := newCheckedCluster(t, opts)
		c.wrapStore = func(s *store) kv.Store {
			if slices.Contains(without, s.name) {
				s.summaries = nil
				return s
			}
			return coldMeter{s, &scanned}
		}
		for _, name := range three {
			c.Start(name)
		}
		c.AwaitSettled()
		c.Pass(5 * time.Second)
		must(t, c.Node("n1").Flush(t.Context(), 0)) // The summaries are in use again after its purge.
		for i := range 100 {
			c.expect("OK", "n1", "SET", fmt.Sprint(coldPrefix, i), "v", "EX", "100000")
		}
		c.Pass(5 * time.Second)
		scanned.Store(0)
		run(t, c)
		if scanned.Load() > 0 {
			t.Errorf("the nodes have scanned %d cold keys", scanned.Load())
		}
	})
}

func TestRestartAndIdleRoundsScanNothing(t *testing.T) {
	t.Parallel()
	coldScenario(t, Options{RepairEvery: time.Second}, nil, func(_ *testing.T, c *txnCluster) {
		c.Kill("n2")
		c.Restart("n2")
		c.Pass(20 * time.Second)
		c.expect("100", "n2", "DBSIZE")
	})
}

func TestFieldsExpireAfterARestartWithoutAScan(t *testing.T) {
	t.Parallel()
	coldScenario(t, Options{}, nil, func(t *testing.T, c *txnCluster) {
		c.expect("2", "n1", "HSET", "hash", "brief", "v", "lasting", "v")
		c.expect(array("1"), "n1", "HEXPIRE", "hash", "20", "FIELDS", "1", "brief")
		for _, name := range three {
			c.Pass(3 * time.Second)
			c.Kill(name)
			c.Restart(name)
		}
		c.Pass(15 * time.Second)
		if e, err := c.Store("n1").Get(t.Context(), []byte("hash"), nil); err != nil || bytes.Contains(e.Value, []byte("brief")) {
			t.Errorf("the stored hash is %q, %v", e.Value, err)
		}
	})
}

func TestStrayClaimsAreReleased(t *testing.T) {
	t.Parallel()
	for name, without := range map[string][]string{"through the indexes": nil, "through a listing": three} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			coldScenario(t, Options{}, without, func(t *testing.T, c *txnCluster) {
				old, others := c.someExecutor()
				stray := make([]kv.Entry, 600) // They take several answers.
				for i := range stray {
					left := claim.Claim{ID: claim.ID{Epoch: 1, Number: uint64(1000 + i)}}
					left.Entry = kv.Entry{Key: fmt.Append(nil, "stray", i), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}}
					stray[i] = left.Stored()
					stray[i].Version = left.Entry.Version
				}
				for _, name := range three {
					must(t, c.Store(name).Apply(t.Context(), stray, nil))
				}
				c.Kill(old)
				c.Pass(5 * time.Second)
				c.moveOne(others[0])
				c.Pass(15 * time.Second)
				for _, e := range c.entries(others[0]) {
					if claim.Is(&e) {
						t.Fatalf("%q is still claimed", e.Key)
					}
				}
			})
		})
	}
}

func TestReplicasWithSummariesAreRepaired(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(*testing.T, *Cluster){
		"altered": func(_ *testing.T, c *Cluster) { c.Alter("n2") },
		"lost":    func(_ *testing.T, c *Cluster) { c.Lose("n2") },
		"expired early": func(t *testing.T, c *Cluster) {
			_, err := c.Store("n2").Expire(t.Context(), time.Now().Add(time.Hour).UnixMilli(), 1<<20)
			must(t, err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{RepairEvery: time.Second, summaries: true}, func(t *testing.T, c *Cluster) {
				putBrief(t, c, 30*time.Minute)
				c.Converge()
				fault(t, c)
				if c.CheckSame() == nil {
					t.Fatal("the fault has changed nothing")
				}
				c.Converge()
				wantBrief(t, c, true)
			})
		})
	}
}
