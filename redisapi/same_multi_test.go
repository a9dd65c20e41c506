package redisapi

import (
	"crypto/sha1" //nolint:gosec // Redis names scripts by it.
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func shaOf(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) } //nolint:gosec // See above.

// Each line runs on ThunderDB and on Redis, and must get the same replies. No listing has more than one key, because
// their order differs.
func TestListingsFlushesAndScriptsInMultiMatchRedis(t *testing.T) {
	t.Parallel()
	lines := strings.NewReplacer("ONE", shaOf("return(1)"), "TWO", shaOf("return(2)")).Replace(
		`MULTI;DBSIZE;KEYS *;RANDOMKEY;SCAN 0 COUNT 1000;SET a 1;DBSIZE;KEYS *;RANDOMKEY;SCAN 0 COUNT 1000;DEL a;DBSIZE;KEYS *;RANDOMKEY;EXEC
MULTI;SET a 1;SELECT 2;DBSIZE;LPUSH b 1;KEYS *;SCAN 0 COUNT 1000 TYPE list;SCAN 0 COUNT 1000 TYPE string;SELECT 0;KEYS *;EXEC
MULTI;SET a 1;SCAN x;SCAN 0 COUNT 0;SCAN 0 WHAT;FLUSHDB what;FLUSHALL SYNC ASYNC;GET a;EXEC
MSET a 1 b 2;MULTI;GET a;DBSIZE;FLUSHDB;GET a;DBSIZE;KEYS *;RANDOMKEY;SCAN 0;INCR b;DBSIZE;KEYS *;RANDOMKEY;SCAN 0;EXEC;MGET a b
SET a 1;MULTI;SET b 1;FLUSHDB ASYNC;SET c 1;FLUSHDB SYNC;SET d 1;EXEC;KEYS *
SET a 1;SELECT 1;SET b 1;MULTI;FLUSHDB;SET c 1;SELECT 0;KEYS *;EXEC;SELECT 1;KEYS *
SET a 1;SELECT 1;SET b 1;MULTI;COPY b c DB 5;FLUSHALL;SET d 1;SELECT 5;DBSIZE;EXEC;DBSIZE;SELECT 0;DBSIZE;SELECT 1;KEYS *
SET a 1;MULTI;MOVE a 1;FLUSHDB;SELECT 1;MOVE a 0;FLUSHDB;EXEC;DBSIZE;SELECT 0;GET a
SET a 1;MULTI;FLUSHDB;EVAL return{redis.call('get','a'),redis.call('dbsize'),redis.call('keys','*')} 0;EXEC
SET a 1;MULTI;DBSIZE;FLUSHDB;EXEC;SET a 1;MULTI;FLUSHDB;DBSIZE;EXEC;SET a 1;MULTI;FLUSHDB;PUBLISH c m;EXEC;DBSIZE
SET a 1;WATCH a;MULTI;FLUSHDB;EXEC;DBSIZE
SET a 1;WATCH a;SET a 2;MULTI;DBSIZE;FLUSHALL;SET b 1;EXEC;KEYS *
WATCH a;MULTI;KEYS *;EXEC;WATCH a;MULTI;EXEC;MULTI;EXEC
MULTI;SCRIPT EXISTS ONE;EVALSHA ONE 0;SCRIPT LOAD return(1);SCRIPT EXISTS ONE TWO;EVALSHA ONE 0;EXEC;EVALSHA ONE 0
SCRIPT LOAD return(1);MULTI;EVALSHA ONE 0;SCRIPT FLUSH;EVALSHA ONE 0;SCRIPT EXISTS ONE;EXEC;SCRIPT EXISTS ONE
MULTI;EVAL return(1) 0;EVALSHA ONE 0;SCRIPT FLUSH;EVAL return(2) 0;SCRIPT EXISTS ONE TWO;EXEC;SCRIPT EXISTS ONE TWO
MULTI;EVAL return(1) 0;SCRIPT FLUSH;EVAL return(1) 0;SCRIPT FLUSH what;EXEC;SCRIPT EXISTS ONE
WATCH a;SET a 1;MULTI;EVAL return(2) 0;SCRIPT LOAD return(1);EXEC;SCRIPT EXISTS ONE TWO
SCRIPT LOAD return(1);WATCH a;SET a 1;MULTI;SCRIPT FLUSH;EXEC;EVALSHA ONE 0`)
	for _, protocol := range []string{"2", "3"} {
		theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFake(t), Config{}))
		theirs.do(t, "HELLO", protocol)
		ours.do(t, "HELLO", protocol)
		for line := range strings.Lines(lines) {
			line = strings.TrimSpace(line) + ";SELECT 0;FLUSHALL;SCRIPT FLUSH"
			if got, want := ours.each(t, line), theirs.each(t, line); got != want {
				t.Errorf("RESP%s: %s:\ngot  %q\nwant %q", protocol, line, got, want)
			}
		}
	}
}

func TestRandomTransactionsOnWholeDatabasesMatchRedis(t *testing.T) {
	t.Parallel()
	theirs, ours := dialRaw(t, "tcp", redisServer(t)), dialRaw(t, "tcp", start(t, newFakeWithPages(t, 8), Config{}))
	draw := rand.New(rand.NewPCG(*drawSeed, 0))
	choices := strings.Split("SET %s 1;INCR %s;GET %s;DEL %s;RPUSH %s element;RENAME %s a;MOVE %s 1;KEYS %s*;SCAN 0 COUNT 1000 MATCH %s;"+
		"DBSIZE;DBSIZE;SELECT 0;SELECT 1;FLUSHDB;FLUSHALL", ";")
	drawCommands := func(most int) (commands []string) {
		for range draw.IntN(most + 1) {
			commands = append(commands, strings.ReplaceAll(choices[draw.IntN(len(choices))], "%s", string(rune('a'+draw.IntN(4)))))
		}
		return commands
	}
	for range draws(400) {
		line := strings.Join(slices.Concat(drawCommands(3), []string{"MULTI"}, drawCommands(10), []string{"EXEC"}), ";")
		if got, want := ours.each(t, line), theirs.each(t, line); got != want {
			t.Fatalf("seed %d: %s:\ngot  %q\nwant %q", *drawSeed, line, got, want)
		}
	}
}
