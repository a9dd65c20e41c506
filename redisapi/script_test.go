package redisapi

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/httpapi"
)

// slowLua exceeds the coordinator's budget, so what follows runs at the client's node.
const slowLua = "for i = 1, 60000 do end "

// wantReply sends a command and checks that the reply, with spaces for line breaks, contains want.
func (r *raw) wantReply(t *testing.T, want string, args ...string) {
	t.Helper()
	if got := strings.ReplaceAll(r.do(t, args...), "\r\n", " "); !strings.Contains(got, want) {
		t.Errorf("%q: got %q, want %q", args, got, want)
	}
}

// onBothRoutes runs a test with each prefix for its scripts.
func onBothRoutes(t *testing.T, test func(t *testing.T, prefix string)) {
	t.Parallel()
	t.Run("at the coordinator", func(t *testing.T) { test(t, "") })
	t.Run("at the client's node", func(t *testing.T) { test(t, slowLua) })
}

func TestScriptUsesAnyKeys(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, prefix string) {
		c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
		incr := prefix + "local n = redis.call('incr', 'b') "
		c.wantReply(t, ":1 ", "EVAL", incr+"return n", "0")
		c.wantReply(t, ":2 ", "EVAL", incr+"return n", "3", "a", "b", "c")
		c.wantReply(t, ":3 ", "EVAL", incr+"redis.call('rename', 'b', 'a') return n", "1", "b")
		c.wantReply(t, ":2 ", "EVAL", incr+"redis.call('del', 'a') redis.call('select', 1) redis.call('del', 'b') redis.call('select', 0) return redis.call('incr', 'b')", "1", "b")
		c.wantReply(t, "not enough memory", "EVAL", incr+"redis.call('set', 'a', 1) pcall(string.rep, 'x', 1e9)", "1", "b")
		c.wantReply(t, ":0 ", "EXISTS", "a")
		c.wantReply(t, "not enough memory", "EVAL", incr+"pcall(string.rep, 'x', 1e9)", "1", "b")
		c.wantReply(t, "read-only", "EVAL_RO", incr, "1", "b")
		c.wantReply(t, ":1 ", "EVAL", "redis.call('select', 1) "+incr+"return n", "1", "b")
		c.wantReply(t, "$1 2 ", "GET", "b")
		c.wantReply(t, ":1 ", "EVAL", prefix+"return redis.call('del', 'b')", "1", "b")
		c.wantReply(t, ":1 ", "EVAL", prefix+"redis.call('hset', 'b', 'f', 1) return redis.call('expireat', 'b', 4e9)", "1", "b")
		c.wantReply(t, "*2 $1 f $1 1 ", "HGETALL", "b")
		c.wantReply(t, ":4000000000 ", "EXPIRETIME", "b")
	})
}

func TestScriptsRespectTheCallersPermissions(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, prefix string) {
		const reader, writer = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
		var clients httpapi.Clients
		if err := clients.Set(fmt.Appendf(nil, "r sha256:%x read\nw sha256:%x read write prefix=app/",
			sha256.Sum256([]byte(reader)), sha256.Sum256([]byte(writer)))); err != nil {
			t.Fatal(err)
		}
		c := dialRaw(t, "tcp", start(t, newFake(t), Config{Accepts: func(string) bool { return false }, Clients: &clients}))
		for _, test := range []struct{ token, command, want string }{
			{"unknown", "ping", "-NOAUTH"},
			{writer, "incr app/a", ":1"}, {writer, "get b", "-NOPERM"}, {writer, "mset app/a 1 b 2", "-NOPERM"},
			{writer, "publish app/c m", ":0"}, {writer, "publish c m", "-NOPERM"}, {writer, "spublish c m", "-NOPERM"},
			{reader, "get app/a", "$1 1"}, {reader, "del app/a", "-NOPERM"}, {reader, "publish c m", "-NOPERM"},
		} {
			c.do(t, "AUTH", test.token)
			c.wantReply(t, test.want, append([]string{"EVAL", prefix + "return redis.call(unpack(ARGV))", "1", "app/a"}, strings.Fields(test.command)...)...)
			c.wantReply(t, "-NO", "SCRIPT", "FLUSH")
		}
		c.wantReply(t, "*2 :1 $-1", "EVAL", "return {redis.acl_check_cmd('get', 'a'), redis.acl_check_cmd('del', 'a')}", "0")
	})
}

func TestReadersStoreOnlySmallScripts(t *testing.T) {
	t.Parallel()
	const reader, admin = "fedcba9876543210fedcba9876543210", "00112233445566778899aabbccddeeff"
	var clients httpapi.Clients
	if err := clients.Set(fmt.Appendf(nil, "r sha256:%x read", sha256.Sum256([]byte(reader)))); err != nil {
		t.Fatal(err)
	}
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{Accepts: func(token string) bool { return token == admin }, Clients: &clients}))
	small := fmt.Sprintf("%-16384s", "return 7")
	large := small + " "
	sha := redis.NewScript(large).Hash()
	c.do(t, "AUTH", reader)
	c.wantReply(t, ":7", "EVAL_RO", small, "0")
	c.wantReply(t, ":7", "EVAL_RO", large, "0")
	c.wantReply(t, "-NOPERM", "SCRIPT", "LOAD", large)
	c.wantReply(t, "*2 :1 :0", "SCRIPT", "EXISTS", redis.NewScript(small).Hash(), sha)
	for _, token := range []string{admin, reader} {
		c.do(t, "AUTH", token)
		c.wantReply(t, sha, "SCRIPT", "LOAD", large)
		c.wantReply(t, ":7", "EVALSHA_RO", sha, "0")
	}
}

func TestScriptPublishesOnceAfterCommit(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, prefix string) {
		addr := start(t, newFake(t), Config{})
		c, subscriber := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
		subscriber.do(t, "SUBSCRIBE", "c")
		source := "redis.call('publish', 'c', ARGV[1]) " + prefix + "redis.call('incr', 'k') redis.call('get', ARGV[2])"
		// A second key aborts the first attempt, and the executor runs the script again.
		for _, run := range []struct{ message, key string }{{"repeated", "other"}, {"first", "k"}, {"second", "k"}} {
			c.do(t, "EVAL", source, "0", run.message, run.key)
			if got := subscriber.reply(t); !strings.Contains(got, run.message) {
				t.Errorf("got %q, want %s", got, run.message)
			}
		}
	})
}

func TestScriptsRunInsideMultiAndRespectWatch(t *testing.T) {
	onBothRoutes(t, func(t *testing.T, prefix string) {
		c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
		transaction := func(key, want string) {
			t.Helper()
			c.do(t, "MULTI")
			c.do(t, "INCR", "a")
			c.do(t, "EVAL", prefix+"return redis.call('incr', ARGV[1])", "0", key)
			c.do(t, "EVALSHA", "missing", "0")
			c.wantReply(t, want, "EXEC")
		}
		transaction("a", "*3 :1 :2 -NOSCRIPT")
		transaction("b", "*3 :3 :1 -NOSCRIPT")
		c.do(t, "WATCH", "a")
		transaction("b", "*3 :4 :2 -NOSCRIPT")
		c.do(t, "WATCH", "a")
		c.do(t, "SET", "a", "5")
		transaction("a", "*-1")
		c.wantReply(t, "$1 5 ", "GET", "a")
	})
}

func TestSlowScriptsLoseNoUpdate(t *testing.T) {
	t.Parallel()
	c := dial(t, start(t, newFake(t), Config{}), 3)
	var clients sync.WaitGroup
	for _, pause := range []string{"", "", slowLua, slowLua, slowLua} {
		clients.Go(func() {
			for range 20 {
				if err := c.Eval(t.Context(), "local n = redis.call('get', 'n') or 0 "+pause+"return redis.call('set', 'n', n + 1)", nil).Err(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	clients.Wait()
	if n := c.Get(t.Context(), "n").Val(); n != "100" {
		t.Errorf("GET of the counter: got %q, want 100", n)
	}
}

func TestEndlessScriptBlocksNobody(t *testing.T) {
	t.Parallel()
	addr := start(t, newFake(t), Config{})
	looping, c := dialRaw(t, "tcp", addr), dialRaw(t, "tcp", addr)
	looping.send(t, "EVAL", "redis.call('set', 'k', 'lost') while true do end", "1", "k")
	for n := 1; !t.Failed(); n++ {
		c.wantReply(t, fmt.Sprint(":", n), "INCR", "k")
		if n > 20 && c.do(t, "SCRIPT", "KILL") == "+OK\r\n" {
			break
		}
	}
	if got := looping.reply(t); !strings.Contains(got, "killed") {
		t.Errorf("the endless script's reply is %q, want it to say killed", got)
	}
	c.wantReply(t, ":", "INCR", "k")
}

func TestScriptTimesAreUnique(t *testing.T) {
	t.Parallel()
	c := dialRaw(t, "tcp", start(t, newFake(t), Config{}))
	for range 100 {
		c.wantReply(t, ":1", "EVAL", "return redis.call('sadd', 'k', table.concat(redis.call('time'), '.'))", "1", "k")
	}
}

func TestScriptsAreSharedAndBounded(t *testing.T) {
	t.Parallel()
	cluster := newFake(t)
	one, two := dialRaw(t, "tcp", start(t, cluster, Config{})), dialRaw(t, "tcp", start(t, cluster, Config{}))
	stored := func() int {
		cluster.Mu.Lock()
		defer cluster.Mu.Unlock()
		live := 0
		for _, e := range cluster.Internal {
			if !e.Deleted {
				live++
			}
		}
		return live
	}
	loaded := strings.Fields(one.do(t, "SCRIPT", "LOAD", "return 'loaded'"))[1]
	for i := range 1000 {
		one.do(t, "EVAL", fmt.Sprint("return ", i), "0")
	}
	two.wantReply(t, "loaded", "EVALSHA", loaded, "0")
	two.wantReply(t, ":999", "EVALSHA", redis.NewScript("return 999").Hash(), "0")
	if n := stored(); n > 512+1+16 {
		t.Errorf("%d entries are stored, want at most 529", n)
	}
	two.wantReply(t, "+OK", "SCRIPT", "FLUSH")
	two.wantReply(t, "-NOSCRIPT", "EVALSHA", loaded, "0")
	one.wantReply(t, "*1 :0", "SCRIPT", "EXISTS", loaded)
	if n := stored(); n != 0 {
		t.Errorf("%d entries remain after SCRIPT FLUSH", n)
	}
}
