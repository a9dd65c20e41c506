package node

import (
	"errors"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

func (c *cluster) noError(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// restart restarts a node after a change to its store. It returns nil once the node serves and has
// merged any recovered entries, or the error of Run.
func (c *cluster) restart(name string, change func(stopped *Node)) error {
	old := c.node(name)
	c.kill(name)
	change(old)
	c.exits = make(chan error, 1)
	n := c.startOver(name, old.store)
	c.await(func() bool { return len(c.exits) > 0 || n.Serves() == nil && !n.keeper.State().Merging() })
	if len(c.exits) > 0 {
		return <-c.exits
	}
	return nil
}

// loseAndResume takes a stopped node's store through a quarantine and back to its former identity.
func (c *cluster) loseAndResume(stopped *Node) {
	ctx, cfg := c.t.Context(), stopped.cfg
	cfg.Quarantine = true
	c.noError(stopped.Handoff(ErrLostStore)(ctx, stopped.store))
	held, err := New(ctx, cfg, stopped.store, &spot{c: c}, hclog.NewNullLogger())
	c.noError(err)
	held.Close()
	c.noError(held.Handoff(ErrResume)(ctx, held.store))
}

func (c *cluster) awaitSupportedLevel() {
	for _, n := range c.nodes() {
		c.await(func() bool { return n.levels.Enabled(feature.Supported) })
	}
}

func TestMemberWithALowerThresholdRestartsAndResumes(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	gone, n := c.forget("gone"), c.node("n1")
	interruptedPass := map[int]uint64{n.Ring().Partition(gone.Key): kv.Reading(c.now().Add(-time.Minute).UnixMilli())}
	c.noError(n.replica.TakeThresholds(t.Context(), interruptedPass))
	c.noError(c.restart("n3", func(*Node) {}))
	c.noError(c.restart("n3", c.loseAndResume))
	c.noError(c.restart("n3", func(*Node) {}))
}

func TestRecoveryDeliversEntriesBelowThreshold(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.awaitSupportedLevel()
	last := c.forget(c.keyOf("n1", "gone", 0))
	last.Key = c.besides(string(last.Key), "last")
	c.noError(c.restart("n2", func(n *Node) {
		c.noError(n.store.Apply(t.Context(), []kv.Entry{last}, make([]kv.Applied, 1)))
		c.loseAndResume(n)
	}))
	c.want(string(last.Key), "old")
}

func TestRecoveryKeepsFlushesAndEndsIncrementalExports(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	c.awaitSupportedLevel()
	since := c.now().Add(-time.Second).UnixMilli()
	flushes := replica.FlushTimes{kv.Reading(since - time.Hour.Milliseconds())}
	c.noError(c.restart("n2", func(n *Node) {
		c.noError(n.replica.TakeFlushes(t.Context(), flushes))
		c.loseAndResume(n)
	}))
	c.noError(c.restart("n2", func(*Node) {}))
	n := c.node("n2")
	if got := n.replica.FlushTimes(); got != flushes {
		t.Errorf("flush times are %v, want %v", got, flushes)
	}
	if _, err := n.List(t.Context(), ListRequest{Limit: 1, Since: since}); !errors.Is(err, ErrSince) {
		t.Errorf("changes since before the recovery: %v, want ErrSince", err)
	}
	_, err := n.List(t.Context(), ListRequest{Limit: 1, Since: since, Previous: n.replica.Recovered() + 1})
	c.noError(err)
}

func TestOnlyARealRecoveryIsAnnounced(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	c.awaitSupportedLevel()
	n := c.node("n1")
	for _, recovered := range []bool{false, true} {
		if recovered {
			c.noError(n.replica.MarkRecovered(t.Context()))
		}
		c.await(func() bool { return n.Recover(t.Context(), false) == nil })
		at, err := WatchSubstrate{n}.LastBackdated(t.Context())
		if err != nil || (at != 0) != recovered {
			t.Errorf("recovered: %t, but announced at %d: %v", recovered, at, err)
		}
	}
}

func TestRecoveryRecordsOfNewerFormatAreRejected(t *testing.T) {
	t.Parallel()
	for name, record := range map[string]string{"quarantine": `{"format":2}`, "seeds": `{"format":3}`, "recovered": `{"format":2}`} {
		c := newCluster(t, 1)
		n := c.node("n1")
		c.put(n, "k", "v")
		c.kill("n1")
		c.noError(n.Handoff(ErrSetBack)(t.Context(), n.store))
		c.noError(n.store.(kv.Metadata).SaveMeta(t.Context(), name, []byte(record)))
		cfg := n.cfg
		cfg.Quarantine = true
		if _, err := New(t.Context(), cfg, n.store, &spot{c: c}, hclog.NewNullLogger()); !errors.Is(err, feature.ErrTooNew) {
			t.Errorf("%s: %v, want ErrTooNew", name, err)
		}
	}
}
