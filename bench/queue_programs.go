package main

import (
	"context"
	"embed"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"github.com/thunderdb/thunderdb/internal/launch"
)

//go:embed queues
var queueSources embed.FS

// queueProgram has the command lines of an application in the folder queues, which connects to REDIS_URL.
// Its producer enqueues JOBS jobs. Each job appends one byte to the file "ledger".
type queueProgram struct{ producer, worker []string }

const debianPython = "/usr/bin/python3"

var (
	sidekiq = queueProgram{[]string{"ruby", "sidekiq_app.rb"}, []string{"sidekiq", "-r", "./sidekiq_app.rb"}}
	celery  = queueProgram{[]string{debianPython, "celery_app.py"}, []string{debianPython, "-m", "celery", "-A", "celery_app", "worker"}}
	rq      = queueProgram{[]string{debianPython, "rq_app.py"}, []string{debianPython, "-c", "import rq_app; rq_app.work()"}}
)

// drain enqueues jobs, then starts one worker, and returns the jobs that it processes per second.
func (p queueProgram) drain(ctx context.Context, c *cluster, jobs int64) (float64, error) {
	parent, err := os.MkdirTemp(c.dir, "")
	if err != nil {
		return 0, err
	}
	if err := os.CopyFS(parent, queueSources); err != nil {
		return 0, err
	}
	dir := filepath.Join(parent, "queues")
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	prepare := func(line []string) *exec.Cmd {
		cmd := exec.CommandContext(ctx, line[0], line[1:]...)
		cmd.Dir = dir
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + dir, "REDIS_URL=redis://" + c.addr(0, clientPort), fmt.Sprint("JOBS=", jobs)}
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // A worker must stop its children.
		cmd.WaitDelay = time.Minute
		return cmd
	}
	if out, err := prepare(p.producer).CombinedOutput(); err != nil {
		return 0, fmt.Errorf("enqueue: %w: %s", err, out)
	}
	if err := c.awaitIdle(ctx); err != nil {
		return 0, err
	}

	worker := prepare(p.worker)
	logFile := filepath.Join(dir, "log")
	if err := launch.Start(worker, logFile); err != nil {
		return 0, err
	}
	rate, err := drainRate(ctx, jobs, func() int64 {
		ledger, err := os.Stat(filepath.Join(dir, "ledger"))
		if err != nil {
			return 0 // The first job creates it.
		}
		return ledger.Size()
	})
	stop()
	_ = worker.Wait() // It reports the cancellation.
	if err != nil {
		out, _ := os.ReadFile(logFile)
		return 0, fmt.Errorf("%w: %s", err, out)
	}
	return rate, nil
}
