package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestDocumentedTransfer(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../../../docs/use/http.md"), "\n## Transactions\n")
	section, _, _ = strings.Cut(section, "\n## ")
	startRecipeNode(t).followRecipe(t, recipeSteps(t, section, 2)...)
}

func TestDocumentedBatchAndListings(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../../../docs/use/http.md"), "\n## Many keys\n")
	startRecipeNode(t).followRecipe(t, recipeSteps(t, section, 9)...)
}

func TestDocumentedSession(t *testing.T) {
	t.Parallel()
	const key = "session/9f2c"
	steps := recipeSteps(t, read(t, "../../../docs/use/sessions.md"), 6)
	n := startRecipeNode(t)
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", ReadTimeout: time.Minute})
	defer c.Close()

	// Creating, reading and saving the session each set its TTL.
	create, renew, save, swap := steps[0], steps[1], steps[2], steps[3]
	for _, s := range []step{create, renew, save, swap} {
		n.followRecipe(t, s)
		if ttl, err := c.TTL(t.Context(), key).Result(); err != nil || ttl < 20*time.Minute {
			t.Fatalf("after %s, the TTL is %v (%v)", s.command, ttl, err)
		}
		doRedis(t, c, "GETEX", key, "EX", 600)
	}
	if out := n.runRecipeCommand(t, swap.command); !strings.Contains(out, `"succeeded":false`) {
		t.Errorf("a compare-and-swap of an outdated value returned %q", out)
	}
	n.followRecipe(t, steps[4:]...)

	if out := n.runRecipeCommand(t, save.command); !strings.Contains(out, `"status":412`) {
		t.Errorf("a save after the logout returned %q", out)
	}
}

func TestDocumentedLockCommands(t *testing.T) {
	t.Parallel()
	need(t, "redis-cli")
	startRecipeNode(t).followRecipe(t, recipeSteps(t, read(t, "../../../docs/use/locks.md"), 7)...)
}

func TestDocumentedLockInGo(t *testing.T) {
	t.Parallel()
	_, code, _ := strings.Cut(read(t, "../../../docs/use/locks.md"), "```go\n")
	code, _, _ = strings.Cut(code, "```")
	program := filepath.Join(t.TempDir(), "lock.go")
	write(t, program, read(t, "testdata/lock_main.txt")+code)

	const want = `leader: web1 with token 1, my token 1
rival: true
first: context canceled
leader: web2 with token 2, my token 2
second: <nil>
free: true`
	if got := output(t, nil, "go", "run", program, startRecipeNode(t).base); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

// startRecipeNode starts a single node that serves HTTP and the Redis protocol.
func startRecipeNode(t *testing.T) *node {
	t.Helper()
	need(t, "bash", "curl")
	n := newNodes(t, 1)[0]
	n.args = append(n.args, "--redis", n.ip+":6379")
	n.start()
	awaitMembers(t, []*node{n}, 1)
	return n
}

// recipeSteps returns the console examples of a text, which must have count commands.
func recipeSteps(t *testing.T, text string, count int) []step {
	t.Helper()
	steps := tour(strings.ReplaceAll(text, "\n    ", " ")) // joins the lines of a command
	if len(steps) != count {
		t.Fatalf("found %d commands, want %d", len(steps), count)
	}
	return steps
}

// followRecipe runs steps against the node, and compares their output with the manual's.
func (n *node) followRecipe(t *testing.T, steps ...step) {
	t.Helper()
	for _, s := range steps {
		if out := n.runRecipeCommand(t, s.command); !s.want.MatchString(out) {
			t.Fatalf("$ %s\n%s\nwant %v", s.command, out, s.want)
		}
	}
}

// runRecipeCommand runs a command with the node's address in place of the default, and returns its output.
func (n *node) runRecipeCommand(t *testing.T, command string) string {
	t.Helper()
	local := strings.NewReplacer("localhost:8080", n.base, "redis-cli", "redis-cli -h "+n.ip,
		"thunderdb lock", binary+" lock --addr "+n.base)
	out, err := runScript(t, t.TempDir(), local.Replace(command))
	if err != nil {
		t.Fatal(err)
	}
	return plain(out)
}
