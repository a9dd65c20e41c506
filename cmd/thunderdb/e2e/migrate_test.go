package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	redigo "github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// realRedis is a redis-server with a connection.
type realRedis struct {
	addr, port string
	t          testing.TB
	conn       redigo.Conn
	dir        string
}

// startRedis starts a redis-server that loads any dump.rdb in dir.
func startRedis(t testing.TB, dir string, flags ...string) *realRedis {
	t.Helper()
	flags = append(flags, "--dir", dir, "--enable-debug-command", "yes", "--sanitize-dump-payload", "yes")
	s := testenv.Redis(flags...).Start(t)
	return &realRedis{addr: s.Addr, port: s.Port, t: t, conn: dialRedis(t, s.Addr), dir: dir}
}

func dialRedis(t testing.TB, addr string) redigo.Conn {
	t.Helper()
	conn, err := redigo.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn
}

func (r *realRedis) do(command string, args ...any) any {
	r.t.Helper()
	reply, err := r.conn.Do(command, args...)
	if err != nil {
		r.t.Fatalf("%s: %v", command, err)
	}
	return reply
}

// save returns the name of a new snapshot.
func (r *realRedis) save() string {
	r.do("SAVE")
	return filepath.Join(r.dir, "dump.rdb")
}

// fillScript creates ARGV[1] small keys of all types in three databases, a third of them with a TTL.
const fillScript = `
for i = 1, tonumber(ARGV[1]) do
	redis.call('SELECT', ({0, 0, 0, 0, 0, 3, 15})[i % 7 + 1])
	local key, kind = (i % 11 == 0 and '\255\0"' or 'key:') .. i, i % 20
	if kind < 4 then redis.call('SET', key, 'value\200' .. i)
	elseif kind < 6 then redis.call('SET', key, string.format('%d', (i - 500) * i))
	elseif kind < 8 then redis.call('SET', key, string.rep('é' .. i, i % 50))
	elseif kind < 11 then redis.call('HSET', key, 'name', 'n' .. i, 'visits', i, i % 3 == 0 and '\254' or 'b64', '')
	elseif kind < 13 then redis.call('RPUSH', key, i, -i, 'item', '', '4000000000000', 'item')
	elseif kind < 14 then redis.call('SADD', key, i, -1, 70000)
	elseif kind < 15 then redis.call('SADD', key, 'a', i, '\255')
	elseif kind < 18 then redis.call('ZADD', key, i / 7, 'a', '-inf', 'b', 1e300, i, 3, 'c')
	elseif kind < 19 then redis.call('PFADD', key, i, 'a', 'b')
	else
		redis.call('XADD', key, i .. '-1', 'f', i)
		redis.call('XADD', key, i + 1 .. '-0', 'g', 'x', 'g', '')
		redis.call('XGROUP', 'CREATE', key, 'workers', 0)
		redis.call('XREADGROUP', 'GROUP', 'workers', 'w1', 'COUNT', 1, 'STREAMS', key, '>')
	end
	if i % 3 == 0 then redis.call('PEXPIRE', key, 86400000 + i) end
end`

// largeScript creates a collection of each type with ARGV[1] elements, and some unusual keys.
const largeScript = `
local n = tonumber(ARGV[1])
for i = 1, n do
	redis.call('RPUSH', 'list', 'item' .. i)
	redis.call('SADD', 'set', 'member' .. i)
	redis.call('HSET', 'hash', 'field' .. i, i)
	redis.call('ZADD', 'zset', i % 1000 / 3, 'member' .. i)
	redis.call('XADD', 'stream', i .. '-' .. i % 5, 'field' .. math.floor(i / 150), i)
	redis.call('PFADD', 'hll', i)
end
redis.call('EXPIRE', 'zset', 86400)
redis.call('XGROUP', 'CREATE', 'stream', 'idle', '$')
redis.call('XGROUP', 'CREATE', 'stream', 'busy', 0)
redis.call('XGROUP', 'CREATECONSUMER', 'stream', 'busy', 'new')
redis.call('XREADGROUP', 'GROUP', 'busy', 'b', 'COUNT', 300, 'STREAMS', 'stream', '>')
redis.call('XREADGROUP', 'GROUP', 'busy', 'a', 'COUNT', 300, 'STREAMS', 'stream', '>')
redis.call('XCLAIM', 'stream', 'busy', 'a', 0, '7-2')
redis.call('XDEL', 'stream', '1-1', '8-3')
redis.call('XGROUP', 'CREATE', 'empty stream', 'g', 0, 'MKSTREAM')
redis.call('XADD', 'wide stream', '18446744073709551615-18446744073709551615', 'a', string.rep('x', 16378), 'b', string.rep('y', 200))
redis.call('RPUSH', 'wide list', string.rep('x', 16378), string.rep('y', 900000), string.rep('z', 900000))
redis.call('SETBIT', 'bitmap', 8000000, 1)`

// detailScript sums what DEBUG DIGEST leaves out: expiry times, and the counters and groups of streams.
const detailScript = `
local sum = 0
for db = 0, 15 do
	redis.call('SELECT', db)
	for _, key in ipairs(redis.call('KEYS', '*')) do
		local text = db .. key .. string.format('%d', redis.call('PEXPIRETIME', key))
		if redis.call('TYPE', key).ok == 'stream' then
			local info = redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 1000)
			info[4], info[6] = 0, 0 -- the shape of the radix tree
			text = text .. cmsgpack.pack(info)
		end
		sum = bit.bxor(sum, tonumber(redis.sha1hex(text):sub(1, 7), 16))
	end
end
return sum`

func (r *realRedis) digest() string {
	return fmt.Sprint(r.do("DEBUG", "DIGEST"), " ", r.do("EVAL", detailScript, 0))
}

// succeed runs a subcommand that must exit with 0, and returns its standard output.
func (n *node) succeed(args ...string) string {
	n.t.Helper()
	stdout, stderr, code := n.try(args...)
	if code != 0 {
		n.t.Fatalf("%s: exit code %d\n%s%.2000s", args[0], code, stdout, stderr)
	}
	return stdout
}

// startWithRedisPort starts a cluster whose first node serves Redis clients.
func startWithRedisPort(t *testing.T, count int, flags ...string) (n *node, addr string) {
	t.Helper()
	nodes := newNodes(t, count)
	addr = nodes[0].ip + ":6379"
	nodes[0].args = append(append(nodes[0].args, "--redis", addr), flags...)
	for i, n := range nodes {
		if i > 0 {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, count)
	return nodes[0], addr
}

// loadExport runs export, and loads the file into a new redis-server.
func loadExport(t *testing.T, run func(...string) string) *realRedis {
	t.Helper()
	file := filepath.Join(t.TempDir(), "dump.rdb")
	run("export", "--file", file)
	output(t, nil, "redis-check-rdb", file)
	return startRedis(t, filepath.Dir(file))
}

func TestRedisDataSurvivesARoundTrip(t *testing.T) {
	t.Parallel()
	source := startRedis(t, t.TempDir())
	source.do("EVAL", fillScript, 0, 2000)
	source.do("EVAL", largeScript, 0, 10_000)
	count := source.do("PFCOUNT", "hll") // before the digest, because it caches its result in the value
	want := source.digest()

	from := "redis://" + source.addr
	for _, step := range []string{"from a server", "from ThunderDB", "from a file"} {
		n, addr := startWithRedisPort(t, 1)
		if step == "from a file" {
			from = source.save()
		}
		if got := n.succeed("import", from); !strings.HasPrefix(got, "2010 read, 2010 stored, 0 failed") {
			t.Errorf("%s: import printed %q", step, got)
		}
		from = "redis://" + addr
		if got, err := dialRedis(t, addr).Do("PFCOUNT", "hll"); got != count {
			t.Errorf("%s: PFCOUNT is %v, %v; want %v", step, got, err, count)
		}
		if got := loadExport(t, n.succeed).digest(); got != want {
			t.Errorf("%s: the digest is %s, want %s", step, got, want)
		}
	}
}

func TestMigrateCommandMovesLargeCollections(t *testing.T) {
	t.Parallel()
	source := startRedis(t, t.TempDir(), "--rdbcompression", "no")
	source.do("EVAL", largeScript, 0, 10_000)
	want := source.do("DEBUG", "DIGEST")
	keys := source.do("KEYS", "*").([]any)
	n, addr := startWithRedisPort(t, 3)
	source.do("MIGRATE", append([]any{n.ip, 6379, "", 0, 60_000, "KEYS"}, keys...)...)
	ours := dialRedis(t, addr)
	for _, key := range keys {
		payload, err := ours.Do("DUMP", key)
		if err != nil {
			t.Fatalf("DUMP %s: %v", key, err)
		}
		ttl, _ := redigo.Int64(ours.Do("PTTL", key))
		source.do("RESTORE", key, max(ttl, 0), payload)
	}
	if got := source.do("DEBUG", "DIGEST"); got != want {
		t.Errorf("the digest is %s, want %s", got, want)
	}
}

func TestImportReportsKeysThatCannotBeStored(t *testing.T) {
	t.Parallel()
	source := startRedis(t, t.TempDir(), "--databases", "20")
	large := strings.Repeat("x", 70_000)
	source.do("MSET", "good", "1", "", "1", "large\x1b[2J", large, strings.Repeat("k", 1025), "1")
	source.do("SET", "eternal", "1", "PXAT", int64(1)<<60)
	source.do("FUNCTION", "LOAD", "#!lua name=mylib\nredis.register_function('f', function() end)")
	source.do("EVAL", "for i = 1, 9000 do redis.call('RPUSH', 'wide', i == 5000 and ARGV[1] or i) end", 0, large)
	source.do("EVAL", "redis.call('SELECT', 17); for i = 1, 9000 do redis.call('SADD', 'far', i) end", 0)
	source.do("DEBUG", "SET-ACTIVE-EXPIRE", "0")
	source.do("SET", "expired", "1", "PX", "1")
	file := source.save()
	n := startCluster(t, 1, "--max-value", "64KiB")[0]

	for _, args := range [][]string{{file, "--dry-run"}, {"redis://" + source.addr, "--dry-run"}, {file}, {"redis://" + source.addr}} {
		stdout, stderr, code := n.try(append([]string{"import"}, args...)...)
		want, wantKeys := "8 read, 2 stored, 6 failed", "eternal\ngood\n"
		if len(args) > 1 {
			want, wantKeys = "dry run: 8 read, 2 can be stored, 6 cannot", ""
		}
		if keys := n.succeed("keys", "--sort"); code != 1 || !strings.HasPrefix(stdout, want) || keys != wantKeys {
			t.Errorf("%q: exit code %d, printed %q, stored %q", args, code, stdout, keys)
		}
		for _, report := range []string{
			`db 0, key "": the key is empty`, `db 0, key "large\x1b[2J": the value of 70000 bytes`, `kkk"...: the key has 1025 bytes`,
			`function library "mylib": `, `db 0, key "wide": `, `db 17, key "far": `,
		} {
			if strings.Count(stderr, report) != 1 {
				t.Errorf("%q: want %s once in:\n%s", args, report, stderr)
			}
		}
		if args[0] == file && !strings.Contains(stderr, "1 skipped as expired") {
			t.Errorf("%q: the expired key is not counted:\n%s", args, stderr)
		}
	}
}

func TestImportOfADamagedSnapshotStoresNothing(t *testing.T) {
	t.Parallel()
	source := startRedis(t, t.TempDir())
	source.do("EVAL", fillScript, 0, 200)
	good := []byte(read(t, source.save()))
	n, file := startCluster(t, 1)[0], filepath.Join(t.TempDir(), "snapshot")
	for want, data := range map[string][]byte{
		"at byte 3000: the data is truncated": good[:3000],
		"wrong checksum":                      bytes.Replace(good, []byte("value"), []byte("VALUE"), 1),
		`key "k" has type 99`:                 append([]byte("REDIS0099\xfe\x00\x63\x01k"), good[9:]...),
		"this is an append-only file":         append(bytes.Clone(good), "*1\r\n$5\r\nMULTI\r\n"...),
		"part of an append-only file":         []byte("*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n"),
	} {
		if err := os.WriteFile(file, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if _, stderr, code := n.try("import", file); code != 1 || !strings.Contains(stderr, want) {
			t.Errorf("exit code %d, printed %q; want 1 and %q", code, stderr, want)
		}
	}
	if keys := n.succeed("keys"); keys != "" {
		t.Errorf("stored %q", keys)
	}
	piped := output(t, nil, "bash", "-c", `gzip <"$1" | "$0" import - --addr "$2"`, binary, source.save(), n.base)
	if !strings.HasPrefix(piped, "200 read, 200 stored") {
		t.Errorf("a compressed pipe: %s", piped)
	}
}

func TestImportRefusesAStaleSourceButNotAServerWithAnAOF(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	source := startRedis(t, dir, "--appendonly", "yes")
	source.do("SET", "k", "new")
	n := startCluster(t, 1)[0]
	refuses := func(from, cause string) {
		t.Helper()
		if _, stderr, code := n.try("import", from); code != 1 || !strings.Contains(stderr, cause) || !strings.Contains(stderr, "--allow-incomplete") {
			t.Errorf("%s: exit code %d, printed %q", from, code, stderr)
		}
		n.succeed("import", from, "--allow-incomplete")
	}
	refuses(filepath.Join(dir, "appendonlydir", "appendonly.aof.1.base.rdb"), "lacks the writes that followed it")
	n.succeed("import", source.save())
	n.succeed("import", "redis://"+source.addr)
	source.do("REPLICAOF", "127.0.0.1", freePort(t))
	refuses("redis://"+source.addr, "not connected to its master")
}

func TestImportFromARestrictedRedisOverTLS(t *testing.T) {
	t.Parallel()
	n, dir, port := startCluster(t, 1)[0], t.TempDir(), freePort(t)
	output(t, nil, "bash", "-ec", `cd "$1"; "$0" certs ca; "$0" certs node 127.0.0.1`, binary, dir)
	ca, cert, key := dir+"/certs/ca.crt", dir+"/certs/node.crt", dir+"/certs/node.key"
	source := startRedis(t, dir, "--tls-port", port, "--tls-ca-cert-file", ca, "--tls-cert-file", cert, "--tls-key-file", key)
	source.do("EVAL", fillScript, 0, 100)
	source.do("ACL", "SETUSER", "reader", "on", ">s3cret/@", "~*", "+select", "+scan", "+dump", "+pttl")
	flags := []string{"--source-ca", ca, "--source-cert", cert, "--source-key", key}
	if got := n.succeed(append([]string{"import", "rediss://reader:s3cret/@@127.0.0.1:" + port}, flags...)...); !strings.HasPrefix(got, "100 read, 100 stored") {
		t.Errorf("import printed %q", got)
	}
	if ttl := n.succeed("command", "TTL", "key:3"); !strings.HasPrefix(ttl, "86") || len(ttl) != len("86400\n") {
		t.Errorf("the TTL is %s", ttl)
	}
	for url, want := range map[string]string{
		"redis://reader:s3cretX@" + source.addr:     "rejected the user name or password",
		"rediss://reader:s3cret@127.0.0.1:" + port:  "unknown authority",
		"redis://reader:s3cret%@" + source.addr:     "invalid % escape",
		"redsi://reader:s3cret@" + source.addr:      "must start with redis://",
		"redis://reader:s3cret@" + n.ip + ":8080/0": "does not speak the Redis protocol",
	} {
		if _, stderr, code := n.try("import", url); code == 0 || !strings.Contains(stderr, want) || strings.Contains(stderr, "s3cret") {
			t.Errorf("%s: exit code %d, printed %q; want %q", url, code, stderr, want)
		}
	}
}

func TestImportReadsEveryMasterOfARedisCluster(t *testing.T) {
	t.Parallel()
	var masters []*realRedis
	bus := ""
	for i := range 2 {
		port := freePort(t)
		m := startRedis(t, t.TempDir(), "--cluster-enabled", "yes", "--cluster-port", port)
		m.do("CLUSTER", "ADDSLOTSRANGE", i*8192, i*8192+8191)
		masters, bus = append(masters, m), port
	}
	n, _ := startWithRedisPort(t, 1)
	if _, stderr, code := n.try("import", "redis://"+masters[0].addr); code != 1 || !strings.Contains(stderr, "only 8192 of") {
		t.Errorf("half a cluster: exit code %d, printed %q", code, stderr)
	}
	masters[0].do("CLUSTER", "MEET", "127.0.0.1", masters[1].port, bus)
	for i, key := range []string{"b", "a"} { // in slots 3300 and 15495
		await(t, time.Minute, func() error {
			_, err := masters[i].conn.Do("HSET", key, "field", "value")
			return err
		})
	}
	n.succeed("import", "redis://"+masters[1].addr)
	if keys := n.succeed("keys", "--sort"); keys != "a\nb\n" {
		t.Errorf("stored %q", keys)
	}
	masters[0].do("HSET", "b", "field", "migrated")
	masters[0].do("MIGRATE", n.ip, 6379, "b", 0, 60_000, "REPLACE") // sends RESTORE-ASKING
	if got := n.succeed("command", "HGET", "b", "field"); !strings.Contains(got, "migrated") {
		t.Errorf("after MIGRATE the field is %s", got)
	}
}

// migrationSteps returns the guide's commands outside and inside its section on live migration.
func migrationSteps(t *testing.T, source *realRedis, n *node) (offline, live []step) {
	guide := strings.NewReplacer("old:6379", source.addr, "node1", n.ip).Replace(read(t, "../../../docs/operate/migrate.md"))
	before, rest, _ := strings.Cut(guide, "\n## Live migration")
	section, after, _ := strings.Cut(rest, "\n## ")
	return tour(before + after), tour(section)
}

func runMigrationStep(t *testing.T, n *node, dir string, s step) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), followPatience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-c", s.command)
	shell.Dir = dir
	shell.Env = append(os.Environ(), "THUNDERDB_ADDR="+n.base, "PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil || !s.want.MatchString(plain(string(out))) {
		t.Fatalf("$ %s\n%s(%v) want:\n%v", s.command, out, err, s.want)
	}
}

func TestMigrationGuide(t *testing.T) {
	t.Parallel()
	need(t, "bash", "redis-cli", "redis-check-rdb")
	source, dir := startRedis(t, t.TempDir(), "--repl-diskless-sync-delay", "0"), t.TempDir()
	source.do("MSET", "video", strings.Repeat("x", 2_000_000), "a", 1, "b", 2, "c", 3, "d", 4)
	source.do("HSET", "user:1", "name", "Ada")
	source.do("SELECT", 2)
	source.do("SET", "session:1", "x", "EX", 3999)
	n, _ := startWithRedisPort(t, 1, "--max-value", "1MiB")
	steps, _ := migrationSteps(t, source, n)
	if len(steps) < 8 {
		t.Fatalf("the guide has %d commands", len(steps))
	}
	for _, step := range steps {
		runMigrationStep(t, n, dir, step)
	}
	if got := startRedis(t, dir, "--dbfilename", "back.rdb").do("DEBUG", "DIGEST"); got != source.do("DEBUG", "DIGEST") {
		t.Error("back.rdb differs from the source")
	}
}
