//go:build long

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

// programLibrary is a queueLibrary in testdata/queues, connected to REDIS_URL. Its client takes these arguments:
//
//	add QUEUE KIND FIRST COUNT
//	queued QUEUE      prints one job number per line
//	scheduled QUEUE   prints one job number per line
//	empty QUEUE
type programLibrary struct {
	home   string
	client []string
	worker func(via *node, queue string) []string
}

func operateSidekiq(t *testing.T) queueLibrary {
	need(t, "ruby", "sidekiq")
	return programLibrary{t.TempDir(), []string{"ruby", "sidekiq_operations.rb"}, func(_ *node, queue string) []string {
		return []string{"sidekiq", "-r", "./sidekiq_operations.rb", "-q", queue}
	}}
}

func operateCelery(t *testing.T) queueLibrary {
	needPython(t, "celery")
	return programLibrary{t.TempDir(), []string{debianPython, "celery_operations.py"}, func(via *node, queue string) []string {
		return []string{debianPython, "-m", "celery", "-A", "celery_operations", "worker", "-Q", queue, "-n", queue + "@" + via.name}
	}}
}

func operateRQ(t *testing.T) queueLibrary {
	needPython(t, "rq")
	const preloaded = "import rq_operations, rq.cli; rq.cli.main()" // or each job's process would import it
	return programLibrary{t.TempDir(), []string{debianPython, "rq_operations.py"}, func(via *node, queue string) []string {
		return []string{debianPython, "-c", preloaded, "worker", "--with-scheduler", "--url", redisURL(via), queue}
	}}
}

// call runs the client, and returns its output.
func (p programLibrary) call(via *node, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), operationPatience)
	defer cancel()
	cmd := programCommand(ctx, slices.Concat(p.client, args), "testdata/queues", p.home, "REDIS_URL="+redisURL(via))
	var log strings.Builder
	cmd.Stderr = &log
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, &log)
	}
	return string(out), nil
}

func (p programLibrary) add(via *node, queue, kind string, first, count int) error {
	_, err := p.call(via, "add", queue, kind, strconv.Itoa(first), strconv.Itoa(count))
	return err
}

func (p programLibrary) list(t *testing.T, via *node, queue string) (queued, scheduled []int) {
	jobs := func(state string) []int {
		out, err := p.call(via, state, queue)
		if err != nil {
			t.Fatal(err)
		}
		return parseJobs(t, out)
	}
	return jobs("queued"), jobs("scheduled")
}

func (p programLibrary) empty(via *node, queue string) error {
	_, err := p.call(via, "empty", queue)
	return err
}

func (p programLibrary) work(t *testing.T, via *node, queue, ledger string) (stop func()) {
	log := filepath.Join(t.TempDir(), "log")
	cmd := programCommand(context.Background(), p.worker(via, queue), "testdata/queues", p.home, "REDIS_URL="+redisURL(via), "LEDGER="+ledger)
	exited := startInGroup(t, cmd, log)
	t.Cleanup(func() {
		text := read(t, log)
		if seen := clientError.FindAllString(text, 5); seen != nil {
			t.Errorf("the worker on %s saw errors: %q", via.name, seen)
		}
		if t.Failed() {
			t.Logf("the end of the log of the worker on %s:\n%s", via.name, text[max(0, len(text)-1000):])
		}
	})
	return func() {
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		select {
		case err := <-exited:
			if err != nil {
				t.Fatalf("stop the worker: %v", err)
			}
		case <-time.After(stopPatience):
			t.Fatalf("the worker still runs %v after SIGTERM", stopPatience)
		}
	}
}
