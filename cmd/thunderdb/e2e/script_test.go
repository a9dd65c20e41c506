package e2e

import (
	"bufio"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

const (
	// lockSlots is the number of keys per library, so that the killed node coordinates some.
	lockSlots = 12
	rateLimit = 40 // per key
)

// ticketLog collects the numbers that clients draw from counters. If a lock had two holders, or an
// increment was lost or doubled, a counter's numbers are not 1, 2, 3 and so on.
type ticketLog struct {
	mu    sync.Mutex
	drawn map[string][]int // by library and slot
}

func (l *ticketLog) add(library string, slot, n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	counter := fmt.Sprint(library, " ", slot)
	l.drawn[counter] = append(l.drawn[counter], n)
}

// awaitProgress waits until all counters have advanced.
func (l *ticketLog) awaitProgress(t *testing.T) {
	l.mu.Lock()
	before := maps.Clone(l.drawn)
	l.mu.Unlock()
	await(t, 2*time.Minute, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, library := range []string{"redis-py", "django-lock", "django-incr", "php", "redsync"} {
			for slot := range lockSlots {
				if counter := fmt.Sprint(library, " ", slot); len(l.drawn[counter]) < len(before[counter])+6 && !t.Failed() {
					return fmt.Errorf("%s is stuck", counter)
				}
			}
		}
		return nil
	})
}

func TestLocksAndRateLimitsSurviveANode(t *testing.T) {
	t.Parallel()
	need(t, "php", "/usr/bin/python3")
	nodes := newNodes(t, 3)
	var clients []*redis.Client
	for _, n := range nodes {
		n.args = append(n.args, "--redis", n.ip+":6379")
		if n != nodes[0] {
			n.args = append(n.args, "--join", nodes[0].ip+":7946")
		}
		n.start()
		c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379"})
		defer c.Close()
		clients = append(clients, c)
	}
	awaitMembers(t, nodes, 3)
	loaded := redis.NewScript("return redis.call('incr', KEYS[1])")
	await(t, time.Minute, func() error { return loaded.Load(t.Context(), clients[0]).Err() })

	tickets := &ticketLog{drawn: map[string][]int{}}
	var allowed sync.Map
	var workers sync.WaitGroup
	running, stop := context.WithCancel(t.Context())
	defer workers.Wait()
	defer stop()
	for i := 1; i < 3; i++ {
		workers.Go(func() { drawByProgram(running, t, tickets, "/usr/bin/python3", "testdata/locks.py", nodes[i].ip) })
		workers.Go(func() { drawByProgram(running, t, tickets, "php", "testdata/locks.php", nodes[i].ip) })
		workers.Go(func() { drawByRedsync(running, t, tickets, clients[i]) })
		workers.Go(func() { exhaustRateLimits(running, t, &allowed, clients[i]) })
	}
	tickets.awaitProgress(t)
	nodes[0].kill()
	tickets.awaitProgress(t)
	stop()
	workers.Wait()

	for counter, numbers := range tickets.drawn {
		slices.Sort(numbers)
		if n := len(numbers); numbers[n-1] != n || len(slices.Compact(slices.Clone(numbers))) != n {
			t.Errorf("%s issued %d", counter, numbers)
		}
	}
	for key, count := range allowed.Range {
		if n := count.(*atomic.Int64).Load(); n != rateLimit {
			t.Errorf("%s allowed %d requests, want %d", key, n, rateLimit)
		}
	}
	if n, err := loaded.EvalSha(t.Context(), clients[1], []string{"n"}).Int(); n != 1 || err != nil {
		t.Errorf("the script loaded through the killed node returned %d, %v", n, err)
	}
}

// drawByProgram runs a program that prints "library slot number" until its input ends.
func drawByProgram(running context.Context, t *testing.T, tickets *ticketLog, interpreter, program, host string) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, interpreter, program, host, strconv.Itoa(lockSlots))
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Error(err)
		return
	}
	context.AfterFunc(running, func() { in.Close() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var library string
		var slot, n int
		if _, err := fmt.Sscan(lines.Text(), &library, &slot, &n); err != nil {
			t.Errorf("%s: %s", program, lines.Text())
			continue
		}
		tickets.add(library, slot, n)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("%s: %v", program, err)
	}
}

func drawByRedsync(running context.Context, t *testing.T, tickets *ticketLog, c *redis.Client) {
	locks := redsync.New(goredis.NewPool(c))
	for running.Err() == nil {
		slot := rand.IntN(lockSlots)
		lock, counter := locks.NewMutex(fmt.Sprint("redsync:lock:", slot)), fmt.Sprint("redsync:", slot)
		if err := lock.Lock(); err != nil {
			t.Errorf("redsync: lock: %v", err)
			return
		}
		n, _ := c.Get(t.Context(), counter).Int()
		_, extendErr := lock.Extend()
		setErr := c.Set(t.Context(), counter, n+1, 0).Err()
		if released, err := lock.Unlock(); !released || extendErr != nil || setErr != nil {
			t.Errorf("redsync: extend: %v; set: %v; unlock: %v", extendErr, setErr, err)
			return
		}
		tickets.add("redsync", slot, n+1)
	}
}

// exhaustRateLimits uses up one key's limit after another, and counts the requests allowed.
func exhaustRateLimits(running context.Context, t *testing.T, allowed *sync.Map, c *redis.Client) {
	limiter, limit := redis_rate.NewLimiter(c), redis_rate.Limit{Rate: 1, Period: time.Hour, Burst: rateLimit}
	for i := 0; running.Err() == nil; i++ {
		key := fmt.Sprint("user:", i)
		count, _ := allowed.LoadOrStore(key, new(atomic.Int64))
		for range rateLimit + 1 {
			result, err := limiter.Allow(t.Context(), key, limit)
			if err != nil {
				t.Errorf("redis_rate: %v", err)
				return
			}
			count.(*atomic.Int64).Add(int64(result.Allowed))
		}
	}
}
