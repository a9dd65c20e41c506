package nodetest

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

const storeBytes = 1 << 20

// fullStores has few partitions, so that a full store's reserve covers a slab for each shard.
var fullStores = Options{MaxMemory: storeBytes, Partitions: 3}

// pushes returns the command that appends the elements from one number up to another.
func pushes(key string, from, to int) []string {
	args := []string{"RPUSH", key}
	for i := from; i < to; i++ {
		args = append(args, pad(strconv.Itoa(i)))
	}
	return args
}

// numbers returns the reply that lists those elements.
func numbers(from, to int) string {
	var all []string
	for i := from; i < to; i++ {
		all = append(all, strconv.Itoa(i))
	}
	return array(all...)
}

// untilFull repeats a command until it is still refused after a pause, and returns how often it succeeded.
func (c *txnCluster) untilFull(command func(n int) []string) (n int) {
	c.t.Helper()
	for refusals := 0; refusals < 2; {
		switch reply := c.do(three[n%3], command(n)...); {
		case hasCode(reply, "OOM"):
			refusals++
			c.Pass(2 * time.Second)
		case failed(reply), n > storeBytes/elementBytes:
			c.t.Fatalf("%s number %d: %s", command(n)[0], n, reply)
		default:
			n, refusals = n+1, 0
		}
	}
	return n
}

// fillEveryStore adds small lists until no store has space for one. Stores with equal entries can differ in their free
// memory, so a write may first reach a single replica, and then fails with another error than OOM.
func (c *txnCluster) fillEveryStore() {
	c.t.Helper()
	for n, refusals := 0, 0; refusals < 2; n++ {
		reply := c.do(three[n%3], pushes(fmt.Sprint("filler", n), 0, 1)...)
		hasOtherCause := failed(reply) && !strings.Contains(reply, kv.ErrFull.Error())
		switch {
		case hasCode(reply, "OOM"):
			refusals++
			c.Pass(2 * time.Second)
		case hasOtherCause, n > storeBytes/elementBytes:
			c.t.Fatalf("filler %d: %s", n, reply)
		default:
			refusals = 0
		}
	}
}

func (c *txnCluster) awaitAccepted(args ...string) {
	c.t.Helper()
	err := c.await(compareEvery, func() error {
		if reply := c.do("n1", args...); failed(reply) {
			return fmt.Errorf("got %s", reply)
		}
		return nil
	})
	if err != nil {
		c.t.Fatalf("waited for %s to be accepted: %v", args[0], err)
	}
}

func TestQueueDrainsInAFullStore(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", fullStores, func(t *testing.T, c *txnCluster) {
		const step = 20
		c.expect("3", "n1", pushes("inline", 0, 3)...)
		length := step * c.untilFull(func(n int) []string { return pushes("paged", n*step, (n+1)*step) })
		if length*elementBytes < storeBytes/2 {
			t.Errorf("a store of %d bytes was full with %d bytes of elements", storeBytes, length*elementBytes)
		}
		c.fillEveryStore()
		large := strings.Repeat("x", 16<<10)
		for _, args := range [][]string{pushes("paged", 0, 2*step), {"MSETNX", "a", large, "b", large}} {
			if reply := c.do("n2", args...); !hasCode(reply, "OOM") {
				t.Errorf("%s %s on a full store: %s", args[0], args[1], reply)
			}
		}
		executor := c.executor()
		c.Kill(executor) // a takeover needs no space either
		through := c.Live()[0]
		c.expect("0", through, "LPOP", "inline")
		c.expect("[inline 1]", through, "BLPOP", "inline", "0")
		c.expect("2", through, "LMOVE", "inline", "taken", "LEFT", "RIGHT")
		c.expect("[paged 0]", through, "BLPOP", "paged", "0")
		c.expect("1", through, "BLMOVE", "paged", "taken", "LEFT", "RIGHT", "0")
		c.truncateStall.Store(int64(200 * time.Millisecond)) // Old segments still take space when new ones are written.
		for at := 2; at < length; at += step {
			c.expect(numbers(at, min(at+step, length)), through, "LPOP", "paged", strconv.Itoa(step))
		}
		c.expect("0", through, "EXISTS", "inline", "paged", "a")
		c.awaitNoPages()
		c.Restart(executor)
		c.AwaitSettled()
		c.awaitAccepted("SET", "after", pad("x"))
		c.awaitAccepted(pushes("paged", 0, 10*step)...)
	})
}

func TestLargeCollectionReturnsItsSpace(t *testing.T) {
	t.Parallel()
	for _, remove := range [][]string{
		{"DEL", "list"}, {"SET", "list", "x"}, {"PEXPIRE", "list", "700"}, {"FLUSHDB"}, {"RENAME", "small", "list"}, {"LTRIM", "list", "1", "0"},
	} {
		txnRounds(t, remove[0], fullStores, func(t *testing.T, c *txnCluster) {
			const step = 50
			c.expect("OK", "n1", "SET", "small", "x")
			fill := func(key string) int {
				return step * c.untilFull(func(n int) []string { return pushes(key, n*step, (n+1)*step) })
			}
			first := fill("list")
			if reply := c.do("n2", remove...); failed(reply) {
				t.Fatal(reply)
			}
			c.awaitNoPages()
			if second := fill("another"); second < first*3/4 {
				t.Errorf("the store had space for %d elements at first, and now for %d", first, second)
			}
		})
	}
}

func TestLargeCollectionIsEvictedWhole(t *testing.T) {
	t.Parallel()
	opts := Options{MaxMemory: storeBytes, Eviction: map[string]string{"": "allkeys-lru"}, Partitions: 3}
	txnRounds(t, "", opts, func(t *testing.T, c *txnCluster) {
		const lists, length = 4, 100
		for i := range lists {
			c.expect(strconv.Itoa(length), "n1", pushes(fmt.Sprint("list", i), 0, length)...)
		}
		wholeOrGone := func(i int) (whole bool) {
			reply := c.do(three[i%3], "LRANGE", fmt.Sprint("list", i), "0", "-1")
			if reply != "[]" && reply != numbers(0, length) {
				t.Fatalf("list %d is %s", i, reply)
			}
			return reply != "[]"
		}
		c.Pass(2 * time.Second)
		for i := range 4 * storeBytes / fillerBytes {
			must(t, putFiller(c.Cluster, three[i%3]))
			if i%10 == 0 {
				c.Pass(100 * time.Millisecond) // the sweeper's polls must not count as accesses
				wholeOrGone(0)
			}
		}
		executor := c.executor()
		c.Kill(executor) // its cache could hide a missing page
		c.Restart(executor)
		c.AwaitSettled()
		wholeOrGone(0)
		for i := 1; i < lists; i++ {
			if wholeOrGone(i) {
				t.Errorf("list %d was unused, but not evicted", i)
			}
		}
		c.do("n1", "DEL", "list0")
		c.awaitNoPages()
	})
}

func TestExecutorNoticesThatTheStoresHaveNoLimitAnyMore(t *testing.T) {
	withMemoryNodes(t, 3, Options{}, func(o *operator) {
		o.leaveSpace(0)
		if reply := o.c.do("n1", incrAll("a", "b")...); !hasCode(reply, "OOM") {
			o.t.Fatalf("a transaction on full stores returns %s", reply)
		}
		o.addSpace(three)
		o.pass(2 * time.Second)
		o.c.expect("[1 1]", "n1", incrAll("a", "b")...)
	})
}
