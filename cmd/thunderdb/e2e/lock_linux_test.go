package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/client/lock"
)

func addrsOf(nodes []*node) (addrs []string) {
	for _, n := range nodes {
		addrs = append(addrs, n.base)
	}
	return addrs
}

// restartOneByOne restarts each node after SIGTERM.
func restartOneByOne(t *testing.T, nodes []*node) {
	for _, n := range nodes {
		if err := n.stop(); err != nil {
			t.Fatal(err)
		}
		n.start()
		awaitMembers(t, nodes, len(nodes))
	}
}

// Locks with many tags use every executor, and their renewals go to every node.
func TestLocksSurviveTheFailureOfANode(t *testing.T) {
	t.Parallel()
	const ttl = 10 * time.Second
	nodes := startDurable(t, 3)
	var held []*lock.Lock
	for i := range 12 {
		db, err := client.New(addrsOf(nodes)...)
		if err != nil {
			t.Fatal(err)
		}
		defer db.Close()
		l, err := lock.Acquire(t.Context(), db, fmt.Sprint("job", i), lock.Options{TTL: ttl})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Release()
		held = append(held, l)
	}
	command := exec.Command(binary, "lock", "--addr", strings.Join(addrsOf(nodes), ","), "--ttl", ttl.String(), "command", "--", "cat")
	input, _ := command.StdinPipe()
	var said strings.Builder
	command.Stderr = &said
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	defer input.Close()

	outlastTTL := func() {
		t.Helper()
		expired := time.Now().Add(ttl + time.Second)
		await(t, time.Minute, func() error {
			for _, l := range held {
				if cause := context.Cause(l.Context()); cause != nil {
					t.Fatal(cause)
				}
				if l.Deadline().Before(expired) {
					return errors.New("a lock has not been renewed")
				}
			}
			return nil
		})
	}
	outlastTTL()
	for _, n := range nodes {
		n.signal(sigStop)
		outlastTTL()
		n.signal(sigCont)
		awaitMembers(t, nodes, 3)
		n.kill()
		outlastTTL()
		n.start()
		awaitMembers(t, nodes, 3)
	}
	restartOneByOne(t, nodes)
	outlastTTL()
	input.Close()
	if err := command.Wait(); err != nil {
		t.Errorf("%v: %s", err, &said)
	}
}

// contest is a file to which the holders of one lock keep appending their tokens. If two held it at once, a token would
// follow a greater one.
type contest struct {
	t     *testing.T
	file  string
	addrs []string

	mu      sync.Mutex
	holders map[int]*os.Process // the running thunderdb lock commands
}

func (c *contest) tokens() (tokens []int) {
	text, _ := os.ReadFile(c.file)
	for _, field := range strings.Fields(string(text)) {
		token, _ := strconv.Atoi(field)
		tokens = append(tokens, token)
	}
	return tokens
}

// awaitNewHolder waits until the lock has changed hands.
func (c *contest) awaitNewHolder() {
	c.t.Helper()
	before := len(slices.Compact(c.tokens()))
	await(c.t, 2*time.Minute, func() error {
		if len(slices.Compact(c.tokens())) == before {
			return errors.New("nobody has taken the lock")
		}
		return nil
	})
}

// contendByCommand works in a grandchild that ignores SIGTERM, and never ends by itself.
func (c *contest) contendByCommand(ctx context.Context) {
	const work = `trap "" TERM; while echo $THUNDERDB_FENCING_TOKEN >>"$0"; do sleep 0.05; done & wait`
	for ctx.Err() == nil {
		cmd := exec.CommandContext(ctx, binary, "lock", "--addr", strings.Join(c.addrs, ","), "--ttl", "4s", "job", "--", "sh", "-c", work, c.file)
		if cmd.Start() != nil {
			return
		}
		c.mu.Lock()
		c.holders[cmd.Process.Pid] = cmd.Process
		c.mu.Unlock()
		cmd.Wait()
	}
}

// contendInGo holds the lock briefly, once.
func (c *contest) contendInGo(ctx context.Context, db *client.Client) {
	l, err := lock.Acquire(ctx, db, "job", lock.Options{})
	if err != nil {
		return
	}
	defer l.Release()
	file, _ := os.OpenFile(c.file, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	defer file.Close()
	if l.Context().Err() == nil {
		fmt.Fprintln(file, l.Token())
	}
}

// holder waits until a command has the lock and works, and returns its process.
func (c *contest) holder(db *client.Client) (process *os.Process) {
	c.t.Helper()
	await(c.t, 2*time.Minute, func() error {
		holder, err := lock.Inspect(c.t.Context(), db, "job")
		var pid int
		fmt.Sscanf(holder.Text, "process %d", &pid)
		c.mu.Lock()
		defer c.mu.Unlock()
		process = c.holders[pid]
		if process == nil || !slices.Contains(c.tokens(), int(holder.Token)) {
			return fmt.Errorf("the holder is %+v: %w", holder, err)
		}
		return nil
	})
	return process
}

func TestContendersNeverHoldALockTogether(t *testing.T) {
	t.Parallel()
	nodes := startDurable(t, 3)
	c := &contest{t: t, file: filepath.Join(t.TempDir(), "tokens"), addrs: addrsOf(nodes), holders: map[int]*os.Process{}}
	db, err := client.New(c.addrs...)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	ctx, cancel := context.WithCancel(t.Context())
	var contenders sync.WaitGroup
	defer contenders.Wait()
	defer cancel()
	for range 3 {
		contenders.Go(func() { c.contendByCommand(ctx) })
		contenders.Go(func() { c.contendInGo(ctx, db) })
	}

	// A holder freezes, and so does a node.
	frozen := c.holder(db)
	frozen.Signal(sigStop)
	nodes[0].signal(sigStop)
	c.awaitNewHolder()
	frozen.Signal(sigCont)
	nodes[0].signal(sigCont)

	// A holder is killed, and so is a node.
	c.holder(db).Kill()
	nodes[1].kill()
	c.awaitNewHolder()

	// The majority is lost, until the holder has given up.
	doomed := c.holder(db)
	nodes[2].kill()
	await(t, time.Minute, func() error {
		if doomed.Signal(syscall.Signal(0)) == nil {
			return errors.New("the holder is still running")
		}
		return nil
	})
	expect(t, http.StatusServiceUnavailable, http.MethodGet, nodes[0].key("other"), "")
	nodes[1].start()
	nodes[2].start()
	c.awaitNewHolder()

	if tokens := slices.Compact(c.tokens()); !slices.IsSorted(tokens) || len(tokens) < 4 {
		t.Errorf("the holders wrote the tokens %v, want at least four that rise", tokens)
	}
}
