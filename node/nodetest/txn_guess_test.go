package nodetest

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"
)

// setAll stores a value under prefix1, prefix2 and so on.
func (c *txnCluster) setAll(name, prefix string, count int, value func(i int) string) {
	c.t.Helper()
	var args []string
	for i := 1; i <= count; i++ {
		args = append(args, fmt.Sprint(prefix, i), value(i))
	}
	c.setEach(name, args...)
}

func TestComputedKeysAreFetchedTogether(t *testing.T) {
	t.Parallel()
	// Each key names a second one, so one guess cannot find them all.
	const deleteBoth = `local n = 0
		for i = 1, ARGV[1] do local other = redis.call('GETDEL', 'job:'..i) if other then n = n + redis.call('DEL', other) end end
		return n`
	for keys, mostFetches := range map[int]int64{100: 6, 1500: 60} {
		txnRounds(t, fmt.Sprint(keys, "-"), Options{}, func(t *testing.T, c *txnCluster) {
			_, others := c.someExecutor()
			c.setAll(others[0], "job:", keys, func(i int) string { return fmt.Sprint("log:", i) })
			c.setAll(others[0], "log:", keys, strconv.Itoa)
			before := c.fetches.Load()
			c.expect(strconv.Itoa(keys), others[0], "EVAL", deleteBoth, "2", "a", "b", strconv.Itoa(keys))
			if fetches := c.fetches.Load() - before; fetches > mostFetches {
				t.Errorf("%d fetches, want at most %d", fetches, mostFetches)
			}
			c.expect("0", others[1], "EXISTS", "job:1", "log:1", fmt.Sprint("log:", keys))
		})
	}
}

func TestWrongGuessesChangeNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ script, want string }{
		"a loop":        {"while redis.call('EXISTS', 'k'..ARGV[1]) == 0 do end return 'left'", "left"},
		"an error":      {"return redis.call('GET', 'k'..ARGV[1]) + 1", "42"},
		"a write":       {"if not redis.call('GET', 'k'..ARGV[1]) then redis.call('SET', KEYS[1], 'wrong') end return 'OK'", "OK"},
		"its own write": {"redis.call('RPUSH', 'new'..ARGV[1], 'a') return redis.call('LPOP', 'new'..ARGV[1])", "a"},
		"a chain":       {"local k = 1 for i = 1, 40 do k = redis.call('GET', 'k'..k) end return k", "41"},
	} {
		for _, long := range []int64{0, 1} {
			txnRounds(t, fmt.Sprint(name, ", long ", long, "-"), Options{}, func(t *testing.T, c *txnCluster) {
				_, others := c.someExecutor()
				c.setAll(others[0], "k", 40, func(i int) string { return strconv.Itoa(i + 1) })
				c.longEvery.Store(long)
				// The first keys make a background run start to guess.
				script := "for i = 1, 10 do redis.call('GET', 'none'..i) end " + test.script
				c.expect(test.want, others[0], "EVAL", script, "2", "a", "b", "40")
				c.expect("nil", others[1], "GET", "a")
			})
		}
	}
}

func TestScriptOnManyComputedKeysOverASlowNetwork(t *testing.T) {
	t.Parallel()
	// The smaller one must do with the usual time, and the larger one must get more.
	for keys, least := range map[int]time.Duration{2_000: 0, 18_000: 10 * time.Second} {
		txnRounds(t, fmt.Sprint(keys, "-"), Options{Timeout: 10 * time.Second}, func(t *testing.T, c *txnCluster) {
			executor, others := c.someExecutor()
			for _, other := range others {
				c.Network().Transit(executor, other, Transit{Delay: 60 * time.Millisecond})
			}
			began, last := time.Now(), strconv.Itoa(keys)
			c.expect("OK", others[0], "EVAL", "for i = 1, ARGV[1] do redis.call('SET', 'k'..i, i) end return 'OK'", "2", "a", "b", last)
			if took := time.Since(began); took < least {
				t.Errorf("it took only %v, so the test shows nothing", took)
			}
			c.expect(last, others[1], "GET", "k"+last)
		})
	}
}

// dequeue is asynq's: it pops an ID, and then marks the job's hash.
const dequeue = `local id = redis.call('RPOPLPUSH', KEYS[1], KEYS[2])
	if id then redis.call('HSET', 'job:'..id, 'state', 'active') end
	return id`

func TestQueueClaimsItsNextJobsAhead(t *testing.T) {
	t.Parallel()
	const jobs = 200
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.expect(strconv.Itoa(jobs), others[0], append([]string{"LPUSH", "pending"}, oneTo(jobs)...)...)
		conn, before := c.dial(others[0]), c.claimSteps.Load()
		defer conn.close()
		for _, id := range oneTo(jobs - 20) {
			if got := conn.pipeline([]string{"EVAL", dequeue, "2", "pending", "active"})[0]; got != id {
				t.Fatalf("got job %s, want %s", got, id)
			}
		}
		if steps := c.claimSteps.Load() - before; steps > jobs/8 {
			t.Errorf("%d round trips to claim keys", steps)
		}
		// The jobs that were only predicted are unchanged, and their claims are released.
		c.expect("20", others[1], "LLEN", "pending")
		c.expect("0", others[1], "EXISTS", fmt.Sprint("job:", jobs-19))
		c.awaitNoClaims()
	})
}

func TestUnusedPredictionsStop(t *testing.T) {
	t.Parallel()
	const requests = 150
	// Another argument leads to another key, so repeating a request predicts nothing.
	const script = `redis.call('SET', 'k'..ARGV[1]..':'..redis.call('INCR', KEYS[1]), 1) return 1`
	txnScenario(t, Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		conn, runs := c.dial(others[0]), c.process(executor).layer.Stats().Runs
		defer conn.close()
		for _, arg := range oneTo(requests) {
			if got := conn.pipeline([]string{"EVAL", script, "2", "counter", "b", arg}); !slices.Equal(got, []string{"1"}) {
				t.Fatalf("got %q", got)
			}
		}
		runs = c.process(executor).layer.Stats().Runs - runs
		if runs > 2*requests+requests/4 {
			t.Errorf("%d requests took %d runs", requests, runs)
		}
	})
}
