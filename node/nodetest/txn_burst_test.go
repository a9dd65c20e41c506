package nodetest

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/skew"
)

// opPace gives executors a capacity, although computing takes no simulated time. The zero value delays nothing.
type opPace struct {
	perOp atomic.Int64 // a duration

	mu        sync.Mutex // guards busyUntil
	busyUntil time.Time
}

func (p *opPace) wait(ops int) {
	perOp := p.perOp.Load()
	if perOp == 0 {
		return
	}
	p.mu.Lock()
	wait := max(0, time.Until(p.busyUntil)) + time.Duration(int64(ops)*perOp)
	p.busyUntil = time.Now().Add(wait)
	p.mu.Unlock()
	time.Sleep(wait)
}

// busyScenario runs nodes with the limits of a server, whose executors take some time for each operation on the stores.
func busyScenario(t *testing.T, names []string, perOp time.Duration, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newCheckedCluster(t, Options{Timeout: skew.Timeout, Partitions: 16})
		c.realSizes = true
		for _, name := range names {
			c.Start(name)
		}
		c.AwaitSettled()
		c.someExecutor()
		c.pace.perOp.Store(int64(perOp))
		defer c.pace.perOp.Store(0)
		run(t, c)
	})
}

func keysWithPrefix(prefix string, count int) (keys []string) {
	for _, number := range oneTo(count) {
		keys = append(keys, prefix+number)
	}
	return keys
}

// burstKeys is how many keys each client of a burst writes.
const burstKeys = 200

// burst lets clients write their own keys at the same moment, and returns the replies that are errors.
func (c *txnCluster) burst(clients int, write func(c *txnCluster, through, prefix string) []string) (failures []string) {
	names := c.Live()
	replies := make([][]string, clients)
	var running sync.WaitGroup
	for i := range clients {
		running.Go(func() { replies[i] = write(c, names[i%len(names)], fmt.Sprint(i, ":")) })
	}
	running.Wait()
	return slices.DeleteFunc(slices.Concat(replies...), func(reply string) bool { return !failed(reply) })
}

func burstOfSETs(c *txnCluster, through, prefix string) []string {
	return c.pipeline(through, onEach(keysWithPrefix(prefix, burstKeys), "SET", "v")...)
}

// The burst takes three timeouts, so most of its clients must wait before theirs starts.
func TestBurstOfWideWritesWaitsForTheExecutor(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes []string
		write func(c *txnCluster, through, prefix string) []string
	}{
		"pipelines": {three, burstOfSETs},
		"MSET on one node": {three[:1], func(c *txnCluster, through, prefix string) []string {
			return []string{c.do(through, msetAll(keysWithPrefix(prefix, burstKeys), "v")...)}
		}},
		"MULTI": {three, func(c *txnCluster, through, prefix string) []string {
			conn := c.dial(through)
			defer conn.close()
			return []string{conn.multi(onEach(keysWithPrefix(prefix, burstKeys), "SET", "v")...)}
		}},
		"scripts that compute their keys": {three[:1], func(c *txnCluster, through, prefix string) []string {
			const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, 'v') end"
			return []string{c.do(through, "EVAL", script, "2", "a", "b", prefix, fmt.Sprint(burstKeys))}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			busyScenario(t, test.nodes, 400*time.Microsecond, func(t *testing.T, c *txnCluster) {
				stop := c.expectOthersGetThrough(5 * time.Second)
				defer stop()
				if failures := c.burst(100, test.write); len(failures) > 0 {
					t.Errorf("%d replies are errors, such as %s", len(failures), failures[0])
				}
			})
		})
	}
}

func TestLongQueueSendsNoTransactionToTheBackground(t *testing.T) {
	busyScenario(t, three, 0, func(t *testing.T, c *txnCluster) {
		failures := c.burst(24, func(c *txnCluster, through, prefix string) []string {
			conn := c.dial(through)
			defer conn.close()
			return []string{conn.multi(onEach(keysWithPrefix(prefix, 600), "SET", "v")...)}
		})
		if runs := c.backgroundRuns(); runs > 0 || len(failures) > 0 {
			t.Errorf("%d transactions ran in the background, and %d failed", runs, len(failures))
		}
	})
}

// expectOthersGetThrough repeats small commands until stop is called, and limits their simulated latency.
func (c *txnCluster) expectOthersGetThrough(limit time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	for _, command := range [][]string{
		{"GET", "other"},
		{"SET", "plain", "v"},
		msetAll(keysWithPrefix("few", 2), "v"),
		msetAll(keysWithPrefix("several", 20), "v"),
		{"EVAL", "redis.call('INCR', KEYS[1]) return redis.call('INCR', KEYS[2])", "2", "x", "y"},
	} {
		running.Go(func() {
			for sleep.For(ctx, time.Second) {
				began := time.Now()
				reply := c.do("n1", command...)
				if took := time.Since(began); failed(reply) || took > limit {
					c.t.Errorf("another client's %s of %d arguments took %v, and returned %s", command[0], len(command), took, reply)
					return
				}
			}
		})
	}
	return func() {
		cancel()
		running.Wait()
	}
}

// The timeout of an HTTP request includes its wait, so some are refused. None may have an unknown outcome.
func TestBurstOfHTTPTransactionsIsServedOrRefused(t *testing.T) {
	busyScenario(t, three, 400*time.Microsecond, func(t *testing.T, c *txnCluster) {
		refusals := c.burst(100, func(c *txnCluster, through, prefix string) []string {
			var puts []map[string]string
			for _, key := range keysWithPrefix(prefix, burstKeys) {
				puts = append(puts, map[string]string{"op": "put", "key": key, "value": "v"})
			}
			body, _ := json.Marshal(map[string]any{"then": puts})
			dial := func(context.Context, string, string) (net.Conn, error) { return c.process(through).http.connect(), nil }
			client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
			response, err := client.Post("http://localhost/v1/txn", "application/json", strings.NewReader(string(body)))
			if err != nil {
				return []string{"-" + err.Error()}
			}
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return nil
			}
			return []string{"-" + response.Status}
		})
		slices.Sort(refusals)
		if kinds := slices.Compact(slices.Clone(refusals)); !slices.Equal(kinds, []string{"-429 Too Many Requests"}) || len(refusals) == 100 {
			t.Errorf("%d of 100 transactions failed, with %q", len(refusals), kinds)
		}
	})
}

func TestTimeToLiveCountsFromTheAdmissionOfItsPipeline(t *testing.T) {
	busyScenario(t, three, 400*time.Microsecond, func(t *testing.T, c *txnCluster) {
		failures := c.burst(60, func(c *txnCluster, through, prefix string) []string {
			keys := keysWithPrefix(prefix, burstKeys)
			replies := c.pipeline(through, onEach(keys, "SET", "v", "EX", "12")...)
			if last := keys[len(keys)-1]; c.do(through, "EXISTS", last) != "1" {
				replies = append(replies, "-"+last+" has expired")
			}
			return replies
		})
		if len(failures) > 0 {
			t.Errorf("%d replies are errors, such as %s", len(failures), failures[0])
		}
	})
}
