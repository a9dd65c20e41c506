package nodetest

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// taskFaults makes each background task of a process fail through its store. A test in package task checks that
// no task is missing.
var taskFaults = []struct {
	task string
	// says is the text of the task's own health rule, if it has one.
	says   string
	warns  bool
	within time.Duration // It is two minutes by default.
	cause  func(c *taskCluster)
}{
	{task: "saving the clock's upper bound", cause: func(c *taskCluster) { c.fail("save clock", "n2") }},
	{task: "removing expired entries", cause: func(c *taskCluster) { c.fail("expire", "n2") }},
	{task: "anti-entropy repair", cause: func(c *taskCluster) { c.fail("scan", "n2") }},
	{task: "recording whether the store is replicated", cause: func(c *taskCluster) { c.fail("set replicated", "n2") }},
	{task: "rollback detection", cause: func(c *taskCluster) { c.fail("save witness", "n2") }},
	{task: storeTask, cause: func(c *taskCluster) { c.fail("own task", "n2") }},
	{task: "counting keys", cause: func(c *taskCluster) {
		c.fail("scan", "n2")
		c.Kill("n2")
		c.Start("n2")
	}},
	{task: "tombstone collection", cause: func(c *taskCluster) {
		c.fail("purge", three...)
		for i := range taskKeys {
			must(c.t, c.Delete("n1", fmt.Sprint(secretKey, i), ""))
		}
	}},
	{task: "purging flushed keys", cause: func(c *taskCluster) {
		c.fail("purge", "n2")
		must(c.t, c.Node("n1").Flush(c.t.Context(), 0))
	}},
	{task: "fetching missed flushes", cause: func(c *taskCluster) {
		c.fail("save flushes", "n2")
		must(c.t, c.Node("n1").Flush(c.t.Context(), 0))
	}},
	{task: "saving the time of the last export or watch", cause: func(c *taskCluster) {
		c.fail("save lastexport", "n2")
		_, err := c.Node("n2").List(c.t.Context(), node.ListRequest{Limit: 1, Retain: true})
		must(c.t, err)
	}},
	{task: "saving the pending-hints flag", cause: func(c *taskCluster) {
		c.fail("save hints", "n2")
		c.FailStore("n3", kv.ErrFull)
		c.writeKeys()
	}},
	{task: "saving the missing-writes flag", cause: func(c *taskCluster) {
		c.fail("save lacks", "n3")
		c.FailStore("n3", kv.ErrFull)
		c.writeKeys()
	}},
	{task: "saving the list of loaded files", warns: true, within: 10 * time.Minute, cause: func(c *taskCluster) {
		c.fail("save seeds", "n2")
		must(c.t, c.Node("n1").NoteRestore(c.t.Context(), false))
	}},
	{task: "hinted handoff", says: "unable to deliver missed writes to n2", cause: func(c *taskCluster) {
		c.Kill("n2")
		c.writeKeys()
		c.fail("apply", "n2")
		c.Start("n2")
	}},
	{task: "resolving interrupted writes", cause: func(c *taskCluster) {
		c.fail("apply", three...)
		c.do("n1", "INCR", secretKey)
	}},
	{task: "repairing damaged partitions", says: "damaged", cause: func(c *taskCluster) {
		c.fail("apply", "n2")
		c.damage("n2", []int{0, 1, 2, 3}, nil)()
	}},

	{task: "raising the feature level", cause: func(c *taskCluster) {
		c.failIf(func(call storeCall) bool {
			return call.what == "save identity" && bytes.Contains(call.data, []byte("enabled"))
		}, "n4")
		c.Start("n4")
	}},
	{task: "changing the topology", warns: true, cause: func(c *taskCluster) {
		c.fail("save ring", three...)
		c.Start("n4")
	}},
	{task: "acknowledging the ring version", cause: func(c *taskCluster) {
		n2 := c.Node("n2")
		c.failIf(func(call storeCall) bool { return call.what == "save ring" && n2.NextRing() != nil }, "n2")
		c.Start("n4")
	}},
	{task: "copying partitions", says: "n4 is blocking the rebalance", cause: func(c *taskCluster) {
		c.fail("apply", "n4")
		c.Start("n4")
	}},
	{task: "cancelling the rebalance", cause: func(c *taskCluster) {
		c.FailStore("n4", kv.ErrFull)
		c.Start("n4")
		c.Pass(10 * time.Second)
		c.mu.Lock()
		delete(c.members, "n4") // It exits once its join is cancelled.
		c.mu.Unlock()
		c.failIf(func(call storeCall) bool {
			return call.what == "save ring" && bytes.Contains(call.data, []byte(`"record":`))
		}, "n1", "n2", "n3", "n4")
		ctx, cancel := context.WithTimeout(c.t.Context(), 5*time.Second)
		defer cancel()
		if _, err := c.Node("n1").CancelRebalance(ctx); err == nil {
			c.t.Fatal("the cancellation has succeeded")
		}
	}},
	{task: "cleanup after the rebalance", cause: func(c *taskCluster) {
		c.fail("purge", three...)
		c.Start("n4")
	}},
	{task: "the check for stray entries", cause: func(c *taskCluster) {
		c.Join("n4")
		c.fail("scan", three...)
	}},

	{task: "the search for large keys", warns: true, cause: func(c *taskCluster) {
		c.fail("scan", "n2")
		c.process("n2").Service.Top.Largest(c.t.Context(), nil, 1)
	}},
	{task: "removing expired hash fields", warns: true, cause: func(c *taskCluster) {
		c.expect("2", "n1", "HSET", secretKey, "a", "1", "b", "2")
		c.expect("[1]", "n1", "HEXPIRE", secretKey, "5", "FIELDS", "1", "a")
		c.fail("apply", three...)
	}},
	{task: "announcing expired keys", warns: true, cause: func(c *taskCluster) {
		c.subscribe("n1", "Ex", allEvents)
		c.expect("OK", "n1", "SET", secretKey, "v", "EX", "2")
		c.fail("apply", three...)
	}},
	{task: "writing back transactions", cause: func(c *taskCluster) {
		c.failWrites(func(e *kv.Entry) bool { return bytes.Contains(e.Key, []byte("txn/page/")) })
		c.pushLargeList()
	}},
	{task: "truncating the transaction journal", warns: true, cause: func(c *taskCluster) {
		c.failWrites(func(e *kv.Entry) bool { return e.Deleted && bytes.Contains(e.Key, []byte("txn/log/")) })
		c.pushLargeList()
	}},
	{task: "freeing deleted collections", warns: true, cause: func(c *taskCluster) {
		c.pushLargeList()
		c.Pass(10 * time.Second)
		c.failIf(func(call storeCall) bool { return call.what == "get" && bytes.Contains(call.data, []byte("txn/tree/")) }, three...)
		c.restartAll()
		c.AwaitSettled()
		c.expect("OK", "n1", "SET", secretKey, "v")
	}},
	{task: "releasing keys of failed transactions", warns: true, cause: func(c *taskCluster) {
		c.refuses.Store(true)
		c.failWrites(claim.Is)
		c.do("n1", "RENAME", secretKey+"0", secretKey+"1")
	}},
	{task: "the search for leftovers of transactions", warns: true, cause: func(c *taskCluster) {
		c.pushLargeList()
		c.fail("scan", three...)
		c.restartAll()
	}},
	{task: "recovering transaction journals", cause: func(c *taskCluster) {
		c.pushLargeList()
		c.failWrites(isHead)
	}},
}

func TestStatusNamesEachFailingTask(t *testing.T) {
	t.Parallel()
	for _, test := range taskFaults {
		t.Run(test.task, func(t *testing.T) {
			t.Parallel()
			Bubble(t, func(t *testing.T) {
				c := newTaskCluster(t)
				test.cause(c)
				says := test.says
				if says == "" {
					says = test.task + " has been failing on n"
				}
				limit := cmp.Or(test.within, 2*time.Minute)
				namesTask := func(p health.Problem) bool {
					return strings.Contains(p.What, says) && strings.Contains(p.What+p.Do, errUnknown.Error()) && (p.State == health.OK) == test.warns
				}
				c.awaitStatus("the failure", limit, func(st node.Status) bool { return slices.ContainsFunc(st.Problems, namesTask) })

				c.fault.Store(nil)
				c.FailStore("n3", nil)
				c.FailStore("n4", nil)
				c.awaitStatus("no task to degrade the cluster", 12*time.Second, func(st node.Status) bool {
					return !slices.ContainsFunc(st.Problems, func(p health.Problem) bool { return isTaskFailure(p) && p.State != health.OK })
				})
				c.awaitStatus("OK", 2*time.Minute, func(st node.Status) bool {
					return st.State == health.OK && !slices.ContainsFunc(st.Problems, isTaskFailure)
				})
			})
		})
	}
}

func TestOutageIsNotReportedAsFailingTasks(t *testing.T) {
	t.Parallel()
	Bubble(t, func(t *testing.T) {
		c := newTaskCluster(t)
		expectNoFailures := func(seconds int) {
			for range seconds {
				c.Pass(time.Second)
				if st := c.status(); slices.ContainsFunc(st.Problems, isTaskFailure) {
					t.Fatalf("status has %+v", st.Problems)
				}
			}
		}
		c.expect("2", "n1", "HSET", "hash", "a", "1", "b", "2")
		c.expect("[1]", "n1", "HEXPIRE", "hash", "5", "FIELDS", "1", "a")
		c.pushLargeList()
		c.Kill("n2")
		c.Kill("n3")
		c.do("n1", "INCR", "counter")
		expectNoFailures(70)
		c.Start("n2")
		c.Start("n3")
		expectNoFailures(30)
	})
}

func isHead(e *kv.Entry) bool { return bytes.Contains(e.Key, []byte(claim.HeadName)) }

func isTaskFailure(p health.Problem) bool { return p.Kind == problemkind.TaskFailing }

const (
	// secretKey starts the names of keys, which the status must not show.
	secretKey = "secret"
	taskKeys  = 48
	storeTask = "a task of the store"
)

var errUnknown = errors.New("an error that nobody has foreseen")

// taskCluster is a cluster of three whose stores fail some calls with errUnknown.
type taskCluster struct {
	*txnCluster
	fault atomic.Pointer[storeFault]
	// refuses makes failed writes final, so that their coordinators do not retry them until they time out.
	refuses atomic.Bool
}

type storeFault struct {
	nodes   []string
	matches func(storeCall) bool
}

type storeCall struct {
	what    string
	entries []kv.Entry
	data    []byte
}

func newTaskCluster(t *testing.T) *taskCluster {
	c := &taskCluster{txnCluster: newCheckedCluster(t, Options{Partitions: 16, damages: true})}
	c.wrapStore = func(s *store) kv.Store { return faultyStore{s, c} }
	for _, name := range three {
		c.Start(name)
	}
	c.AwaitSettled()
	for _, name := range three {
		c.Await("transactions on "+name, c.process(name).layer.Enabled)
	}
	c.writeKeys()
	c.Pass(time.Second)
	return c
}

func (c *taskCluster) failIf(matches func(storeCall) bool, nodes ...string) {
	c.fault.Store(&storeFault{nodes, matches})
}

func (c *taskCluster) fail(what string, nodes ...string) {
	c.failIf(func(call storeCall) bool { return call.what == what }, nodes...)
}

// failWrites makes all stores refuse the entries that match.
func (c *taskCluster) failWrites(matches func(*kv.Entry) bool) {
	c.failIf(func(call storeCall) bool {
		return slices.ContainsFunc(call.entries, func(e kv.Entry) bool { return matches(&e) })
	}, three...)
}

func (c *taskCluster) writeKeys() {
	for i := range taskKeys {
		must(c.t, c.Put("n1", fmt.Sprint(secretKey, i), "v", ""))
	}
}

// pushLargeList creates a list that needs pages and a journal segment.
func (c *taskCluster) pushLargeList() {
	args := append([]string{"RPUSH", secretKey}, slices.Repeat([]string{strings.Repeat("x", 1000)}, 64)...)
	c.expect("64", "n1", args...)
}

func (c *taskCluster) restartAll() {
	for _, name := range three {
		c.Kill(name)
	}
	for _, name := range three {
		c.Start(name)
	}
}

func (c *taskCluster) status() node.Status {
	st, err := c.Node("n1").Status(c.t.Context())
	must(c.t, err)
	for _, p := range st.Problems {
		if strings.Contains(p.What+p.Do, secretKey) {
			c.t.Fatalf("status shows a key: %s %s", p.What, p.Do)
		}
	}
	return st
}

func (c *taskCluster) awaitStatus(what string, limit time.Duration, holds func(node.Status) bool) {
	c.t.Helper()
	for began := time.Now(); !holds(c.status()); c.Pass(time.Second) {
		if time.Since(began) > limit {
			var problems []string
			for _, p := range c.status().Problems {
				problems = append(problems, fmt.Sprint(p.State, ": ", p.What))
			}
			c.t.Fatalf("waited %v for %s; status has %q", limit, what, problems)
		}
	}
}

// faultyStore applies the fault of a taskCluster.
type faultyStore struct {
	*store
	c *taskCluster
}

func (s faultyStore) fails(call storeCall) bool {
	fault := s.c.fault.Load()
	return fault != nil && slices.Contains(fault.nodes, s.name) && fault.matches(call)
}

func (s faultyStore) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if len(entries) > 0 && s.fails(storeCall{what: "apply", entries: entries}) {
		clear(done)
		if s.c.refuses.Load() {
			return fmt.Errorf("%w: %w", kv.ErrFull, errUnknown)
		}
		return fmt.Errorf("write %q: %w", entries[0].Key, errUnknown)
	}
	return s.store.Apply(ctx, entries, done)
}

func (s faultyStore) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	if s.fails(storeCall{what: "get", data: key}) {
		return kv.Entry{}, errUnknown
	}
	return s.store.Get(ctx, key, dst)
}

func (faultyStore) GetCached(_, _ []byte) (kv.Entry, bool) { return kv.Entry{}, false }

func (s faultyStore) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	if s.fails(storeCall{what: "purge"}) {
		return errUnknown
	}
	return s.store.Purge(ctx, refs, purged)
}

func (s faultyStore) Scan(ctx context.Context, partition int, from []byte, visit func(*kv.Entry) bool) error {
	return s.ScanRange(ctx, partition, from, nil, visit)
}

func (s faultyStore) ScanRange(ctx context.Context, partition int, from, end []byte, visit func(*kv.Entry) bool) error {
	if s.fails(storeCall{what: "scan"}) {
		return errUnknown
	}
	return s.store.ScanRange(ctx, partition, from, end, visit)
}

func (s faultyStore) Expire(ctx context.Context, now int64, budget int) (int, error) {
	if s.fails(storeCall{what: "expire"}) {
		return 0, errUnknown
	}
	return s.store.Expire(ctx, now, budget)
}

func (s faultyStore) SaveMeta(ctx context.Context, name string, data []byte) error {
	if s.fails(storeCall{what: "save " + name, data: data}) {
		return errUnknown
	}
	return s.store.SaveMeta(ctx, name, data)
}

func (s faultyStore) DamageControl() damage.Control { return faultyDisk{Control: s.disk, store: s} }

func (s faultyStore) Abilities() derived.Abilities {
	return derived.Abilities{Tasks: faultyDisk{store: s}}
}

// faultyDisk has the loss control and the tasks of the disk store. It never loses its files.
type faultyDisk struct {
	damage.Control
	damage.LossControl
	store faultyStore
}

func (faultyDisk) Lost() <-chan struct{} { return nil }
func (faultyDisk) NeedsQuarantine() bool { return false }
func (faultyDisk) HasSetAside() bool     { return false }
func (faultyDisk) Rebuilding() bool      { return false }

func (d faultyDisk) SetReplicated(bool) error {
	if d.store.fails(storeCall{what: "set replicated"}) {
		return errUnknown
	}
	return nil
}

func (d faultyDisk) TaskFailures() []task.Failure {
	if d.store.fails(storeCall{what: "own task"}) {
		return []task.Failure{{Task: storeTask, Since: time.Now().Add(-task.Grace), Last: time.Now(), Err: errUnknown}}
	}
	return nil
}
