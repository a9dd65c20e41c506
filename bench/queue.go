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

	"github.com/thunderdb/thunderdb/internal/demo/launch"
)

// queueCommand compares how fast asynq drains a backlog on three disk nodes and on Redis with fsync.
func queueCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	docs := docsFlag(flags)
	rounds := flags.Int("rounds", 3, "measurements per figure")
	jobs := flags.Int64("jobs", 10_000, "the size of the backlog; the workers poll, which dominates a short run")
	return func(ctx context.Context, r *report) error {
		if *rounds < 1 || *jobs < 1 {
			return errors.New("--rounds and --jobs must be above 0")
		}
		return runAll(ctx, []*system{onDisk(*program), syncedRedis()}, func(both []*cluster) error {
			rates, err := ratesInTurns(ctx, both, *rounds, func(c *cluster) (float64, error) { return drainBacklog(ctx, c, *jobs) })
			if err != nil {
				return err
			}
			r.table("", "", "ThunderDB", "Redis", "ratio")
			r.row("jobs per second", fmt.Sprintf("%.0f | %.0f", rates[0].median(), rates[1].median()), rates[0].over(rates[1]).ratio())
			return r.save(*docs, "design/benchmarks.md")
		})
	}
}

// drainBacklog enqueues empty jobs, then starts the workers, and returns the jobs that they process per second.
func drainBacklog(ctx context.Context, c *cluster, jobs int64) (float64, error) {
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
	began := time.Now()
	err := launch.Await(ctx, 5*time.Millisecond, 5*time.Minute, func() error {
		if done := processed.Load(); done < jobs {
			return fmt.Errorf("only %d of %d jobs were processed", done, jobs)
		}
		return nil
	})
	return float64(jobs) / time.Since(began).Seconds(), err
}
