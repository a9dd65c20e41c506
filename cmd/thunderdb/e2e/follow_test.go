package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/launch"
)

const followPatience = 5 * time.Minute

// follower is a process of import --follow.
type follower struct {
	t      testing.TB
	cmd    *exec.Cmd
	log    string
	exited chan struct{}
}

func startFollower(n *node, source string, flags ...string) *follower {
	n.t.Helper()
	args := append([]string{"import", "redis://" + source, "--follow", "--addr", n.base}, flags...)
	f := &follower{n.t, exec.Command(binary, args...), filepath.Join(n.t.TempDir(), "log"), make(chan struct{})}
	if err := launch.Start(f.cmd, f.log); err != nil {
		n.t.Fatal(err)
	}
	go func() {
		_ = f.cmd.Wait()
		close(f.exited)
	}()
	n.t.Cleanup(func() {
		f.kill()
		if n.t.Failed() {
			n.t.Logf("the follower printed:\n%.6000s", read(n.t, f.log))
		}
	})
	return f
}

func (f *follower) kill() {
	_ = f.cmd.Process.Kill()
	<-f.exited
}

func (f *follower) printed(text string) int { return strings.Count(read(f.t, f.log), text) }

// until waits for a condition, and fails if the follower exits first.
func (f *follower) until(what string, done func() bool) {
	f.t.Helper()
	await(f.t, followPatience, func() error {
		if done() {
			return nil
		}
		select {
		case <-f.exited:
			f.t.Fatalf("the follower exited before %s", what)
		default:
		}
		return fmt.Errorf("still waiting for %s", what)
	})
}

func (f *follower) awaitOutput(text string, times int) {
	f.t.Helper()
	f.until(fmt.Sprintf("%q", text), func() bool { return f.printed(text) >= times })
}

// awaitApplied waits until the follower has acknowledged all writes so far. It must be the source's only replica.
func (f *follower) awaitApplied(source *realRedis) {
	f.t.Helper()
	f.awaitOutput("following", 1)
	info := fmt.Sprintf("%s", source.do("INFO", "replication"))
	written := numberAfter(info, "master_repl_offset:")
	f.until("the acknowledgement", func() bool {
		return numberAfter(fmt.Sprintf("%s", source.do("INFO", "replication")), ",offset=") >= written
	})
}

// numberAfter returns the number that follows a label, or -1.
func numberAfter(text, label string) int64 {
	n := int64(-1)
	_, rest, _ := strings.Cut(text, label)
	fmt.Sscanf(rest, "%d", &n)
	return n
}

func (f *follower) wantExit(code int, text string) {
	f.t.Helper()
	select {
	case <-f.exited:
	case <-time.After(followPatience):
		f.t.Fatal("the follower did not exit")
	}
	if got := f.cmd.ProcessState.ExitCode(); got != code || f.printed(text) == 0 {
		f.t.Fatalf("exit code %d; want %d and %q", got, code, text)
	}
}

func (f *follower) interrupt() {
	f.t.Helper()
	if err := f.cmd.Process.Signal(os.Interrupt); err != nil {
		f.t.Fatal(err)
	}
}

func (f *follower) finish() {
	f.t.Helper()
	f.interrupt()
	f.wantExit(0, "finished: ")
}

// startSource starts a Redis that sends snapshots at once, and can resume after a long interruption.
func startSource(t testing.TB, flags ...string) *realRedis {
	t.Helper()
	defaults := []string{"--repl-diskless-sync-delay", "0", "--repl-backlog-size", "256mb", "--busy-reply-threshold", "300000"}
	return startRedis(t, t.TempDir(), append(defaults, flags...)...)
}

// mixedScript makes round ARGV[1] of writes to keys that start with KEYS[1]. It keeps the sum of two counters at 0.
const mixedScript = `
local p, i = KEYS[1], tonumber(ARGV[1])
redis.call('INCRBY', p .. 'credit', i)
redis.call('INCRBYFLOAT', p .. 'float', 0.1)
redis.call('HINCRBYFLOAT', p .. 'hash', i % 7, 0.3)
redis.call('RPUSH', p .. 'list', i, '\255' .. i)
redis.call('LMOVE', p .. 'list', p .. 'done', 'LEFT', 'RIGHT')
redis.call('SADD', p .. 'set', i, -i)
redis.call('SPOP', p .. 'set')
redis.call('ZINCRBY', p .. 'zset', i / 3, i % 50)
redis.call('SET', p .. 'saved' .. i % 20, i, 'PX', 1)
redis.call('APPEND', p .. 'saved' .. i % 20, 'x')
redis.call('PERSIST', p .. 'saved' .. i % 20)
redis.call('SET', p .. 'temporary', i, 'EX', 86400)
redis.call('RENAME', p .. 'temporary', p .. 'session' .. i % 100)
redis.pcall('XGROUP', 'CREATE', p .. 'stream', 'g', 0, 'MKSTREAM')
local id = redis.call('XADD', p .. 'stream', 'MAXLEN', '~', 20, 'LIMIT', 1000, '*', 'n', i)
redis.call('XREADGROUP', 'GROUP', 'g', 'c' .. i % 3, 'STREAMS', p .. 'stream', '>')
if i % 4 > 0 then redis.call('XACK', p .. 'stream', 'g', id) end
if i % 9 == 0 then redis.call('XAUTOCLAIM', p .. 'stream', 'g', 'c0', 0, 0, 'COUNT', 2) end
redis.call('DECRBY', p .. 'debit', i)`

// mixedLoad writes to a source in the background.
type mixedLoad struct {
	t      *testing.T
	rounds atomic.Int64
	stop   func()
}

func startMixedLoad(t *testing.T, source *realRedis, prefix string, databases ...int) *mixedLoad {
	conn := dialRedis(t, source.addr)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &mixedLoad{t: t, stop: func() {
		cancel()
		running.Wait()
	}}
	t.Cleanup(l.stop)
	running.Go(func() {
		// The pauses grow, so that the backlog stays small on a slow machine.
		for sleep.For(ctx, 10*time.Millisecond+time.Duration(l.rounds.Load()/5)*time.Millisecond) {
			i := int(l.rounds.Add(1))
			conn.Send("SELECT", databases[i%len(databases)])
			conn.Send("INCR", prefix+"counter")
			conn.Send("MULTI")
			conn.Send("INCR", fmt.Sprint(prefix, "brief", i%5))
			conn.Send("PEXPIRE", fmt.Sprint(prefix, "brief", i%5), 1+i%100)
			conn.Send("EXEC")
			if _, err := conn.Do("EVAL", mixedScript, 1, prefix, i); err != nil {
				t.Errorf("load: %v", err)
			}
		}
	})
	return l
}

func (l *mixedLoad) awaitRounds() {
	want := l.rounds.Load() + 15
	await(l.t, followPatience, func() error {
		if got := l.rounds.Load(); got < want {
			return fmt.Errorf("the load has made %d of %d rounds", got, want)
		}
		return nil
	})
}

// contentsScript describes each key. KEYS omits expired keys, which DEBUG DIGEST would include.
const contentsScript = `
local lines = {}
for db = 0, 15 do
	if redis.pcall('SELECT', db).err then break end
	for _, key in ipairs(redis.call('KEYS', '*')) do
		local read = ({
			string = {'GET', key}, list = {'LRANGE', key, 0, -1}, set = {'SORT', key, 'ALPHA'}, hash = {'HKEYS', key},
			zset = {'ZRANGE', key, 0, -1, 'WITHSCORES'}, stream = {'XRANGE', key, '-', '+'}, none = {'GET', key},
		})[redis.call('TYPE', key).ok]
		local value = redis.call(unpack(read))
		if read[1] == 'HKEYS' then
			table.sort(value)
			value = {value, redis.call('HMGET', key, unpack(value))}
		elseif read[1] == 'XRANGE' then
			for _, group in ipairs(redis.call('XINFO', 'GROUPS', key)) do
				value = {value, group[2], group[8], redis.call('XPENDING', key, group[2])}
			end
		end
		lines[#lines + 1] = string.format('%d %s %d %s', db, key, redis.call('PEXPIRETIME', key), redis.sha1hex(cmsgpack.pack(value)))
	end
end
return lines`

func awaitBriefKeysExpired(source *realRedis) {
	await(source.t, followPatience, func() error {
		if lines := fmt.Sprintf("%s", source.do("EVAL", contentsScript, 0)); strings.Contains(lines, "brief") {
			return errors.New("the brief keys have not expired")
		}
		return nil
	})
}

// wantSameContents compares the two sides in Redis, independently of --verify, and then with --verify.
func wantSameContents(t *testing.T, n *node, sources ...*realRedis) {
	t.Helper()
	balance := map[string]int{}
	count := func(r *realRedis, weight int) {
		lines, _ := redigo.Strings(r.do("EVAL", contentsScript, 0), nil)
		for _, line := range lines {
			balance[line] += weight
		}
	}
	for _, source := range sources {
		awaitBriefKeysExpired(source)
		count(source, 1)
	}
	count(loadExport(t, n.succeed), -1)
	for line, excess := range balance {
		if excess != 0 {
			t.Errorf("%q: %+d in the source", line, excess)
		}
	}
	want := fmt.Sprintf("%d keys are equal, 0 differ\n", len(balance))
	if got := n.succeed("import", "redis://"+sources[0].addr, "--verify"); got != want {
		t.Errorf("--verify printed %q, want %q", got, want)
	}
}

func wantKeys(t *testing.T, n *node, db, want string) {
	t.Helper()
	if got := strings.Join(strings.Fields(n.succeed("keys", "--sort", "--db", db)), " "); got != want {
		t.Errorf("db %s has the keys %q, want %q", db, got, want)
	}
}

func TestFollowAppliesEachWriteOnceDespiteFailures(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("EVAL", fillScript, 0, 300)
	nodes := startCluster(t, 3)
	load := startMixedLoad(t, source, "", 0, 3, 3)
	f := startFollower(nodes[0], source.addr)
	f.awaitApplied(source)

	source.do("CLIENT", "KILL", "TYPE", "replica")
	f.awaitOutput("resumed at offset", 1)
	load.awaitRounds()

	f.kill()
	load.awaitRounds()
	f = startFollower(nodes[0], source.addr, "--verify")
	f.awaitApplied(source)
	for range 5 {
		const sum = "return (redis.call('GET', 'credit') or 0) + (redis.call('GET', 'debit') or 0)"
		if got := nodes[1].succeed("command", "EVAL", sum, "0"); got != "0\n" {
			t.Errorf("part of a transaction is visible: the sum is %s", got)
		}
	}

	nodes[0].kill()
	load.awaitRounds()
	f.awaitApplied(source)
	load.stop()
	awaitBriefKeysExpired(source)
	nodes[1].succeed("import", "redis://"+source.addr, "--verify")
	f.finish()
	// On a stalled machine, the checkpoint can become too old to use.
	if f.printed("resumed at offset") == 0 && f.printed("keys may have expired") == 0 {
		t.Error("the restarted follower did not resume from its checkpoint")
	}
	wantSameContents(t, nodes[1], source)
}

func TestFollowStartsOverAndDeletesOnlyItsOwnKeys(t *testing.T) {
	t.Parallel()
	source := startSource(t, "--repl-diskless-sync", "no")
	source.do("MSET", "kept", 1, "from-snapshot", 1, "while-down", 1)
	n := startCluster(t, 1)[0]
	n.succeed("put", "unrelated-before", "x")
	f := startFollower(n, source.addr)
	f.awaitApplied(source)
	source.do("SET", "from-stream", 1)
	f.awaitApplied(source)
	n.succeed("put", "unrelated-during", "x")

	source.do("MULTI")
	source.do("CLIENT", "KILL", "TYPE", "replica")
	source.do("DEBUG", "CHANGE-REPL-ID")
	source.do("DEL", "from-snapshot", "from-stream")
	source.do("EXEC")
	f.awaitOutput("the source cannot resume", 1)
	f.awaitOutput("following", 2)
	if got := n.succeed("command", "EXISTS", "from-snapshot", "from-stream"); got != "0\n" {
		t.Errorf("%s deleted keys still exist", got)
	}

	f.kill()
	source.do("DEL", "while-down")
	source.do("DEBUG", "CHANGE-REPL-ID")
	f = startFollower(n, source.addr)
	f.awaitApplied(source)
	source.do("SELECT", 1)
	source.do("MULTI")
	source.do("SET", "flushed", 1)
	source.do("FLUSHDB")
	source.do("SET", "after-flush", 1)
	source.do("EXEC")
	f.finish()
	wantKeys(t, n, "0", "kept unrelated-before unrelated-during")
	wantKeys(t, n, "1", "after-flush")
}

func TestASecondFollowerTakesOverInTheSelectedDatabase(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("SET", "excluded", 1)
	n := startCluster(t, 1)[0]
	first := startFollower(n, source.addr+"/2")
	first.awaitApplied(source)
	source.do("SELECT", 2)
	source.do("INCR", "counter")
	first.awaitApplied(source)
	startFollower(n, source.addr).wantExit(1, "has an unfinished import from")

	second := startFollower(n, source.addr+"/2", "--verify")
	second.awaitOutput("following", 1)
	source.do("INCR", "counter")
	source.do("PFADD", "sketch", "a", "b")
	source.do("PFCOUNT", "sketch")
	source.do("RPUSH", redigo.Args{"long"}.AddFlat(make([]int, 10_000))...)
	first.wantExit(1, "another import has taken over")
	second.interrupt()
	second.wantExit(0, "3 keys are equal, 0 differ")
	wantKeys(t, n, "0", "")
}

func TestFollowStopsAtACommandThatItCannotApply(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	n := startCluster(t, 1, "--max-value", "64KiB")[0]
	n.succeed("put", "text", "x")
	for i, c := range []struct {
		command []any
		want    string
	}{
		{[]any{"SWAPDB", 4, 5}, `cannot apply "SWAPDB 4" in db 0: ThunderDB does not support`},
		{[]any{"LPUSH", "text", 1}, `cannot apply "LPUSH text" in db 0: WRONGTYPE`},
		{[]any{"SET", "large", strings.Repeat("x", 70_000)}, `cannot apply "SET large" in db 0: `},
	} {
		f := startFollower(n, source.addr)
		f.awaitOutput("following", 1)
		source.conn.Send("SET", "last", i)
		source.conn.Send(c.command[0].(string), c.command[1:]...)
		source.do("SET", "last", "too late")
		f.wantExit(1, c.want)
		if got := strings.TrimSpace(n.succeed("get", "last")); got != fmt.Sprint(i) {
			t.Errorf("%s: the last write is %q, want %d", c.command[0], got, i)
		}
	}
	startFollower(n, source.addr).wantExit(1, `key "large": the value of 70000 bytes`)
}

func TestFollowExplainsThatTheSourceForbidsReplication(t *testing.T) {
	t.Parallel()
	source := startSource(t, "--rename-command", "PSYNC", "")
	source.do("ACL", "SETUSER", "app", "on", ">secret", "~*", "+@all", "-@admin")
	n, ownPort := startWithRedisPort(t, 1)
	for _, addr := range []string{source.addr, "app:secret@" + source.addr, ownPort} {
		startFollower(n, addr).wantExit(1, "the source does not allow replication")
	}
	wantKeys(t, n, "0", "")
}

func TestStoppingWithoutTheSourceFailsAndRestoresTTLs(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	n := startCluster(t, 1)[0]
	f := startFollower(n, source.addr)
	f.awaitApplied(source)
	source.do("DEBUG", "SET-ACTIVE-EXPIRE", 0)
	source.do("SET", "overdue", 1, "PX", 1)
	f.awaitApplied(source)
	n.succeed("get", "overdue")
	source.conn.Do("SHUTDOWN", "NOSAVE", "NOW")
	f.interrupt()
	f.wantExit(1, "last writes may be missing")
	if got := n.succeed("command", "PTTL", "overdue"); got != "-2\n" {
		t.Errorf("the key's TTL is %s", got)
	}
}

func TestVerifyNamesTheKeysThatDiffer(t *testing.T) {
	t.Parallel()
	source := startSource(t)
	source.do("MSET", "same", 1, "value", 1, "ttl", 1, "type", 1, "extra", 1)
	source.do("RPUSH", "order", "a", "b")
	source.do("PFADD", "sketch", "a")
	source.do("XADD", "stream", "1-1", "f", "v")
	source.do("XGROUP", "CREATE", "stream", "g", 0)
	source.do("XREADGROUP", "GROUP", "g", "c", "STREAMS", "stream", ">")
	n := startCluster(t, 1)[0]
	n.succeed("import", "redis://"+source.addr)
	source.do("MSET", "value", 2, "new\x1b", 1)
	source.do("EXPIRE", "ttl", 86400)
	source.do("DEL", "type", "extra")
	source.do("SADD", "type", 1)
	source.do("RPOPLPUSH", "order", "order")
	source.do("PFDEBUG", "TODENSE", "sketch")
	source.do("XACK", "stream", "g", "1-1")
	stdout, stderr, code := n.try("import", "redis://"+source.addr, "--verify")
	if code != 1 || stdout != "2 keys are equal, 7 differ\n" {
		t.Errorf("exit code %d, printed %q", code, stdout)
	}
	for _, want := range []string{
		`"value": the values differ`, `"order": the values differ`, `"stream": the values differ`, `"ttl": the TTLs differ`,
		`"type": a set in the source, but a string`, `"extra": only in the cluster`, `"new\x1b": missing in the cluster`,
	} {
		if !strings.Contains(stderr, "db 0, key "+want) {
			t.Errorf("want %s in:\n%s", want, stderr)
		}
	}
}
