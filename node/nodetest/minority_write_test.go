package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// isolateFirstNode cuts n1 off until gossip has noticed, and n1 trusts its own copy again.
func isolateFirstNode(c *Cluster) {
	c.Partition([]string{"n1"}, five[1:len(c.Members())])
	c.Pass(15 * time.Second)
}

func TestWritesDuringAKnownOutageChangeNothing(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{three, five} {
		t.Run(fmt.Sprint(len(nodes), " nodes"), func(t *testing.T) {
			t.Parallel()
			scenario(t, Options{Nodes: nodes, Replicas: 3}, func(t *testing.T, c *Cluster) {
				putKeys(t, c, "k", "old", "all")
				isolateFirstNode(c)
				for i := range 20 {
					wantCleanFailures(t, c, fmt.Sprint("k", i))
				}
				c.Heal()
				c.Pass(10 * time.Second)
				for i := range 20 {
					if got, err := c.Get("n2", fmt.Sprint("k", i), "all"); got != "old" {
						t.Errorf("after the outage, k%d is %q, %v; want its old value", i, got, err)
					}
				}
				putKeys(t, c, "k", "after", "")
			})
		})
	}
}

// wantCleanFailures tries each kind of plain write through n1.
func wantCleanFailures(t *testing.T, c *Cluster, key string) {
	t.Helper()
	entry := kv.Entry{Key: []byte(key), Value: []byte("new")}
	set := opkind.NewBlind(kv.Put, entry)
	create := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("other")}, If: &kv.Condition{NoneMatchAny: true}}
	for name, ops := range map[string][]kv.Op{
		"a SET":                            {set},
		"two SETs":                         {set, set},
		"a SET beside a conditional write": {set, create},
		"a PUT":                            {{Verb: kv.Put, Entry: entry}},
		"a PUT to all replicas":            {{Verb: kv.Put, Entry: entry, Need: kv.All}},
		"a DELETE":                         {{Verb: kv.Delete, Entry: kv.Entry{Key: entry.Key}}},
	} {
		for _, reply := range c.DoAll(t.Context(), "n1", ops) {
			if !errors.Is(reply.Err, peer.ErrNotSent) {
				t.Errorf("%s of %s returned %v; want a definite failure", name, key, reply.Err)
			}
		}
	}
	if err := loadAs(c, "n1", node.Record{}, key); !errors.Is(err, peer.ErrNotSent) {
		t.Errorf("an import of %s returned %v; want a definite failure", key, err)
	}
}

func TestWriteToOneReplicaSucceedsDuringAKnownOutage(t *testing.T) {
	t.Parallel()
	scenario(t, Options{}, func(t *testing.T, c *Cluster) {
		isolateFirstNode(c)
		for i := range 20 {
			set := opkind.NewBlind(kv.Put, kv.Entry{Key: fmt.Append(nil, "k", i), Value: []byte("v")})
			set.Need = 1
			must(t, c.Do(t.Context(), "n1", &set).Err)
		}
		c.Heal()
	})
}

const undeclared = "a script with undeclared keys"

// transactionsOn returns the ways to send a Redis transaction on two keys, by name.
func transactionsOn(a, b string) map[string]func(*redisConn) string {
	writes := [][]string{{"SET", a, "new"}, {"SET", b, "new"}}
	command := func(args ...string) func(*redisConn) string {
		return func(conn *redisConn) string { return conn.pipeline(args)[0] }
	}
	return map[string]func(*redisConn) string{
		"MULTI":    func(conn *redisConn) string { return conn.multi(writes...) },
		"EVAL":     command("EVAL", "return redis.call('MSET', KEYS[1], 'new', KEYS[2], 'new')", "2", a, b),
		undeclared: func(conn *redisConn) string { return conn.script(writes...) },
		"MSET":     command("MSET", a, "new", b, "new"),
		"MGET":     command("MGET", a, b),
		"DEL":      command("DEL", a, b),
		"RENAME":   command("RENAME", a, b),
		"BLPOP":    command("BLPOP", a+"list", b+"list", "0"),
	}
}

// expectPromptFailures checks that transactions on two keys fail at once, and say that they have changed nothing.
func (c *txnCluster) expectPromptFailures(through, a, b string, except ...string) {
	c.t.Helper()
	const prompt = 100 * time.Millisecond
	ways := transactionsOn(a, b)
	for _, name := range namesExcept(slices.Sorted(maps.Keys(ways)), except) {
		conn := c.dial(through)
		began := time.Now()
		reply := ways[name](conn)
		conn.close()
		if took := time.Since(began); !notExecuted(reply) || took > prompt {
			c.t.Errorf("%s on %s returned %q after %v; want a definite failure at once", name, a, reply, took)
		}
	}
	began := time.Now()
	err := c.runCondTxn(through, fmt.Sprintf(`{"then":[{"op":"delete","key":%q},{"op":"delete","key":%q}]}`, a, b))
	if took := time.Since(began); !errors.Is(err, peer.ErrNotSent) || took > prompt {
		c.t.Errorf("a conditional transaction on %s returned %v after %v; want a definite failure at once", a, err, took)
	}
}

func TestTransactionsDuringAKnownOutageFailAtOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range [][]string{three, five} {
		txnRounds(t, fmt.Sprint(len(nodes), " nodes "), Options{Nodes: nodes, Replicas: 3}, func(_ *testing.T, c *txnCluster) {
			tags := append(c.tags(2), "")
			for _, tag := range tags {
				c.expect("OK", "n1", "MSET", tag+"a", "old", tag+"b", "old")
			}
			c.Partition(nodes[:1], nodes[1:])
			c.Pass(15 * time.Second)
			for _, tag := range tags {
				c.expectPromptFailures("n1", tag+"a", tag+"b")
			}
			c.Heal()
			c.Pass(10 * time.Second)
			for _, tag := range tags {
				c.expect("[old old]", "n1", "MGET", tag+"a", tag+"b")
				c.expect("OK", "n1", "MSET", tag+"a", "after", tag+"b", "after")
			}
		})
	}
}

func TestTransactionsFailAtOnceWhileOnlyTheirJournalIsKnownToBeDown(t *testing.T) {
	t.Parallel()
	opts := Options{Replicas: 3, Nodes: append(slices.Clone(five), "n6")}
	txnRounds(t, "", opts, func(_ *testing.T, c *txnCluster) {
		victims := c.majorityOf(format.HeadKey(0))
		keys := c.survivingKeys("k", 2, victims)
		for _, victim := range victims {
			c.Kill(victim)
		}
		c.Pass(gossipNotices)
		for _, through := range c.Live() {
			c.expectPromptFailures(through, keys[0], keys[1], "MSET", "MGET", "DEL", undeclared) // These have detours.
		}
	})
}

func TestTransactionInProgressOutlastsAShortLossOfTheMajority(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		through := others[0]
		c.Partition([]string{through}, c.others(through))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var client sync.WaitGroup
		client.Go(func() {
			if err := c.runCondTxnIn(ctx, through, `{"then":[{"op":"delete","key":"first"},{"op":"delete","key":"second"}]}`); err != nil {
				t.Error(err)
			}
		})
		c.Pass(gossipNotices)
		c.expectPromptFailures(through, "a", "b")
		c.Heal()
		client.Wait()
		c.expect("0", through, "EXISTS", "first", "second")
	})
}
