//go:build long

package e2e

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// These are the kinds of jobs. A job that succeeds appends its number to its worker's ledger.
const (
	plainJob = "plain"
	busyJob  = "busy"  // It takes 30 ms.
	soonJob  = "soon"  // It is due in a second.
	laterJob = "later" // It is due at a random time of the day that begins in two hours.
	slowJob  = "slow"  // It creates the file LEDGER.held, and still runs when its worker is asked to stop.
)

const (
	// operationPatience bounds each step of the test.
	operationPatience = 20 * time.Minute
	// stopPatience bounds a graceful stop, as a process manager does. Sidekiq waits 25 s for its jobs.
	stopPatience = 45 * time.Second
)

// queueLibrary operates queues through a node, with the library's own calls and default settings.
type queueLibrary interface {
	// add submits count jobs, numbered from first. It may run concurrently with the other methods.
	add(via *node, queue, kind string, first, count int) error
	// list returns the jobs that wait in the queue, and those that wait for their time.
	list(t *testing.T, via *node, queue string) (queued, scheduled []int)
	// empty removes the queued jobs.
	empty(via *node, queue string) error
	// work runs a worker until the test ends. stop shuts it down gracefully, and waits for that.
	work(t *testing.T, via *node, queue, ledger string) (stop func())
}

type queueOperations struct {
	name string
	open func(*testing.T) queueLibrary
	// batch is the number of jobs that keep workers busy for a few seconds.
	batch int
	// workersSchedule says that workers hold the scheduled jobs, and return them to the queue when they stop.
	workersSchedule bool
}

// TestQueueOperationsAtLength does what operators do in a deploy or an incident, while the workers of another queue are busy.
// The default SOAK_TIME gives queues of 100,000 jobs.
func TestQueueOperationsAtLength(t *testing.T) {
	t.Parallel()
	size := max(1000, int(100_000*soakTime(t).Minutes()/3))
	for _, o := range []queueOperations{
		{name: "Sidekiq", open: operateSidekiq, batch: 4000},
		{name: "Celery", open: operateCelery, batch: 1000, workersSchedule: true},
		{name: "RQ", open: operateRQ, batch: 100},
		{name: "asynq", open: operateAsynq, batch: 500},
	} {
		t.Run(o.name, func(t *testing.T) {
			t.Parallel()
			library := o.open(t)
			nodes := startQueueNodes(t)
			busy := newOperatedQueue(t, library, nodes, "busy")
			defer busy.keepBusy(o.batch)()
			t.Run("backlog", func(t *testing.T) { o.backlog(newOperatedQueue(t, library, nodes, "backlog"), size) })
			t.Run("schedule", func(t *testing.T) { o.schedule(newOperatedQueue(t, library, nodes, "schedule"), size) })
		})
	}
}

// backlog lets a worker run the head of a long queue, stops it while it holds jobs, and removes the rest.
func (o queueOperations) backlog(q *operatedQueue, size int) {
	const delayed = 300
	head := o.batch * size / 20_000
	q.add(laterJob, delayed)
	q.add(plainJob, head)
	q.add(slowJob, size)
	stop := q.driver.work(q.t, q.nodes[1], q.name, q.ledger)
	q.awaitRuns(head)
	await(q.t, operationPatience, func() error {
		_, err := os.Stat(q.ledger + ".held")
		return err
	})
	q.step("stop the worker", func() error {
		stop()
		return nil
	})

	scheduled := delayed
	if o.workersSchedule {
		scheduled = 0
	}
	queued := q.account(scheduled)
	q.step(fmt.Sprintf("remove %d jobs", len(queued)), func() error { return q.driver.empty(q.nodes[1], q.name) })
	q.removed = queued
	q.account(scheduled)
}

// schedule fills a schedule, and checks that only the jobs that are due run.
func (o queueOperations) schedule(q *operatedQueue, size int) {
	const due = 20
	if o.workersSchedule { // The worker fetches these jobs one at a time, and keeps them in memory.
		size /= 10
	}
	q.driver.work(q.t, q.nodes[1], q.name, q.ledger)
	q.add(laterJob, size)
	q.add(soonJob, due)
	q.awaitRuns(due)
	q.account(size)
}

// operatedQueue is a queue whose jobs are numbered from 0. They are added through the first node, and listed through the last.
type operatedQueue struct {
	t            *testing.T
	driver       queueLibrary
	nodes        []*node
	name, ledger string
	added        int
	removed      []int
}

func newOperatedQueue(t *testing.T, library queueLibrary, nodes []*node, name string) *operatedQueue {
	ledger := filepath.Join(t.TempDir(), "ledger")
	if err := os.WriteFile(ledger, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return &operatedQueue{t: t, driver: library, nodes: nodes, name: name, ledger: ledger}
}

// step runs an operation that must succeed, and logs its duration.
func (q *operatedQueue) step(what string, do func() error) {
	q.t.Helper()
	began := time.Now()
	err := do()
	q.t.Logf("%s: %.1f s", what, time.Since(began).Seconds())
	if err != nil {
		q.t.Fatalf("%s: %v", what, err)
	}
}

func (q *operatedQueue) add(kind string, count int) {
	q.t.Helper()
	q.step(fmt.Sprintf("add %d %s jobs", count, kind), func() error { return q.driver.add(q.nodes[0], q.name, kind, q.added, count) })
	q.added += count
}

// runs returns the number of lines in the ledger.
func (q *operatedQueue) runs() int {
	text, err := os.ReadFile(q.ledger)
	if err != nil {
		q.t.Error(err)
	}
	return bytes.Count(text, []byte("\n"))
}

func (q *operatedQueue) awaitRuns(want int) {
	q.t.Helper()
	await(q.t, operationPatience, func() error {
		if got := q.runs(); got < want {
			return fmt.Errorf("%d of %d jobs have run", got, want)
		}
		return nil
	})
}

// account checks that each job has exactly one state: run, queued, scheduled or removed. It returns the queued jobs.
func (q *operatedQueue) account(wantScheduled int) []int {
	q.t.Helper()
	queued, scheduled := q.driver.list(q.t, q.nodes[2], q.name)
	ran := parseJobs(q.t, read(q.t, q.ledger))
	q.t.Logf("%s: %d ran, %d queued, %d scheduled, %d removed", q.name, len(ran), len(queued), len(scheduled), len(q.removed))
	missing, repeated := tallyJobs(slices.Concat(ran, queued, scheduled, q.removed), q.added)
	if missing != nil || repeated != nil {
		q.t.Errorf("%d jobs are missing (%.200s), and %d appear more than once (%.200s)",
			len(missing), fmt.Sprint(missing), len(repeated), fmt.Sprint(repeated))
	}
	if len(scheduled) != wantScheduled {
		q.t.Errorf("%d jobs are scheduled, want %d", len(scheduled), wantScheduled)
	}
	return queued
}

// keepBusy starts a worker on each node, and supplies them with jobs. finish checks that each job ran once.
func (q *operatedQueue) keepBusy(batch int) (finish func()) {
	for _, n := range q.nodes {
		q.driver.work(q.t, n, q.name, q.ledger)
	}
	q.add(busyJob, batch)
	q.awaitRuns(1)
	ctx, cancel := context.WithCancel(q.t.Context())
	supplied := make(chan error, 1)
	go func() { supplied <- q.supply(ctx, batch) }()
	return func() {
		cancel()
		if err := <-supplied; err != nil {
			q.t.Fatalf("supply the busy workers: %v", err)
		}
		q.awaitRuns(q.added)
		q.account(0)
	}
}

// supply adds a batch of jobs whenever less than one is left, until ctx is done.
func (q *operatedQueue) supply(ctx context.Context, batch int) error {
	for tick := time.Tick(200 * time.Millisecond); ctx.Err() == nil; <-tick {
		if q.added-q.runs() >= batch {
			continue
		}
		if err := q.driver.add(q.nodes[0], q.name, busyJob, q.added, batch); err != nil {
			return err
		}
		q.added += batch
	}
	return nil
}
