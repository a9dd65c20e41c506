package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	redigo "github.com/gomodule/redigo/redis"
	"github.com/redis/go-redis/v9"
)

const redisToken = "the-token-of-redis-clients"

// The clients that people have take any node for a Redis, and find the same in each. What they
// keep there, they still find when a node is killed.
func TestRedisClients(t *testing.T) {
	t.Parallel()
	nodes := newNodes(t, 3)
	for _, n := range nodes {
		n.opts.Token = redisToken
		n.args = append(n.args, "--token", redisToken, "--redis", n.ip+":6379")
		if n != nodes[0] {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
	}
	awaitMembers(t, nodes, 3)
	t.Run("clients", func(t *testing.T) {
		for name, use := range map[string]func(t *testing.T, one, two string){
			"redis-cli": byRedisCLI, "go-redis": byGoRedis, "redigo": byRedigo,
			"redis-py": func(t *testing.T, one, two string) {
				output(t, nil, "/usr/bin/python3", "testdata/clients.py", redisToken, one, two) // that of the Debian package
			},
			"phpredis": func(t *testing.T, one, two string) {
				output(t, nil, "php", "testdata/clients.php", redisToken, one, two)
			},
		} {
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				use(t, nodes[1].ip, nodes[2].ip)
			})
		}
	})
	keepSessions(t, nodes)
}

// output runs a program that must succeed, with a text as its input, and returns what it printed.
func output(t *testing.T, input []string, line ...string) string {
	t.Helper()
	need(t, line[0])
	cmd := exec.CommandContext(t.Context(), line[0], line[1:]...)
	cmd.Stdin = strings.NewReader(strings.Join(input, "\n"))
	cmd.Env = append(os.Environ(), "THUNDERDB_TOKEN="+redisToken)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Errorf("%s: %v\n%s", line, err, out)
	}
	return strings.TrimSpace(string(out))
}

func byRedisCLI(t *testing.T, one, two string) {
	ask := func(node string, commands ...string) string {
		t.Helper()
		return strings.ReplaceAll(output(t, commands, "redis-cli", "--no-auth-warning", "-a", redisToken, "-h", node), "\n", " ")
	}
	if got := ask(one, "SET cli:a v EX 100", "INCR cli:n", "MULTI", "INCR cli:n", "GET cli:n", "EXEC"); got != "OK 1 OK QUEUED QUEUED 2 2" {
		t.Errorf("it answers %q", got)
	}
	if got := ask(two, "GET cli:a", "INCR cli:n"); got != "v 3" {
		t.Errorf("another node answers %q", got)
	}
	keys := strings.Fields(output(t, nil, "redis-cli", "--no-auth-warning", "-a", redisToken, "-h", two, "--scan", "--pattern", "cli:*"))
	slices.Sort(keys)
	if !slices.Equal(keys, []string{"cli:a", "cli:n"}) {
		t.Errorf("there are %q", keys)
	}
}

func byGoRedis(t *testing.T, one, two string) {
	ctx := t.Context()
	a, b := redis.NewClient(&redis.Options{Addr: one + ":6379", Password: redisToken}), redis.NewClient(&redis.Options{Addr: two + ":6379", Password: redisToken})
	defer a.Close()
	defer b.Close()
	for _, pipelined := range []func(func(redis.Pipeliner) error) ([]redis.Cmder, error){
		func(do func(redis.Pipeliner) error) ([]redis.Cmder, error) { return a.Pipelined(ctx, do) },
		func(do func(redis.Pipeliner) error) ([]redis.Cmder, error) { return b.TxPipelined(ctx, do) },
	} {
		_, err := pipelined(func(p redis.Pipeliner) error {
			p.Incr(ctx, "go:n")
			p.Expire(ctx, "go:n", 1<<40)
			return nil
		})
		if err != nil {
			t.Error(err)
		}
	}
	err := a.Watch(ctx, func(tx *redis.Tx) error {
		if n, err := tx.Get(ctx, "go:n").Int(); n != 2 || err != nil {
			t.Errorf("go:n is %d, %v", n, err)
		}
		b.Incr(ctx, "go:n")
		_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, "go:n", "lost", 0).Err() })
		return err
	}, "go:n")
	if !errors.Is(err, redis.TxFailedErr) {
		t.Errorf("a key that had changed was changed again: %v", err)
	}
	if keys, _, err := b.Scan(ctx, 0, "go:*", 100).Result(); err != nil || len(keys) > 1 {
		t.Errorf("SCAN: %q, %v", keys, err)
	}
}

func byRedigo(t *testing.T, one, two string) {
	var conns []redigo.Conn
	for _, node := range []string{one, two} {
		c, err := redigo.Dial("tcp", node+":6379", redigo.DialPassword(redisToken))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		conns = append(conns, c)
	}
	for i, c := range conns {
		for _, send := range [][]any{{"INCR", "redigo:n"}, {"MULTI"}, {"INCR", "redigo:n"}, {"GET", "redigo:n"}} {
			if err := c.Send(send[0].(string), send[1:]...); err != nil {
				t.Fatal(err)
			}
		}
		got, err := redigo.Ints(c.Do("EXEC"))
		if want := 2*i + 2; err != nil || !slices.Equal(got, []int{want, want}) {
			t.Errorf("it answers %d, %v", got, err)
		}
	}
}

// keepSessions has PHP count in a session, by what docs/use/connect.md says for it, while a node is killed.
func keepSessions(t *testing.T, nodes []*node) {
	t.Helper()
	_, code, _ := strings.Cut(read(t, "../../../docs/use/connect.md"), "```php\n")
	code, _, found := strings.Cut(code, "```")
	for i, n := range nodes {
		code = strings.ReplaceAll(code, fmt.Sprintf("10.0.0.%d", i+1), n.ip)
	}
	if !found || !strings.Contains(code, nodes[2].ip) {
		t.Fatalf("docs/use/connect.md has no code for three nodes, but %q", code)
	}
	page := filepath.Join(t.TempDir(), "page.php")
	write(t, page, "<?php\n"+code+`
session_id('one');
session_start(['use_cookies' => 0, 'cache_limiter' => '']);
echo $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
`)
	for visit := range 4 {
		if got := output(t, nil, "php", page); got != fmt.Sprint(visit+1) {
			t.Errorf("visit %d: %q", visit+1, got)
		}
		if visit == 1 {
			nodes[0].kill()
		}
	}
}
