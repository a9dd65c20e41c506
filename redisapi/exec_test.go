package redisapi

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/httpapi"
)

func TestExecIsAtomicAcrossKeys(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	dialRaw(t, "tcp", addr).do(t, "MSET", "a", "0", "b", "0")
	var clients sync.WaitGroup
	for range 4 {
		c := dialRaw(t, "tcp", addr)
		clients.Go(func() {
			for range 100 {
				got := strings.Fields(c.each(t, "MULTI;INCR a;DECR b;EXEC"))
				if a, b := got[len(got)-2], got[len(got)-1]; b != ":-"+a[1:] {
					t.Errorf("the counters are %s and %s, want the second to be the negative of the first", a, b)
				}
			}
		})
	}
	clients.Wait()
	dialRaw(t, "tcp", addr).wantReply(t, "$3 400 $4 -400 ", "MGET", "a", "b")
}

func TestQueuedScriptRunsInTheDatabaseSelectedBeforeIt(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	c.each(t, "MULTI;SELECT 1;EVAL redis.call('SET',KEYS[1],'v') 1 k;EXEC")
	if got, want := c.each(t, "EXISTS k;SELECT 0;EXISTS k"), ":1 +OK :0"; got != want {
		t.Errorf("EXISTS in the databases 1 and 0: got %q, want %q", got, want)
	}
}

// Each line runs on ThunderDB and on Redis, and must get the same replies.
func TestExecMatchesRedis(t *testing.T) {
	t.Parallel()
	theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for line := range strings.Lines(`MULTI;SET a 1;LPUSH a x;PING;PUBLISH c m;INCR b;EXEC
MULTI;SET a 2;SELECT 3;SET a 3;GET a;EXEC;GET a;SELECT 0;GET a
MULTI;SET a 4;SET b 4;FLUSHDB;SET c 5;MGET a c;EXEC
WATCH a c;MULTI;SET d 1;EXEC
WATCH a c;SET a 1;DEL a;MULTI;SET d 2;EXEC;GET d
WATCH c d;RENAME d e;MULTI;FLUSHDB;EXEC;GET c
WATCH e;MULTI;GET e;SET f 1;EXEC;WATCH e f;EXISTS e f;MULTI;INCR e;INCR f;EXEC
MULTI;BLPOP none 0;BLMOVE none other LEFT LEFT 0;XREAD BLOCK 0 STREAMS none $;EXEC
RPUSH l 3 1 2;MSET w1 c w2 b w3 a;SORT l BY w* ALPHA GET w* STORE sorted;LRANGE sorted 0 -1
MOVE l 2;COPY sorted copy DB 2;SELECT 2;LMOVE l copy LEFT RIGHT;LRANGE copy 0 -1;MSETNX l 1 m 2`) {
		line = strings.TrimSpace(line)
		if got, want := ours.each(t, line), theirs.each(t, line); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

func TestExecChecksEveryKey(t *testing.T) {
	t.Parallel()
	const scoped, writer = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "s sha256:%x read write prefix=app/\nw sha256:%x write",
		sha256.Sum256([]byte(scoped)), sha256.Sum256([]byte(writer)))); err != nil {
		t.Fatal(err)
	}
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Accepts: func(string) bool { return false }, Clients: &clients}))
	c.do(t, "AUTH", writer)
	if got, want := c.each(t, "MULTI;SET secret 1;SET app/a 1;GET secret;SET secret 2 GET;INCR secret;EXEC"), "+OK +OK -NOPERM"; !strings.Contains(got, want) || strings.Count(got, "-NOPERM") != 3 {
		t.Errorf("EXEC without the read permission: got %q, want %q and 3 NOPERM errors in all", got, want)
	}
	c.do(t, "AUTH", scoped)
	c.do(t, "RPUSH", "app/l", "ret")
	if got, want := c.pipeline(t, "RENAME app/l app/m;GET secret;RENAME app/m secret;RENAME app/m app/l"), "+OK -NOPERM -NOPERM +OK"; got != want {
		t.Errorf("in a sequence: got %q, want %q", got, want)
	}
	c.wantReply(t, "-NOPERM", "SORT", "app/l", "ALPHA", "GET", "sec*")
	c.wantReply(t, "-NOPERM", "SORT", "app/l", "ALPHA", "STORE", "secret")
	c.wantReply(t, "-NOPERM", "LMOVE", "app/l", "secret", "LEFT", "LEFT")
	c.wantReply(t, "-NOPERM", "BLPOP", "app/none", "other", "1")
	c.wantReply(t, "NOPERM", "EVAL", "redis.call('get', KEYS[1]) return redis.call('get', 'secret')", "2", "app/a", "app/b")
	c.wantReply(t, "read-only", "EVAL_RO", "return redis.call('sort', KEYS[1], 'alpha', 'store', KEYS[2])", "2", "app/l", "app/b")
}

func TestOversizedTransactionChangesNothing(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	c.wantReply(t, "not enough memory", "EVAL", "redis.call('set', KEYS[1], 1) string.rep('x', 1e9)", "2", "k1", "k2")
	c.wantReply(t, ":0 ", "EXISTS", "k1", "k2")
}

func TestPipelineKeepsItsOrderWhileAListOutgrowsItsValue(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFakeWithPages(t, 64), Config{}))
	var commands, want []string
	for i := range 300 {
		commands, want = append(commands, "RPUSH l "+strconv.Itoa(i), "LLEN l"), append(want, fmt.Sprintf(":%d :%[1]d", i+1))
	}
	if got := c.pipeline(t, strings.Join(commands, ";")); got != strings.Join(want, " ") {
		t.Errorf("pipeline: got %q, want the replies %q", got, want)
	}
	c.wantReply(t, "*2 $3 298 $3 299 ", "LRANGE", "l", "-2", "-1")
	c.wantReply(t, ":300 ", "EVAL", "return redis.call('llen', KEYS[1])", "1", "l")
	c.wantReply(t, ":300 ", "EVAL_RO", "return redis.call('llen', KEYS[1])", "1", "l")
	c.wantReply(t, "+list ", "TYPE", "l")
	c.wantReply(t, "-WRONGTYPE", "GET", "l")
}

// each runs commands that semicolons separate, and returns their whole replies with spaces for line breaks.
func (r *raw) each(t *testing.T, commands string) string {
	t.Helper()
	var replies []string
	for line := range strings.SplitSeq(commands, ";") {
		replies = append(replies, strings.Fields(r.do(t, strings.Fields(line)...))...)
	}
	return strings.Join(replies, " ")
}

// Rewriting the whole list for each element would copy 40 GB, which exceeds the limits of time and work.
func TestOneTransactionBuildsALargeCollection(t *testing.T) {
	t.Parallel()
	const elements = 9000
	c, element := dial(t, start(t, newFake(t), Config{}), 2), strings.Repeat("x", 1000)
	tx := c.TxPipeline()
	for range elements {
		tx.RPush(t.Context(), "by MULTI", element)
	}
	if _, err := tx.Exec(t.Context()); err != nil {
		t.Errorf("EXEC: %v", err)
	}
	if err := c.Eval(t.Context(), "for i = 1, ARGV[1] do redis.call('RPUSH', KEYS[1], ARGV[2]) end return 1", []string{"by script"}, elements, element).Err(); err != nil {
		t.Errorf("EVAL: %v", err)
	}
	for _, key := range []string{"by MULTI", "by script"} {
		if n, err := c.LLen(t.Context(), key).Result(); n != elements {
			t.Errorf("the list built %s has %d elements, %v", key, n, err)
		}
	}
}
