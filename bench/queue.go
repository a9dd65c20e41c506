package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/hibiken/asynq"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/internal/launch"
)

var queueLibraries = []struct {
	name string
	// divisor shortens the backlog of a slow library.
	divisor int64
	drain   func(ctx context.Context, c *cluster, jobs int64) (float64, error)
}{
	{"Sidekiq", 1, sidekiq.drain},
	{"Celery", 10, celery.drain},
	{"RQ", 100, rq.drain},
	{"asynq", 3, drainAsynq},
}

// queueCommand compares how fast each library drains a backlog on three disk nodes and on Redis with fsync.
func queueCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	rounds := flags.Int("rounds", 3, "measurements per figure")
	jobs := flags.Int64("jobs", 10_000, "the size of Sidekiq's backlog; the slower libraries get a fraction of it")
	return func(ctx context.Context, r *report) error {
		if *rounds < 1 || *jobs < 1000 {
			return errors.New("--rounds must be at least 1, and --jobs at least 1000")
		}
		return runAll(ctx, []*system{onDisk(*program), syncedRedis()}, func(both []*cluster) error {
			r.table("", "jobs per second", "ThunderDB", "Redis", "ratio")
			for _, library := range queueLibraries {
				backlog := *jobs / library.divisor
				rates, err := ratesInTurns(ctx, both, *rounds, func(c *cluster) (float64, error) { return library.drain(ctx, c, backlog) })
				if err != nil {
					return fmt.Errorf("%s: %w", library.name, err)
				}
				r.row(library.name, fmt.Sprintf("%.0f | %.0f", rates[0].median(), rates[1].median()), rates[0].over(rates[1]).ratio())
			}
			return r.save(*docs, "design/benchmarks.md")
		})
	}
}

// drainAsynq enqueues empty jobs, then starts the workers, and returns the jobs that they process per second.
func drainAsynq(ctx context.Context, c *cluster, jobs int64) (float64, error) {
	options := asynq.RedisClientOpt{Addr: c.addr(0, clientPort), PoolSize: 2 * commandClients}
	producer := asynq.NewClient(options)
	defer producer.Close()
	var enqueued, processed atomic.Int64
	enqueue := func(int) (err error) {
		for err == nil && enqueued.Add(1) <= jobs {
			_, err = producer.EnqueueContext(ctx, asynq.NewTask("empty", []byte(pick(commandKeys))))
		}
		return err
	}
	if err := cmp.Or(parallel(commandClients, enqueue), c.awaitIdle(ctx)); err != nil {
		return 0, err
	}
	workers := asynq.NewServer(options, asynq.Config{Concurrency: commandClients, TaskCheckInterval: 10 * time.Millisecond, LogLevel: asynq.ErrorLevel})
	process := func(context.Context, *asynq.Task) error {
		processed.Add(1)
		return nil
	}
	if err := workers.Start(asynq.HandlerFunc(process)); err != nil {
		return 0, err
	}
	defer workers.Shutdown()
	return drainRate(ctx, jobs, processed.Load)
}

// drainRate waits until all jobs are processed, and returns the jobs per second. It omits the first tenth, which includes the worker's startup.
func drainRate(ctx context.Context, jobs int64, processed func() int64) (float64, error) {
	reach := func(count int64) error {
		return launch.Await(ctx, 5*time.Millisecond, 5*time.Minute, func() error {
			if done := processed(); done < count {
				return fmt.Errorf("only %d of %d jobs were processed", done, jobs)
			}
			return nil
		})
	}
	if err := reach(jobs / 10); err != nil {
		return 0, err
	}
	began := time.Now()
	left := jobs - processed()
	err := reach(jobs)
	return float64(left) / time.Since(began).Seconds(), err
}
