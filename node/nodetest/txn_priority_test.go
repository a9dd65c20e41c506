package nodetest

import (
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/txn/format"
)

// steadyWriter sends commands through every node without pause, and measures them.
type steadyWriter struct {
	running sync.WaitGroup
	stopped atomic.Bool

	mu      sync.Mutex // It guards the remaining fields.
	writes  int
	slowest time.Duration
}

func (c *txnCluster) writeSteadily(commands ...[]string) *steadyWriter {
	w := new(steadyWriter)
	for _, name := range three {
		w.running.Go(func() {
			conn := c.dial(name)
			defer conn.close()
			for !w.stopped.Load() {
				began := time.Now()
				if replies := conn.pipeline(commands...); failed(replies[len(replies)-1]) {
					c.t.Errorf("a writer got %q", replies)
					return
				}
				w.mu.Lock()
				w.writes++
				w.slowest = max(w.slowest, time.Since(began))
				w.mu.Unlock()
			}
		})
	}
	return w
}

func (w *steadyWriter) stop() {
	w.stopped.Store(true)
	w.running.Wait()
}

// watchLoop increments a counter some times, guarded by the key "busy".
func (r *redisConn) watchLoop(read, write []string, times, maxAttempts int) {
	for attempts := 0; times > 0 && attempts < maxAttempts; attempts++ {
		r.pipeline([]string{"WATCH", "busy"})
		count, _ := strconv.Atoi(r.pipeline(read)[0])
		commands := [][]string{append(write[:len(write):len(write)], strconv.Itoa(count+1))}
		if write[1] != "busy" {
			commands = append(commands, []string{"SET", "busy", "mine"})
		}
		if r.multi(commands...) != "nil" {
			times--
		}
	}
}

func TestWatchLoopsProgressBesideWriters(t *testing.T) {
	t.Parallel()
	const times, maxAttempts = 15, 45
	for name, test := range map[string]struct {
		replicas, padding  int
		other, read, write string
	}{
		"blind writes": {3, 0, "SET busy v", "GET count", "SET count"},
		"two tags":     {3, 0, "APPEND busy v", "GET {a}count", "SET {a}count"},
		"small hash":   {3, 0, "HINCRBY busy other 1", "HGET busy count", "HSET busy count"},
		"large hash":   {3, 40, "HINCRBY busy other 1", "HGET busy count", "HSET busy count"},

		// These need a journal anyway.
		"two keys on two replicas":   {2, 0, "SET busy v", "GET count", "SET count"},
		"large hash on two replicas": {2, 40, "HINCRBY busy other 1", "HGET busy count", "HSET busy count"},
	} {
		distantRounds(t, name, Options{Replicas: test.replicas}, func(t *testing.T, c *txnCluster) {
			c.someExecutor()
			for i := range test.padding {
				c.expect("1", "n1", "HSET", "busy", fmt.Sprint(i), pad("v"))
			}
			others := c.writeSteadily(elements(test.other))
			var loops sync.WaitGroup
			for _, through := range three {
				loops.Go(func() {
					conn := c.dial(through)
					defer conn.close()
					conn.watchLoop(elements(test.read), elements(test.write), times, maxAttempts)
				})
			}
			loops.Wait()
			others.stop()
			c.expect(fmt.Sprint(len(three)*times), "n1", elements(test.read)...)
			if others.slowest > 150*time.Millisecond {
				t.Errorf("another writer waited for %v", others.slowest)
			}
		})
	}
}

func TestWatchWithoutExecHardlyDelaysWriters(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		const period = 3 * time.Second
		c.someExecutor()
		abandonWatches := func(failures int) *steadyWriter {
			others := c.writeSteadily(elements("MSET busy v other v"))
			defer others.stop()
			for began := time.Now(); time.Since(began) < period; {
				conn := c.dial("n2")
				t.Cleanup(conn.close)
				conn.watchLoop(elements("GET count"), elements("SET count"), 1, failures)
				conn.pipeline(elements("WATCH busy"))
			}
			return others
		}
		usual := abandonWatches(3)
		delayed := abandonWatches(4) // That many failures earn priority.
		if delayed.writes < usual.writes*3/4 || delayed.slowest > 100*time.Millisecond {
			t.Errorf("%d writes instead of %d, and the slowest took %v", delayed.writes, usual.writes, delayed.slowest)
		}
	})
}

func TestContendedWatchKeepsItsKeyIndependentOfTheJournal(t *testing.T) {
	t.Parallel()
	for _, replicas := range []int{1, 2} {
		txnRounds(t, fmt.Sprint(replicas, " replicas "), Options{Replicas: replicas}, func(t *testing.T, c *txnCluster) {
			victims := c.majorityOf(format.HeadKey(0))
			through := namesExcept(three, victims)[0]
			key := c.survivingKeys("k", 1, victims)[0]
			c.someExecutor()
			conn := c.dial(through)
			defer conn.close()
			for range 4 { // That many failures could earn priority.
				conn.pipeline([]string{"WATCH", key})
				c.expect("OK", through, "SET", key, "theirs")
				if got := conn.multi([]string{"SET", key, "mine"}); got != "nil" {
					t.Fatalf("EXEC after a change = %s, want nil", got)
				}
			}
			conn.pipeline([]string{"WATCH", key})
			c.Kill(victims[0])
			c.expect("theirs", through, "GET", key)
		})
	}
}
