package nodetest

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// growCollection returns commands that add padded elements to a collection of one of the five types.
func growCollection(kind int, key string, from, to int) (commands [][]string) {
	args := []string{[]string{"RPUSH", "SADD", "HSET", "ZADD", "XADD"}[kind%5], key}
	for i := from; i < to; i++ {
		switch n := strconv.Itoa(i); args[0] {
		case "XADD":
			commands = append(commands, []string{"XADD", key, "*", n, pad(n)})
		case "HSET", "ZADD":
			args = append(args, n, pad(n))
		default:
			args = append(args, pad(n))
		}
	}
	if commands == nil {
		return [][]string{args}
	}
	return commands
}

func (c *txnCluster) accept(name string, args ...string) {
	c.t.Helper()
	if reply := c.do(name, args...); failed(reply) {
		c.t.Fatalf("%s %s: %s", args[0], args[min(1, len(args)-1)], reply)
	}
}

func TestCacheEvictsLargeCollections(t *testing.T) {
	t.Parallel()
	for policy, nodes := range map[string][]string{"allkeys-lru": {"n1"}, "allkeys-lfu": three, "volatile-lru": three, "volatile-ttl": {"n1"}} {
		opts := Options{Nodes: nodes, MaxMemory: storeBytes, Eviction: map[string]string{"": policy}, Partitions: 3}
		txnRounds(t, policy, opts, func(t *testing.T, c *txnCluster) {
			const collections, steps, step = 25, 4, 40 // twice the capacity, without a pause
			c.Pass(2 * time.Second)
			c.accept("n1", pushes("kept", 0, 100)...) // has no TTL, and is read often
			for i := range collections {
				key, through := fmt.Sprint("c", i), nodes[i%len(nodes)]
				for n := range steps {
					conn := c.dial(through)
					if replies := conn.pipeline(growCollection(i, key, n*step, (n+1)*step)...); slices.ContainsFunc(replies, failed) {
						t.Fatalf("growing %s: %s", key, replies)
					}
					conn.close()
					c.accept(through, "EXPIRE", key, strconv.Itoa(1000+i))
					c.expect("100", through, "LLEN", "kept")
				}
			}
			c.expect("0", "n1", "EXISTS", "c0", "c1")
			c.expect(strconv.Itoa(steps*step), "n1", "XLEN", fmt.Sprint("c", collections-1))
			c.expect(numbers(0, 100), "n1", "LRANGE", "kept", "0", "-1")
			if _, evicted := c.Node(c.executor()).Eviction(); evicted < collections/2 {
				t.Errorf("%d evictions were counted", evicted)
			}

			c.expect("OK", "n1", "FLUSHALL")
			value := strings.Repeat("v", 1000)
			for i := range storeBytes / 2 / len(value) {
				c.accept(nodes[i%len(nodes)], "SET", fmt.Sprint("plain", i), value)
			}
			c.awaitNoPages()
		})
	}
}

func TestVolatileCacheRefusesWritesOnlyWithoutVictims(t *testing.T) {
	t.Parallel()
	opts := Options{MaxMemory: storeBytes, Eviction: map[string]string{"": "volatile-lru"}, Partitions: 3}
	txnRounds(t, "", opts, func(t *testing.T, c *txnCluster) {
		const step = 50
		c.Pass(2 * time.Second)
		for n := range 16 {
			c.accept("n1", pushes("expiring", n*step, (n+1)*step)...)
		}
		c.expect("1", "n1", "EXPIRE", "expiring", "1000")
		c.accept("n1", pushes("lasting", 0, 100)...)
		c.Pass(2 * time.Second)
		value, stored := strings.Repeat("v", 2000), 0
		for ; stored < storeBytes && !hasCode(c.do("n2", "SET", fmt.Sprint("plain", stored), value), "OOM"); stored += len(value) {
		}
		if stored < storeBytes*2/3 || stored >= storeBytes {
			t.Errorf("a store of %d bytes accepted %d bytes before the first refusal", storeBytes, stored)
		}
		c.expect("0", "n3", "EXISTS", "expiring")
		c.expect(numbers(0, 100), "n3", "LRANGE", "lasting", "0", "-1")
	})
}

// Plain writes can take the space that committed pages were counted on, and those pages then use up the reserve.
func TestOverfullStoreFreesADeletedCollection(t *testing.T) {
	t.Parallel()
	for _, remove := range [][]string{{"DEL", "list"}, {"PEXPIRE", "list", "1"}, {"FLUSHALL"}} {
		txnRounds(t, remove[0], Options{Nodes: []string{"n1"}, MaxMemory: 2 * storeBytes, Partitions: 3}, func(t *testing.T, c *txnCluster) {
			const step = 100
			for n := range 24 {
				c.accept("n1", pushes("list", n*step, (n+1)*step)...)
			}
			c.Pass(2 * time.Second)
			for n, refusals := 0, 0; refusals < 100; n++ {
				e := kv.Entry{Key: fmt.Append(nil, "filler", n), Value: make([]byte, 100), Version: kv.Version{Time: kv.Reading(time.Now().UnixMilli()), Node: 1}}
				if c.Store("n1").Apply(sizing.AllowHeadroom(t.Context()), []kv.Entry{e}, make([]kv.Applied, 1)) != nil {
					refusals++
				}
			}
			c.Pass(2 * time.Second)
			c.accept("n1", remove...)
			c.awaitAccepted(pushes("after", 0, step)...)
			c.accept("n1", "DEL", "after")
			c.awaitNoPages()
		})
	}
}
