package e2e

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/hibiken/asynq"
	"github.com/redis/go-redis/v9"
)

// asynqQueue has its producer on the node that stays up, and a worker on each node that is killed.
type asynqQueue struct {
	t       *testing.T
	run     queueRun
	pending chan int
	workers []*asynq.Server

	mu   sync.Mutex // guards done
	done []int
}

func asynqAt(n *node) asynq.RedisClientOpt { return asynq.RedisClientOpt{Addr: n.ip + ":6379"} }

func startAsynq(t *testing.T, run queueRun) jobQueue {
	q := &asynqQueue{t: t, run: run, pending: make(chan int, run.jobs)}
	client := asynq.NewClient(asynqAt(run.home))
	var producers sync.WaitGroup
	for range 4 {
		producers.Go(func() { q.produce(client) })
	}
	t.Cleanup(func() { close(q.pending); producers.Wait(); client.Close(); q.stopWorkers() })
	q.startWorkers()
	return q
}

func (q *asynqQueue) produce(client *asynq.Client) {
	for job := range q.pending {
		var options []asynq.Option
		if jobKind(job) == "delayed" {
			options = append(options, asynq.ProcessIn(time.Second))
		}
		if _, err := client.Enqueue(asynq.NewTask("job", []byte(strconv.Itoa(job))), options...); err != nil {
			q.t.Errorf("asynq: enqueue job %d: %v", job, err)
			return
		}
	}
}

func (q *asynqQueue) startWorkers() {
	for _, n := range q.run.victims {
		worker := asynq.NewServer(asynqAt(n), asynq.Config{
			RetryDelayFunc: func(int, error, *asynq.Task) time.Duration { return time.Second },
			LogLevel:       asynq.FatalLevel,
		})
		if err := worker.Start(q); err != nil {
			q.t.Fatal(err)
		}
		q.workers = append(q.workers, worker)
	}
}

func (q *asynqQueue) stopWorkers() {
	for _, worker := range q.workers {
		worker.Shutdown()
	}
	q.workers = nil
}

func (q *asynqQueue) ProcessTask(ctx context.Context, task *asynq.Task) error {
	job, err := strconv.Atoi(string(task.Payload()))
	if retries, _ := asynq.GetRetryCount(ctx); err != nil || jobKind(job) == "retried" && retries == 0 {
		return errors.Join(errors.New("first attempt"), err)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.done = append(q.done, job)
	return nil
}

func (q *asynqQueue) String() string  { return "asynq" }
func (q *asynqQueue) enqueue(job int) { q.pending <- job }

func (q *asynqQueue) finished() []int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.done)
}

// expireLeases saves the one to two minutes after which asynq recovers a job whose dequeue reply was
// lost with its node. A worker looks for such jobs when it starts.
func (q *asynqQueue) expireLeases() {
	const leases = "asynq:{default}:lease"
	c := redis.NewClient(&redis.Options{Addr: q.run.home.ip + ":6379"})
	defer c.Close()
	q.stopWorkers()
	ids, err := c.ZRange(q.t.Context(), leases, 0, -1).Result()
	for _, id := range ids {
		err = errors.Join(err, c.ZAddXX(q.t.Context(), leases, redis.Z{Member: id}).Err())
	}
	if err != nil {
		q.t.Fatal(err)
	}
	q.startWorkers()
}

func (q *asynqQueue) verify() {
	if !q.run.long {
		q.expireLeases()
	}
	inspector := asynq.NewInspector(asynqAt(q.run.home))
	defer inspector.Close()
	await(q.t, q.run.patience, func() error {
		if missing, _ := tallyJobs(q.finished(), q.run.jobs); missing != nil {
			return fmt.Errorf("asynq: jobs %d are missing", missing)
		}
		info, err := inspector.GetQueueInfo("default")
		if err == nil && info.Size > 0 {
			err = fmt.Errorf("asynq: the queue is not empty: %+v", info)
		}
		return err
	})
	// A job runs again if its worker cannot record its success in time.
	_, repeated := tallyJobs(q.finished(), q.run.jobs)
	q.t.Logf("asynq: %d jobs ran more than once", len(repeated))
	info, err := inspector.GetQueueInfo("default")
	if err != nil || info.ProcessedTotal-info.FailedTotal != q.run.jobs {
		q.t.Errorf("asynq should have recorded one success for each of %d jobs: %+v, %v", q.run.jobs, info, err)
	}
}
