package e2e

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestDocumentedSwapKeepsTheTTL(t *testing.T) {
	t.Parallel()
	steps := recipeSteps(t, recipeSection(t, "http.md", "Compare-and-swap"), 2)
	create, swap := steps[0], steps[1]
	n := startRecipeNode(t)
	expiry := func() string {
		return n.runRecipeCommand(t, "curl -fsS -o /dev/null -w '%header{ThunderDB-Expires}' localhost:8080/v1/kv/invite")
	}

	n.followRecipe(t, create)
	before := expiry()
	n.followRecipe(t, swap)
	if after := expiry(); before == "" || after != before {
		t.Errorf("the swap changed the expiry from %q to %q", before, after)
	}
	if out := n.runRecipeCommand(t, swap.command); out != `{"result":null}` {
		t.Errorf("a swap of an outdated value returned %q", out)
	}
}

func TestDocumentedTransfer(t *testing.T) {
	t.Parallel()
	startRecipeNode(t).followRecipe(t, recipeSteps(t, recipeSection(t, "http.md", "Transactions"), 2)...)
}

func TestDocumentedReplacementOfATree(t *testing.T) {
	t.Parallel()
	startRecipeNode(t).followRecipe(t, recipeSteps(t, recipeSection(t, "http.md", "Replace a tree"), 2)...)
}

func TestDocumentedIdempotentWriteAppliesOnce(t *testing.T) {
	t.Parallel()
	steps := recipeSteps(t, recipeSection(t, "http.md", "An idempotent write with an index"), 2)
	n := startRecipeNode(t)
	n.followRecipe(t, steps...)
	if out := n.runRecipeCommand(t, steps[0].command); !strings.Contains(out, `"succeeded":false`) {
		t.Errorf("a retry returned %q", out)
	}
	if count := n.runRecipeCommand(t, "curl localhost:8080/v1/kv/order-count"); count != "1" {
		t.Errorf("the count is %q after a retry, want 1", count)
	}
}

func TestDocumentedServiceRegistration(t *testing.T) {
	t.Parallel()
	steps := recipeSteps(t, recipeSection(t, "watch.md", "Register services"), 4)
	n := startRecipeNode(t)
	n.followRecipe(t, steps...)
	if out := n.runRecipeCommand(t, steps[2].command); !strings.Contains(out, `"keys":[]`) {
		t.Errorf("after the instance has stopped, the listing is %q", out)
	}
	if out := n.runRecipeCommand(t, strings.Replace(steps[1].command, " -f ", " ", 1)); !strings.Contains(out, `"status":404`) {
		t.Errorf("a renewal after the instance has stopped returned %q", out)
	}
}

func TestDocumentedBatchAndListings(t *testing.T) {
	t.Parallel()
	_, section, _ := strings.Cut(read(t, "../../../docs/use/http.md"), "\n## Many keys\n")
	startRecipeNode(t).followRecipe(t, recipeSteps(t, section, 9)...)
}

func TestDocumentedSession(t *testing.T) {
	t.Parallel()
	const key = "session/9f2c"
	steps := recipeSteps(t, read(t, "../../../docs/use/sessions.md"), 7)
	n := startRecipeNode(t)
	c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", ReadTimeout: time.Minute})
	defer c.Close()

	// Creating, renewing, reading and saving the session each set its TTL.
	save, swap := steps[3], steps[4]
	for _, s := range steps[:5] {
		n.followRecipe(t, s)
		if ttl, err := c.TTL(t.Context(), key).Result(); err != nil || ttl < 20*time.Minute {
			t.Fatalf("after %s, the TTL is %v (%v)", s.command, ttl, err)
		}
		doRedis(t, c, "GETEX", key, "EX", 600)
	}
	if out := n.runRecipeCommand(t, swap.command); !strings.Contains(out, `"succeeded":false`) {
		t.Errorf("a compare-and-swap of an outdated value returned %q", out)
	}
	n.followRecipe(t, steps[5:]...)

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

// recipeSection returns the text below a heading of a guide for applications, up to the next heading.
func recipeSection(t *testing.T, page, heading string) string {
	t.Helper()
	_, section, _ := strings.Cut(read(t, "../../../docs/use/"+page), "# "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n#")
	return section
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
