package nodetest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/txn"
)

const zoneRoundTrip = 2 * time.Millisecond

// distantRounds runs a scenario once the nodes know that they are zoneRoundTrip apart.
func distantRounds(t *testing.T, name string, opts Options, run func(t *testing.T, c *txnCluster)) {
	t.Helper()
	opts.Transit = &Transit{Delay: zoneRoundTrip / 2}
	opts.Timeout = skew.Timeout
	txnRounds(t, name, opts, func(t *testing.T, c *txnCluster) {
		c.Pass(10 * time.Second)
		run(t, c)
	})
}

// shortPipeline returns 20 commands on new keys, and their replies.
func shortPipeline(prefix string) (commands [][]string, want []string) {
	for i := range 4 {
		key := fmt.Sprint(prefix, i)
		commands = append(commands, []string{"INCR", key}, []string{"GET", key + "s"}, []string{"HSET", key + "h", "f", "v"},
			[]string{"SET", key + "s", "v"}, []string{"GET", key})
		want = append(want, "1", "nil", "1", "OK", "1")
	}
	return commands, want
}

func TestMixedPipelineIsOneRequestWithItsFirstCommand(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		requests := func(s txn.Stats) int64 { return s.Requests }
		commits := func(s txn.Stats) int64 { return s.Commits }
		requestsBefore := c.total(requests)
		commitsBefore := c.total(commits)
		commands, want := shortPipeline("k")
		if got := c.pipeline(others[0], commands...); !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
		ran := c.total(requests) - requestsBefore
		committed := c.total(commits) - commitsBefore
		if ran != int64(len(commands)) || committed != 1 {
			t.Errorf("executors ran %d of %d commands in %d commits", ran, len(commands), committed)
		}
		if info := c.do(others[0], "INFO", "stats"); !strings.Contains(info, "keyspace_hits:4\r\nkeyspace_misses:4\r\n") {
			t.Errorf("after 4 GETs of existing keys and 4 of missing ones, INFO has %q", info)
		}
	})
}

func TestMultiThatDeletesAMissingKeyAbortsNoWatch(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		watcher := c.dial(others[1])
		defer watcher.close()
		deleter := c.dial(others[0])
		defer deleter.close()
		watcher.pipeline([]string{"WATCH", "missing"})
		if got := deleter.multi([]string{"DEL", "missing"}, []string{"GET", "other"}); got != "[0 nil]" {
			t.Errorf("the deletion returned %s", got)
		}
		if got := watcher.multi([]string{"INCR", "missing"}); got != "[1]" {
			t.Errorf("the watcher's EXEC returned %s", got)
		}
	})
}

func TestReadFromOneReplicaNeedsNoExecutor(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		must(t, c.Put(others[0], "claimed", "old", "all"))
		c.expect("OK", others[0], "MSET", "claimed", "new", "other", "new")
		if got, err := c.Get(others[0], "claimed", "one"); got != "new" {
			t.Errorf("with the executor: got %q, %v", got, err)
		}
		c.Kill(executor)
		c.Kill(others[1])
		if got, err := c.Get(others[0], "claimed", "one"); got != "old" && got != "new" {
			t.Errorf("without a majority: got %q, %v", got, err)
		}
		if got, err := c.Get(others[0], "claimed", "quorum"); err == nil {
			t.Errorf("a quorum read got %q", got)
		}
	})
}

func TestKeysOfAShortPipelineStayWritableWithoutAMajority(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		survivor := others[0]
		commands, _ := shortPipeline("k")
		c.pipeline(survivor, commands...)
		c.Kill(executor)
		c.Kill(others[1])
		c.Pass(10 * time.Second) // until the survivor trusts its own replica again
		ring := c.Node(survivor).Ring()
		written := 0
		for _, command := range commands {
			key := command[1]
			if ring.Members()[ring.Owner([]byte(key))].Name == survivor { // Other keys need a quorum read.
				must(t, c.Put(survivor, key, "alone", "one"))
				written++
			}
		}
		if written == 0 {
			t.Error("the survivor owns none of the keys")
		}
	})
}

func TestShortPipelineKeepsTheClaimsOfOtherTransactions(t *testing.T) {
	t.Parallel()
	distantRounds(t, "", Options{}, func(t *testing.T, c *txnCluster) {
		_, others := c.someExecutor()
		c.awaitNoClaims()
		c.expect("OK", others[0], "MSET", "k0", "0", "k1", "0")
		commands, _ := shortPipeline("k")
		c.pipeline(others[0], commands...)
		c.Pass(zoneRoundTrip) // The last replica stores the releases.
		claimed, err := c.stored(0, claim.Is)
		must(t, err)
		slices.Sort(claimed)
		if !slices.Equal(claimed, []string{"k0", "k1"}) {
			t.Errorf("%q are claimed; want only the keys of the MSET", claimed)
		}
	})
}
