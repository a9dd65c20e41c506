package node

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/topology"
)

// failures collects what a load reports.
type failures struct {
	mu    sync.Mutex // guards lines
	lines map[int64]error
}

func (f *failures) report(of Failure) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.lines == nil {
		f.lines = map[int64]error{}
	}
	f.lines[of.Line] = of.Err
}

func TestBulkLoadReachesAllNodes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	const records = 20_000
	var failed failures
	load := c.node("n2").Load(t.Context(), failed.report)
	for i := range records {
		// The buffers are the caller's again after Add.
		key, value := []byte(strconv.Itoa(i)), []byte("v"+strconv.Itoa(i))
		if err := load.Add(Record{Line: int64(i), Key: key, Value: value}); err != nil {
			t.Fatal(err)
		}
		clear(key)
		clear(value)
	}
	if err := load.Close(); err != nil {
		t.Fatal(err)
	}
	if load.Stored() != records || load.Failed() != 0 || len(failed.lines) != 0 {
		t.Fatalf("stored %d, failed %d: %v", load.Stored(), load.Failed(), failed.lines)
	}
	var held int64
	for _, n := range c.nodes() {
		held += n.Stats().Keys
	}
	if held != records {
		t.Errorf("%d keys are held, want %d", held, records)
	}
	for i := 0; i < records; i += 997 {
		c.want(strconv.Itoa(i), "v"+strconv.Itoa(i))
	}
}

func TestBulkLoadKeepsTheLastOfAKey(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	load := c.node("n1").Load(t.Context(), func(f Failure) { t.Errorf("line %d: %v", f.Line, f.Err) })
	const records = 10_000
	for i := range records {
		if err := load.Add(Record{Key: []byte(strconv.Itoa(i % 7)), Value: []byte(strconv.Itoa(i))}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil || load.Stored() != records {
		t.Fatalf("stored %d, %v", load.Stored(), err)
	}
	for i := records - 7; i < records; i++ {
		c.want(strconv.Itoa(i%7), strconv.Itoa(i))
	}
}

// A blind put of an owner whose clock is behind must still win over what was
// there before it.
func TestBulkLoadSupersedesEntriesFromTheFuture(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	n := c.node("n1")
	future := kv.Version{Time: ^uint64(0) >> 8, Node: 1}
	for _, key := range []string{"a", "b"} {
		if err := n.store.Apply(t.Context(), []kv.Entry{{Key: []byte(key), Version: future}}, nil); err != nil {
			t.Fatal(err)
		}
	}
	load := n.Load(t.Context(), func(f Failure) { t.Errorf("line %d: %v", f.Line, f.Err) })
	for _, key := range []string{"a", "c", "a", "b"} {
		if err := load.Add(Record{Key: []byte(key), Value: []byte("new")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil || load.Stored() != 4 {
		t.Fatalf("stored %d, %v", load.Stored(), err)
	}
	c.want("a", "new")
	c.want("b", "new")
}

// When a node dies in the middle, each record is either stored or reported.
func TestBulkLoadReportsWhatADeadNodeTakesAlong(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	var failed failures
	load := c.node("n1").Load(t.Context(), failed.report)
	const records = 30_000
	for i := range records {
		if i == records/2 {
			c.kill("n3")
		}
		if err := load.Add(Record{Line: int64(i), Key: []byte(strconv.Itoa(i)), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil {
		t.Fatal(err)
	}
	if load.Failed() == 0 || load.Failed() != int64(len(failed.lines)) || load.Stored()+load.Failed() != records {
		t.Fatalf("stored %d, failed %d, reported %d, of %d", load.Stored(), load.Failed(), len(failed.lines), records)
	}
	r := c.node("n1").Ring()
	for i := range records {
		key := []byte(strconv.Itoa(i))
		if r.Members()[r.Owner(key)].Name == "n3" {
			continue
		}
		if err := failed.lines[int64(i)]; err != nil {
			t.Fatalf("record %d of a node that is up: %v", i, err)
		}
		if _, err := c.get(c.node("n1"), string(key)); err != nil {
			t.Fatalf("record %d: %v", i, err)
		}
	}
}

func TestBulkLoadGoesOnWhileANodeJoins(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 2)
	load := c.node("n1").Load(t.Context(), func(f Failure) { t.Errorf("line %d: %v", f.Line, f.Err) })
	joined := make(chan struct{})
	c.start("n3")
	go func() {
		defer close(joined)
		for s := c.node("n1").keeper.State(); !s.Settled() || len(s.Ring.Members()) < 3; {
			s, _ = c.node("n1").keeper.Wait(t.Context(), func(now *topology.State) bool { return now != s })
		}
	}()
	added := 0
	for more := true; more; added++ {
		select {
		case <-joined:
			more = false
		default:
		}
		if err := load.Add(Record{Key: []byte(strconv.Itoa(added)), Value: []byte("v")}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil || load.Stored() != int64(added) {
		t.Fatalf("stored %d of %d, %v", load.Stored(), added, err)
	}
	for i := 0; i < added; i += max(1, added/2000) {
		if _, err := c.get(c.nodes()[i%3], strconv.Itoa(i)); err != nil {
			t.Fatalf("record %d of %d: %v", i, added, err)
		}
	}
}

func TestBulkLoadEndsWithItsContext(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	var failed failures
	load := c.node("n1").Load(ctx, failed.report)
	if err := load.Add(Record{Line: 7, Key: []byte("k"), Value: []byte("v")}); err != nil {
		t.Fatal(err)
	}
	cancel()
	if err := load.Close(); !errors.Is(err, context.Canceled) {
		t.Errorf("close: %v", err)
	}
	if load.Stored()+load.Failed() != 1 || int64(len(failed.lines)) != load.Failed() {
		t.Errorf("stored %d, failed %d, reported %v", load.Stored(), load.Failed(), failed.lines)
	}
}

// A load that skips existing keys stores the missing and the deleted ones.
func TestBulkLoadCreates(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	c.awaitSupportedLevel()
	n := c.node("n1")
	do := func(verb kv.Verb, key string) kv.Entry {
		t.Helper()
		r := n.Do(t.Context(), &kv.Op{Verb: verb, Entry: kv.Entry{Key: []byte(key), Value: []byte("old")}}, nil)
		if r.Err != nil {
			t.Fatal(r.Err)
		}
		return r.Entry
	}
	do(kv.Put, "there")
	do(kv.Put, "deleted")
	do(kv.Delete, "deleted")
	began := time.Now().Truncate(time.Millisecond)
	load := n.Load(t.Context(), func(f Failure) { t.Errorf("line %d: %v", f.Line, f.Err) })
	keys := []string{"there", "deleted"}
	for i := range 100 {
		keys = append(keys, strconv.Itoa(i))
	}
	for i, key := range keys {
		if err := load.Add(Record{Line: int64(i), Key: []byte(key), Value: []byte("new"), Create: true}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil || load.Existing() != 1 || load.Stored() != 101 {
		t.Errorf("%d were there, %d were stored, %v", load.Existing(), load.Stored(), err)
	}
	c.want("there", "old")
	c.want("deleted", "new")
	c.want("7", "new")
	if stamped := do(kv.Get, "7").Version.Wall(); stamped.Before(began) {
		t.Errorf("stamped %v before the load, so not by a Paxos round", began.Sub(stamped))
	}
}

// A record whose own version cannot be kept is a conditional write, with the time of its Paxos round.
func TestLoadReplacesAVersionFromTheFuture(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	n := c.node("n1")
	key := []byte("k")
	future := kv.Version{Time: kv.Reading(time.Now().Add(time.Hour).UnixMilli()), Node: 7}
	began := time.Now().Truncate(time.Millisecond)
	load := n.Load(t.Context(), func(f Failure) { t.Error(f.Err) })
	c.noError(load.Add(Record{Key: key, Create: true, Version: future}))
	c.noError(load.Close())
	stamped := c.mustDo(n, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}).Entry.Version.Wall()
	if stamped.Before(began) || !stamped.Before(future.Wall()) {
		t.Errorf("stamped %v after the load began", stamped.Sub(began))
	}
}

// A record keeps its version only where replicas take that, and later writes replace it.
func TestLoadKeepsVersions(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	n := c.node("n1")
	ago := func(d time.Duration) kv.Version {
		return kv.Version{Time: kv.Reading(time.Now().Add(-d).UnixMilli()), Node: 7}
	}
	c.mustDo(n, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte("deleted")}, Need: kv.All})
	for _, each := range c.nodes() {
		r := each.Ring()
		if err := each.replica.RaiseThresholds(t.Context(), r.Version(), ago(24*time.Hour).Time, []int{r.Partition([]byte("dropped"))}); err != nil {
			t.Fatal(err)
		}
	}
	old := ago(48 * time.Hour)
	versions := map[string]kv.Version{"a": old, "b": old, "c": old, "d": old, "deleted": old, "dropped": old, "ahead": ago(-time.Hour)}
	load := n.Load(t.Context(), func(f Failure) { t.Error(f.Err) })
	for key, v := range versions {
		if err := load.Add(Record{Key: []byte(key), Create: true, Version: v}); err != nil {
			t.Fatal(err)
		}
	}
	if err := load.Close(); err != nil {
		t.Fatal(err)
	}
	for key, v := range versions {
		got := c.mustDo(n, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte(key)}}).Entry.Version
		if keeps := len(key) == 1; (got == v) != keeps {
			t.Errorf("%s was loaded with %v, and has %v", key, v, got)
		}
	}
}

// A load that has ended says so at the next record, not when a window is full.
func TestEndedLoadTakesNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	load := newCluster(t, 1).node("n1").Load(ctx, new(failures).report)
	cancel()
	added, closed := load.Add(Record{Key: []byte("k")}), load.Close()
	if !errors.Is(added, context.Canceled) || !errors.Is(closed, context.Canceled) {
		t.Errorf("Add: %v; Close: %v", added, closed)
	}
}
