package nodetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

// These tests are about pipelines that replace large values.

// byteCountingStore adds up the values that it is asked to store.
type byteCountingStore struct {
	*store
	bytes *atomic.Int64
}

func (s byteCountingStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	for i := range entries {
		s.bytes.Add(int64(len(entries[i].Value)))
	}
	return s.store.Apply(ctx, entries, done)
}

// largeCluster has the limits of a server, and counts the bytes that its nodes store.
type largeCluster struct {
	*txnCluster
	stored atomic.Int64
}

func largeScenario(t *testing.T, name string, nodes int, run func(t *testing.T, c *largeCluster)) {
	t.Helper()
	t.Run(fmt.Sprint(name, ", ", nodes, " nodes"), func(t *testing.T) {
		t.Parallel()
		Bubble(t, func(t *testing.T) {
			c := &largeCluster{txnCluster: newCheckedCluster(t, Options{Partitions: 16, Replicas: min(nodes, 3)})}
			c.realSizes = true
			c.wrapStore = func(s *store) kv.Store { return byteCountingStore{s, &c.stored} }
			for _, name := range five[:nodes] {
				c.Start(name)
			}
			c.AwaitSettled()
			c.Await("transactions", c.process("n1").layer.Enabled)
			c.someExecutor()
			run(t, c)
		})
	})
}

// fill gives a value of some size to every step-th key from k1 to k<count>.
func (c *largeCluster) fill(count, step, size int) {
	value := strings.Repeat("v", size)
	for i := step; i <= count; i += step {
		c.expect("OK", "n1", "SET", fmt.Sprint("k", i), value)
	}
	c.Pass(2 * time.Second)
}

// pipelineCost is what a pipeline and its write-backs have cost. stored is for each replica.
type pipelineCost struct{ stored, fetched, commits int64 }

func (c *largeCluster) measure(commands [][]string) (replies []string, cost pipelineCost) {
	commits := func(s txn.Stats) int64 { return s.Commits }
	c.stored.Store(0)
	c.fetched.Store(0)
	before := c.total(commits)
	replies = c.pipeline("n1", commands...)
	cost.commits = c.total(commits) - before
	c.Pass(2 * time.Second)
	cost.stored = c.stored.Load() / int64(c.opts.Replicas)
	cost.fetched = c.fetched.Load()
	return replies, cost
}

func TestPipelineDoesNotCopyTheLargeValuesThatItReplaces(t *testing.T) {
	t.Parallel()
	const count = 40
	for _, test := range []struct {
		lines, replies, after string
		nodes, size           int
	}{
		{"SET k# x", "OK", "x", 1, 1 << 20},
		{"SET k# x", "OK", "x", 3, 250_000},
		{"SET k# x", "OK", "x", 5, 250_000},
		{"SET k# x", "OK", "x", 3, 50_000},
		{"SET k# x XX", "OK", "x", 1, 250_000},
		{"SETEX k# 99 x", "OK", "x", 1, 250_000},
		{"DEL k#", "1", "nil", 3, 250_000},
		{"UNLINK k#", "1", "nil", 1, 50_000},
		{"SET k# x;INCR n#", "OK;1", "x", 3, 250_000},
		{"INCR n#;DEL k#;PUBLISH room x", "1;1;0", "nil", 1, 250_000},
		{"MULTI;DEL k#;SET k# x;EXEC", "OK;QUEUED;QUEUED;[1 OK]", "x", 1, 250_000},
	} {
		largeScenario(t, fmt.Sprint(test.lines, ", ", test.size), test.nodes, func(t *testing.T, c *largeCluster) {
			c.fill(count, 1, test.size)
			got, cost := c.measure(repeated(test.lines, count))
			if want := slices.Repeat(strings.Split(test.replies, ";"), count); !slices.Equal(got, want) {
				t.Errorf("got %.40q, want %q", got, want)
			}
			// On five nodes, each coordinator returns some values.
			if mayFetch := int64(max(2<<20, test.nodes<<20)); cost.stored > 50_000 || cost.fetched > mayFetch {
				t.Errorf("replacing %d bytes costs %+v", count*test.size, cost)
			}
			c.expectEach(test.after, "n1", repeated("GET k#", count))
		})
	}
}

func TestFewLargeValuesOnlyDivideAPipeline(t *testing.T) {
	t.Parallel()
	const count, step = 200, 60
	for _, lines := range []string{"SET k# x", "SET k# x;INCR n"} {
		largeScenario(t, lines, 3, func(t *testing.T, c *largeCluster) {
			c.fill(count, step, 250_000)
			got, cost := c.measure(repeated(lines, count))
			if cost.stored > 100_000 || cost.commits < count/step || cost.commits > 3*count/step {
				t.Errorf("it costs %+v", cost)
			}
			got = slices.DeleteFunc(got, func(reply string) bool { return reply == "OK" })
			if len(got) > 0 && !slices.Equal(got, oneTo(count)) {
				t.Errorf("the other replies are %q", got)
			}
			c.expectEach("x", "n2", repeated("GET k#", count))
		})
	}
}

func TestPipelineKeepsItsOrderAroundLargeValues(t *testing.T) {
	t.Parallel()
	const count = 40
	for _, at := range []int{0, count - 1} {
		largeScenario(t, fmt.Sprint("at ", at), 3, func(_ *testing.T, c *largeCluster) {
			keys := c.farAndNear("k", count)
			c.expect("OK", "n2", "SET", keys[at], strings.Repeat("v", 250_000))
			c.expectWritesInOrder("n1", "n2", keys, setFlag)
		})
	}
}

func TestPipelineStaysOneTransactionIfThatCopiesLittle(t *testing.T) {
	t.Parallel()
	const count = 8
	for name, test := range map[string]struct {
		lines      string
		step, size int
	}{
		"small values":         {"SET k# x", 1, 16_000},
		"one large value":      {"SET k# x", count, 100_000},
		"equally large writes": {"SET k# " + strings.Repeat("x", 1000), 1, 18_000},
		"parts of values":      {"SETBIT k# 1 0;EXPIRE k# 99", 1, 50_000},
	} {
		largeScenario(t, name, 3, func(t *testing.T, c *largeCluster) {
			c.fill(count, test.step, test.size)
			if got, cost := c.measure(repeated(test.lines, count)); slices.ContainsFunc(got, failed) || cost.commits != 1 {
				t.Errorf("got %q for %+v", got, cost)
			}
		})
	}
}

func TestMSETsOverLargeValuesDoNotShareATimeout(t *testing.T) {
	t.Parallel()
	const count = 12
	largeScenario(t, "", 1, func(t *testing.T, c *largeCluster) {
		c.fill(count, 1, 1<<20)
		got, cost := c.measure(repeated("MSET k# x other# x", count))
		if !slices.Equal(got, slices.Repeat([]string{"OK"}, count)) || cost.commits < count {
			t.Errorf("got %q for %+v", got, cost)
		}
		c.expectEach("x", "n1", repeated("GET k#", count))
	})
}
