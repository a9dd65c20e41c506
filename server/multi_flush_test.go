package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/service/redis/command"
)

func TestLargeFlushAbortsATransactionUnlessItIsTheOnlyEffect(t *testing.T) {
	t.Parallel()
	addr := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}}).RedisAddr()
	pipe := dialPort(t, addr).Pipeline()
	for i := range command.MaxFlushKeys + 1 {
		pipe.Set(t.Context(), fmt.Sprint(i), "v", 0)
	}
	if _, err := pipe.Exec(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, commands := range []string{"MULTI;SET before 1;FLUSHDB;SET after 1;EXEC", "WATCH 0;MULTI;FLUSHALL;EXEC"} {
		expectPipeline(t, addr, commands, "* -EXECABORT * at most 20000 keys and 32 MiB; send FLUSHDB or FLUSHALL by itself, outside MULTI")
		expectPipeline(t, addr, "EXISTS before after;EXISTS 0 1;RENAME 0 x;RENAME x 0", ":0 :2 +OK +OK")
	}
	expectPipeline(t, addr, "MULTI;SELECT 0;FLUSHDB;EXEC;EXISTS 0 1", "* +OK +OK :0")
}

func TestFlushOfSeveralPagesSharesATransaction(t *testing.T) {
	t.Parallel()
	addr := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}}).RedisAddr()
	expectPipeline(t, addr, `EVAL "for i = 1, 2500 do redis.call('set', i, i) end" 0`, "$-1")
	expectPipeline(t, addr, "MULTI;FLUSHALL;SET 7 new;DBSIZE;EXEC;KEYS *;GET 7", "* +OK +OK :1 ?1 $1 7 $3 new")
}

// Other clients keep moving a value to keys that the flush has not listed, on several journals.
func TestFlushInATransactionDeletesAValueThatIsBeingMoved(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	const move = `local from = redis.call('get', KEYS[1])
		if from then redis.call('rename', from, ARGV[1]) redis.call('set', KEYS[1], ARGV[1]) end return 1`
	var finished atomic.Bool
	var movers sync.WaitGroup
	defer movers.Wait()
	defer finished.Store(true)
	for i, n := range nodes {
		c := dialPort(t, n.RedisAddr())
		tag := fmt.Sprintf("{%d}", i)
		movers.Go(func() {
			for !finished.Load() {
				if err := c.Eval(t.Context(), move, []string{tag + "place"}, fmt.Sprint(tag, rand.Uint64())).Err(); err != nil {
					t.Errorf("move: %v", err)
					return
				}
			}
		})
	}
	c := dialPort(t, nodes[0].RedisAddr())
	for range 10 {
		for _, writes := range [][]any{{"{0}place", "{0}v", "{0}v", 1, "{1}place", "{1}v", "{1}v", 1, "{2}place", "{2}v", "{2}v", 1}, {"only", 1}} {
			if _, err := c.TxPipelined(t.Context(), func(tx redis.Pipeliner) error {
				tx.FlushDB(t.Context())
				return tx.MSet(t.Context(), writes...).Err()
			}); err != nil {
				t.Fatal(err)
			}
		}
		expectSameKeys(t, "KEYS after the flush", c.Keys(t.Context(), "*").Val(), []string{"only"})
	}
}

func TestTransactionOnAClusterPortListsAndFlushesOnlyItsSlots(t *testing.T) {
	t.Parallel()
	nodes := runShards(t, Config{})
	byShard := fillShards(t, nodes[0])
	addr, key := nodes[0].RedisClusterAddr(), byShard[0][0]
	awaitReply(t, dialPort(t, addr), fmt.Sprint(len(byShard[0])), "dbsize") // The masters agree.
	expectPipeline(t, addr, "MULTI;DBSIZE;KEYS "+byShard[1][0]+";FLUSHALL;SET "+key+" new;KEYS *;EXEC",
		fmt.Sprintf("* :%d ?0 +OK +OK ?1 $4 %s", len(byShard[0]), key))
	if got, want := len(dialPort(t, nodes[0].RedisAddr()).Keys(t.Context(), "*").Val()), 301-len(byShard[0]); got != want {
		t.Errorf("%d keys are left, want %d", got, want)
	}
	awaitReply(t, dialPort(t, nodes[1].standbyAddr()), "1", "dbsize")
	expectPipeline(t, nodes[1].standbyAddr(), "MULTI;FLUSHALL;DBSIZE;EXEC", "* -READONLY * :1")
}

func TestFlushInATransactionIsLoggedWithItsOutcome(t *testing.T) {
	t.Parallel()
	n := runDeletionNode(t)
	const auth = "AUTH " + shopToken + ";"
	expectPipeline(t, n.RedisAddr(), auth+"MULTI;SELECT 2;FLUSHDB;SET a 1;EXEC", "*3 +OK +OK +OK")
	n.expectLog("flush finished", "token_name=shop db=2")
	expectPipeline(t, n.RedisClusterAddr(), auth+"MULTI;FLUSHALL;SET a 1;EXEC", "*2 +OK +OK")
	n.expectLog("flush started", `token_name=shop db=0 slots="0-16383"`)
	expectPipeline(t, n.RedisAddr(), auth+"WATCH a;SET a 2;MULTI;FLUSHALL;EXEC", "* +QUEUED ?-1")
	n.expectLog("flush aborted, and has deleted nothing", "token_name=shop db=all")
}

func TestFlushInATransactionEmptiesCachesAndHasNoEvents(t *testing.T) {
	t.Parallel()
	addr := run(t, Config{Listen: Listen{Redis: "127.0.0.1:0"}, NotifyKeyspaceEvents: "EA"}).RedisAddr()
	events := dialLines(t, addr, "PSUBSCRIBE __keyevent@0__:*")
	events(":1\r\n")
	cache := dialLines(t, addr, "HELLO 3;CLIENT TRACKING ON;GET other;ECHO tracked")
	cache("tracked\r\n")
	expectPipeline(t, addr, "SET a 1;MULTI;FLUSHDB;INCR b;EXEC", "*2 +OK :1")
	if got := events("incrby\r\n"); strings.Contains(got, ":del") {
		t.Errorf("got the events %q, want none for the flush", got)
	}
	cache("invalidate\r\n_\r\n")
}
