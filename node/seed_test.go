package node

import (
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/wiring"
	"github.com/thunderdb/thunderdb/kv"
)

// seedOf returns a seed of key=value pairs whose Read ends with err.
func seedOf(t *testing.T, pairs string, err error) Seed {
	return Seed{ID: "file", Report: func(f Failure) { t.Error(f.Err) }, Read: func(add func(Record) error) error {
		for pair := range strings.FieldsSeq(pairs) {
			key, value, _ := strings.Cut(pair, "=")
			if err := add(Record{Key: []byte(key), Value: []byte(value)}); err != nil {
				return err
			}
		}
		return err
	}}
}

func TestConcurrentNodesLoadSeedOnce(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	var stored atomic.Int64
	var loading sync.WaitGroup
	for _, n := range c.nodes() {
		loading.Go(func() {
			result, err := n.LoadOnce(t.Context(), seedOf(t, "a=1 b=2", nil))
			if err != nil {
				t.Error(err)
			}
			stored.Add(result.Stored)
		})
	}
	loading.Wait()
	if stored.Load() != 2 {
		t.Errorf("stored %d records, want 2", stored.Load())
	}
}

func TestInterruptedSeedKeepsNewerWrites(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	first, second := c.nodes()[0], c.nodes()[1]
	c.put(first, "older", "before")
	const head = "changed=file deleted=file twice=1 "
	interrupted := errors.New("interrupted")
	if _, err := first.LoadOnce(t.Context(), seedOf(t, head, interrupted)); !errors.Is(err, interrupted) {
		t.Fatal(err)
	}
	c.put(first, "changed", "new")
	c.put(first, "ahead", "new")
	c.mustDo(first, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte("deleted")}})
	if _, err := second.LoadOnce(t.Context(), seedOf(t, head+"ahead=file older=file rest=file twice=2", nil)); err != nil {
		t.Fatal(err)
	}
	for key, value := range map[string]string{"changed": "new", "ahead": "new", "older": "file", "rest": "file", "twice": "2"} {
		c.want(key, value)
	}
	if value, err := c.get(second, "deleted"); !errors.Is(err, kv.ErrNotFound) {
		t.Errorf("the deleted key is %q, %v", value, err)
	}
}

// loadAs loads a seed under the given IDs.
func loadAs(t *testing.T, n *Node, seed Seed, ids ...string) (SeedResult, error) {
	seed.ID = ids[0]
	return n.LoadOnce(wiring.WithSeedAliases(t.Context(), ids[1:]), seed)
}

func TestSkippedSeedIsRecordedUnderAllItsIDs(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	for i, ids := range [][]string{{"old"}, {"current", "old", "next"}, {"current"}, {"next"}} {
		result, err := loadAs(t, c.nodes()[i%3], seedOf(t, "a=file", nil), ids...)
		if result.Skipped != (i > 0) || err != nil {
			t.Errorf("with the IDs %q: %+v, %v", ids, result, err)
		}
	}
}

func TestInterruptedSeedIsFinishedUnderAnyOfItsIDs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes()[0]
	interrupted := errors.New("interrupted")
	for _, ids := range [][]string{{"old"}, {"current", "old", "next"}} {
		if _, err := loadAs(t, n, seedOf(t, "changed=file", interrupted), ids...); !errors.Is(err, interrupted) {
			t.Fatal(err)
		}
		c.put(n, "changed", "new")
	}
	if _, err := loadAs(t, n, seedOf(t, "changed=file rest=file", nil), "next", "old", "current"); err != nil {
		t.Fatal(err)
	}
	c.want("changed", "new")
	c.want("rest", "file")
	if started := n.seeds.Unfinished(); started != 0 {
		t.Errorf("a load that started at %d still keeps tombstones", started)
	}
}

func TestSeedLoadedByOlderReleaseKeepsNewerWrites(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.nodes()[0]
	n.seeds.Unrecorded = true
	c.put(n, "changed", "new")
	seed := seedOf(t, "changed=file rest=file", nil)
	seed.Modified = c.now().Add(-time.Hour)
	if _, err := n.LoadOnce(t.Context(), seed); err != nil {
		t.Fatal(err)
	}
	c.want("changed", "new")
	c.want("rest", "file")
}
