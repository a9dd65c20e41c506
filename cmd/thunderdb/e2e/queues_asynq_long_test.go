//go:build long

package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hibiken/asynq"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// asynqLibrary is a queueLibrary in the test's process. A task's type is its kind, and its payload is its line in the ledger.
type asynqLibrary struct{ t *testing.T }

func operateAsynq(t *testing.T) queueLibrary { return asynqLibrary{t} }

// add uses concurrent producers, because asynq has no bulk call.
func (asynqLibrary) add(via *node, queue, kind string, first, count int) error {
	client := asynq.NewClient(asynqAt(via))
	defer client.Close()
	errs := make([]error, 20)
	var producers sync.WaitGroup
	for i := range errs {
		producers.Go(func() {
			for job := first + i; job < first+count && errs[i] == nil; job += len(errs) {
				delays := map[string]time.Duration{soonJob: time.Second, laterJob: 2*time.Hour + rand.N(24*time.Hour)}
				_, errs[i] = client.Enqueue(asynq.NewTask(kind, fmt.Appendln(nil, job)), asynq.Queue(queue), asynq.ProcessIn(delays[kind]))
			}
		})
	}
	producers.Wait()
	return cmp.Or(errs...)
}

func (asynqLibrary) list(t *testing.T, via *node, queue string) (queued, scheduled []int) {
	inspector := asynq.NewInspector(asynqAt(via))
	defer inspector.Close()
	all := func(list func(string, ...asynq.ListOption) ([]*asynq.TaskInfo, error)) (jobs []int) {
		for page := 1; ; page++ {
			tasks, err := list(queue, asynq.Page(page), asynq.PageSize(1000))
			if err != nil {
				t.Fatalf("list page %d: %v", page, err)
			}
			if len(tasks) == 0 {
				return jobs
			}
			for _, task := range tasks {
				jobs = append(jobs, parseJobs(t, string(task.Payload))...)
			}
		}
	}
	return all(inspector.ListPendingTasks), all(inspector.ListScheduledTasks)
}

// empty only logs asynq's count, which is 0 if go-redis has resent the script after its read timeout.
func (a asynqLibrary) empty(via *node, queue string) error {
	inspector := asynq.NewInspector(asynqAt(via))
	defer inspector.Close()
	removed, err := inspector.DeleteAllPendingTasks(queue)
	a.t.Logf("asynq reports %d removed jobs: %v", removed, err)
	if err == nil || !strings.Contains(err.Error(), "i/o timeout") { // asynq keeps only the error's text.
		return err
	}
	// A slow machine needs more than asynq's 20 s. The guide says that the tasks are deleted even then.
	return launch.Await(a.t.Context(), time.Second, operationPatience, func() error {
		left, err := inspector.ListPendingTasks(queue)
		if len(left) > 0 {
			return errors.New("the queue is not empty after the timeout")
		}
		return err
	})
}

func (asynqLibrary) work(t *testing.T, via *node, queue, ledger string) (stop func()) {
	file, err := os.OpenFile(ledger, os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	process := func(ctx context.Context, task *asynq.Task) error {
		switch task.Type() {
		case busyJob:
			time.Sleep(30 * time.Millisecond)
		case slowJob: // asynq returns it to the queue.
			err := os.WriteFile(ledger+".held", nil, 0o600)
			<-ctx.Done()
			return cmp.Or(err, ctx.Err())
		}
		_, err := file.Write(task.Payload())
		return err
	}
	worker := asynq.NewServer(asynqAt(via), asynq.Config{Queues: map[string]int{queue: 1}, LogLevel: asynq.WarnLevel})
	if err := worker.Start(asynq.HandlerFunc(process)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(worker.Shutdown)
	return worker.Shutdown
}
