package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// jobQueue is an application with running workers. Its jobs are numbered from 0.
type jobQueue interface {
	// enqueue submits a job, and does not wait for the server.
	enqueue(job int)
	// finished returns the numbers of the jobs that have succeeded, once for each time.
	finished() []int
	// verify waits for all jobs, and checks the library's own records of them.
	verify()
}

// queueRun is what an application is started with.
type queueRun struct {
	jobs, kills int
	// home is never killed. The victims are, in turn.
	home    *node
	victims []*node
	// patience bounds each wait.
	patience time.Duration
	long     bool
}

type queueStarter func(*testing.T, queueRun) jobQueue

// jobKind says whether a job is delayed by a second, fails its first attempt, or is plain.
func jobKind(job int) string {
	switch job % 10 {
	case 3:
		return "delayed"
	case 7:
		return "retried"
	}
	return "plain"
}

func TestJobQueues(t *testing.T) {
	t.Parallel()
	runQueues(t, queueRun{jobs: 80, kills: 2, patience: 3 * time.Minute}, startSidekiq, startCelery, startRQ, startAsynq)
}

// startQueueNodes starts three disk nodes with Redis ports. If E2E_MEMORY_MIB is set, each has that much memory.
func startQueueNodes(t *testing.T) []*node {
	t.Helper()
	var cgroups [3][]string // These are made first, so that they outlive the nodes.
	if text := os.Getenv("E2E_MEMORY_MIB"); text != "" {
		limit, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("E2E_MEMORY_MIB: %v", err)
		}
		for i := range cgroups {
			cgroups[i] = memoryGroup(t, limit<<20)
		}
	}
	nodes := durable(t, 3)
	for i, n := range nodes {
		n.cgroup = cgroups[i]
		n.args = append(n.args, "--redis", n.ip+":6379")
		n.start()
	}
	awaitMembers(t, nodes, 3)
	return nodes
}

// runQueues runs applications on one cluster while two of its three nodes are killed in turn.
func runQueues(t *testing.T, run queueRun, starters ...queueStarter) {
	nodes := startQueueNodes(t)
	first := slices.Index(nodes, awaitExecutor(t, nodes))
	run.victims, run.home = []*node{nodes[first], nodes[(first+1)%3]}, nodes[(first+2)%3]
	var queues []jobQueue
	for _, start := range starters {
		queues = append(queues, start(t, run))
	}

	// Each step adds a share of the jobs, and ends when all queues have begun to finish them.
	enqueued, steps := 0, 0
	step := func() {
		steps++
		from := enqueued
		for ; enqueued < run.jobs*steps/(2*run.kills+1); enqueued++ {
			for _, q := range queues {
				q.enqueue(enqueued)
			}
		}
		awaitJob(t, run.patience, queues, from)
	}
	executors := 0
	for i := range run.kills {
		step()
		victim := run.victims[i%2]
		if isExecutor(victim) {
			executors++
		}
		victim.kill()
		step()
		victim.start()
		awaitReplicas(t, nodes)
	}
	step()
	t.Logf("%d of %d kills hit the executor", executors, run.kills)
	if executors == 0 {
		t.Error("the executor was never killed")
	}
	for _, q := range queues {
		q.verify()
	}
}

// awaitJob waits until each queue has finished the given job or a later one.
func awaitJob(t *testing.T, patience time.Duration, queues []jobQueue, job int) {
	t.Helper()
	await(t, patience, func() error {
		for _, q := range queues {
			if !slices.ContainsFunc(q.finished(), func(n int) bool { return n >= job }) {
				return fmt.Errorf("%v has not reached job %d", q, job)
			}
		}
		return nil
	})
}

func isExecutor(n *node) bool {
	return strings.Contains(send(http.MethodGet, n.url("/metrics"), "").body, "\nthunderdb_txn_executor 1\n")
}

// awaitSeveralExecutors waits until at least two nodes run an executor.
func awaitSeveralExecutors(t *testing.T, nodes []*node) {
	t.Helper()
	await(t, time.Minute, func() error {
		if i := slices.IndexFunc(nodes, isExecutor); i < 0 || !slices.ContainsFunc(nodes[i+1:], isExecutor) {
			return errors.New("fewer than two nodes run an executor")
		}
		return nil
	})
}

// awaitHandoff waits until an executor has handed a key or a large collection to another journal.
func awaitHandoff(t *testing.T, nodes []*node) {
	t.Helper()
	positive := regexp.MustCompile(`(?m)^thunderdb_txn_handoffs_total [1-9]`)
	await(t, time.Minute, func() error {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return positive.MatchString(send(http.MethodGet, n.url("/metrics"), "").body) }) {
			return errors.New("no node has counted a handoff")
		}
		return nil
	})
}

// awaitExecutor runs a transaction, and returns the node that executed it.
func awaitExecutor(t *testing.T, nodes []*node) (executor *node) {
	t.Helper()
	if nodes[0].inside != nil { // from here, its address would be routed to some other host
		t.Fatal("the Redis port of a node in a network namespace is not reachable")
	}
	c := redis.NewClient(&redis.Options{Addr: nodes[0].ip + ":6379"})
	defer c.Close()
	await(t, time.Minute, func() error {
		err := c.MSetNX(t.Context(), "probe:1", 1, "probe:2", 2).Err()
		if i := slices.IndexFunc(nodes, isExecutor); i >= 0 && err == nil {
			executor = nodes[i]
			return nil
		}
		return errors.Join(errors.New("there is no executor"), err)
	})
	return executor
}

// awaitReplicas waits until each node is ready and reaches both others, so that any one may fail.
func awaitReplicas(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		awaitReady(t, n)
	}
	for _, n := range nodes {
		await(t, time.Minute, func() error {
			if r := send(http.MethodPut, n.key(ownedBy(t, n, n.name)), "v", "ThunderDB-Consistency", "all"); r.status/100 != 2 {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
}

// tallyJobs returns the jobs that have not finished, and those that have finished more than once.
func tallyJobs(finished []int, jobs int) (missing, repeated []int) {
	times := make([]int, jobs)
	for _, job := range finished {
		times[job]++
	}
	for job, n := range times {
		if n == 0 {
			missing = append(missing, job)
		} else if n > 1 {
			repeated = append(repeated, job)
		}
	}
	return missing, repeated
}

func startSidekiq(t *testing.T, run queueRun) jobQueue {
	need(t, "ruby", "sidekiq")
	return startProgramQueue(t, run, []string{"ruby", "sidekiq_app.rb"}, []string{"sidekiq", "-r", "./sidekiq_app.rb"})
}

func startCelery(t *testing.T, run queueRun) jobQueue {
	needPython(t, "celery")
	return startProgramQueue(t, run, []string{debianPython, "celery_app.py"}, []string{debianPython, "-m", "celery", "-A", "celery_app", "worker"})
}

func startRQ(t *testing.T, run queueRun) jobQueue {
	needPython(t, "rq")
	const preloaded = "import rq_app, rq.cli; rq.cli.main()" // or each job's process would import it
	worker := []string{debianPython, "-c", preloaded, "worker", "--with-scheduler", "--url", redisURL(run.home)}
	workers := 1 // each runs one job at a time
	if run.long {
		workers = 12
	}
	return startProgramQueue(t, run, []string{debianPython, "rq_app.py"}, slices.Repeat([][]string{worker}, workers)...)
}

const debianPython = "/usr/bin/python3"

func needPython(t testing.TB, module string) {
	t.Helper()
	if exec.Command(debianPython, "-c", "import importlib.util as u; assert u.find_spec('"+module+"')").Run() != nil {
		lack(t, "python3-%s is not installed", module)
	}
}

func redisURL(n *node) string { return "redis://" + n.ip + ":6379/0" }

// programQueue is an application in testdata/queues, connected to REDIS_URL. Its producer enqueues a job
// for each line "number kind" of its input, then waits for all JOBS and checks the library's records.
// A job that succeeds appends its number to the file LEDGER.
type programQueue struct {
	t           *testing.T
	run         queueRun
	name        string
	ledger, log string
	input       io.WriteCloser
	produced    chan error
}

func startProgramQueue(t *testing.T, run queueRun, producer []string, workers ...[]string) *programQueue {
	dir := t.TempDir()
	q := &programQueue{t: t, run: run, name: producer[1], ledger: filepath.Join(dir, "ledger"), log: filepath.Join(dir, "log")}
	if err := os.WriteFile(q.ledger, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if text := read(t, q.log); t.Failed() {
			t.Logf("the end of %s's log:\n%s", q, text[max(0, len(text)-4000):])
		}
	})
	for _, worker := range workers {
		q.start(worker, nil)
	}
	lines, input, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer lines.Close()
	t.Cleanup(func() { input.Close() })
	q.input, q.produced = input, q.start(producer, lines)
	return q
}

func (q *programQueue) start(line []string, input io.Reader) chan error {
	return startProgram(q.t, line, "testdata/queues", q.log, input, "REDIS_URL="+redisURL(q.run.home), "LEDGER="+q.ledger, fmt.Sprint("JOBS=", q.run.jobs))
}

// startProgram runs a program until the test ends, and returns a channel for its exit status.
func startProgram(t *testing.T, line []string, dir, logFile string, input io.Reader, env ...string) chan error {
	cmd := programCommand(context.Background(), line, dir, filepath.Dir(logFile), env...)
	cmd.Stdin = input
	return startInGroup(t, cmd, logFile)
}

// programCommand returns a command that inherits only PATH from the environment.
func programCommand(ctx context.Context, line []string, dir, home string, env ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, line[0], line[1:]...)
	cmd.Dir = dir
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"), "HOME="+home, "LANG=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1")
	return cmd
}

// startInGroup starts cmd, and returns a channel for its exit status. It kills cmd and its children when the test ends.
func startInGroup(t *testing.T, cmd *exec.Cmd, logFile string) chan error {
	cmd.SysProcAttr = ownGroup() // workers fork
	if err := launch.Start(cmd, logFile); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait(); close(exited) }()
	t.Cleanup(func() {
		select {
		case <-exited:
		default:
			killGroup(cmd.Process)
			<-exited
		}
	})
	return exited
}

func (q *programQueue) String() string { return q.name }

func (q *programQueue) enqueue(job int) {
	if _, err := fmt.Fprintln(q.input, job, jobKind(job)); err != nil {
		q.t.Fatalf("%s: %v", q, err)
	}
}

func (q *programQueue) finished() []int { return parseJobs(q.t, read(q.t, q.ledger)) }

// parseJobs returns the job number on each complete line.
func parseJobs(t *testing.T, text string) (jobs []int) {
	t.Helper()
	for line := range strings.FieldsSeq(text[:strings.LastIndexByte(text, '\n')+1]) {
		job, err := strconv.Atoi(line)
		if err != nil {
			t.Fatal(err)
		}
		jobs = append(jobs, job)
	}
	return jobs
}

// clientError matches the exceptions of redis-rb and redis-py, which workers log and survive.
var clientError = regexp.MustCompile(`.*(Redis::\w*Error|redis\.exceptions\.|ResponseError|ConnectionError|Error fetching job|heartbeat: ).*`)

func (q *programQueue) verify() {
	q.input.Close()
	select {
	case err := <-q.produced:
		if err != nil {
			q.t.Errorf("%s: %v", q, err)
		}
	case <-time.After(q.run.patience):
		q.t.Errorf("%s is still waiting for jobs", q)
	}
	if missing, repeated := tallyJobs(q.finished(), q.run.jobs); missing != nil || repeated != nil {
		q.t.Errorf("%s: jobs %d are missing, and %d ran more than once", q, missing, repeated)
	}
	if seen := clientError.FindAllString(read(q.t, q.log), 5); seen != nil {
		q.t.Errorf("%s saw errors: %q", q, seen)
	}
}
