package main

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/hibiken/asynq"
	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"

	"github.com/thunderdb/thunderdb/internal/tool/launch"
)

// transactions measures what the transaction executor runs.
func (p *peers) transactions(ctx context.Context) error {
	return p.executorTable(ctx, "Transactions and queues", []rateRow{
		{"LPUSH, then RPOP, on a short queue", "SET", pushAndPop("short", 0)},
		{"the same on a queue of 100,000", "SET", pushAndPop("long", 100_000)},
		{"MULTI on two random keys", "SET", overRESP(0, func(conn *respClient, key string) error {
			return conn.pipeline(args{"MULTI"}, args{"INCR", "n" + key}, args{"DECR", "n" + pick(commandKeys)}, args{"EXEC"})
		})},
		{"`/v1/txn` or Txn: one condition, two writes", "SET", conditionalWrites(commandKeys)},
		{"the same among 100 keys", "SET", conditionalWrites(commandKeys[:100])},
	}, etcd(), syncedRedis())
}

// sustained measures the executor's workloads that need long runs.
func (p *peers) sustained(ctx context.Context) error {
	return p.executorTable(ctx, "A large sorted set and a job queue", []rateRow{
		{"ZADD into a million members", "SET", rescore("large", million)},
		{"asynq jobs, enqueued and processed", "SET", runJobs(false)},
	}, syncedRedis())
}

// executorTable measures rows whose baseline is SET, on ThunderDB and other systems.
func (p *peers) executorTable(ctx context.Context, title string, rows []rateRow, others ...*system) error {
	set := overRESP(0, func(conn *respClient, key string) error { return conn.pipeline(args{"SET", key, valueOf(key)}) })
	rows = slices.Insert(rows, 0, rateRow{"SET", "", set})
	for i, row := range rows {
		rows[i].measure = settled(row.measure)
	}
	systems := append([]*system{thunderdb(p.program, "RF=3", 3, 3), onDisk(p.program)}, others...)
	return p.rateTable(ctx, title, rows, func(*cluster) error { return nil }, systems...)
}

// settled waits after a measurement for the work that the executor defers, which must not slow the next one.
func settled(measure measurement) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		rate, err := measure(ctx, c, length)
		if err != nil || rate == 0 {
			return rate, err
		}
		return rate, c.awaitIdle(ctx)
	}
}

// pushAndPop counts both commands.
func pushAndPop(queue string, elements int) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		if err := c.grow(ctx, "LPUSH", queue, elements); err != nil {
			return 0, err
		}
		rate, err := overRESP(0, func(conn *respClient, key string) error {
			if err := conn.pipeline(args{"LPUSH", queue, key}); err != nil {
				return err
			}
			_, err := redis.Bytes(conn.Do("RPOP", queue))
			return err
		})(ctx, c, length)
		return 2 * rate, err
	}
}

// rescore gives random members random scores. ThunderDB runs longer, to include checkpoints.
func rescore(set string, members int) measurement {
	const longer = 10
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		if err := c.grow(ctx, "ZADD", set, members); err != nil {
			return 0, err
		}
		if c.ours() {
			length *= longer
		}
		return overRESP(0, func(conn *respClient, _ string) error {
			return conn.pipeline(args{"ZADD", set, rand.Uint32(), "member:" + strconv.Itoa(rand.IntN(members))})
		})(ctx, c, length)
	}
}

// grow creates a list, a hash or a sorted set, unless it exists.
func (c *cluster) grow(ctx context.Context, command, key string, elements int) error {
	const atOnce = 10_000
	if c.program == etcdProgram || elements == 0 {
		return nil
	}
	return c.withRESP(func(conn *respClient) error {
		exists, err := redis.Bool(conn.Do("EXISTS", key))
		if err != nil || exists {
			return err
		}
		for from := 0; from < elements && err == nil; from += atOnce {
			add := args{command, key}
			for i := from; i < min(from+atOnce, elements); i++ {
				if command == "ZADD" {
					add = append(add, rand.Uint32())
				}
				add = append(add, "member:"+strconv.Itoa(i))
				if command == "HSET" {
					add = append(add, 0)
				}
			}
			err = conn.pipeline(add)
		}
		return cmp.Or(err, c.awaitIdle(ctx))
	})
}

func conditionalWrites(keys []string) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (rate float64, err error) {
		run := func(write func(caller int, a, b string) error) error {
			rate, _, err = repeat(ctx, commandClients, length, func(i int) error { return write(i, pick(keys), pick(keys)) })
			return err
		}
		leader := func(c *cluster, _ int) (*etcdv3.Client, error) { return connectEtcd(c, c.nodes-1) }
		switch {
		case c.ours():
			err = withConnections(c, commandClients, c.nodes, dialHTTP, func(all []client) error {
				return run(func(i int, a, b string) error {
					return all[i].(*httpClient).do(fasthttp.MethodPost, "/v1/txn", `{"if":[{"key":"`+a+`","not_value":"-"}],"then":[`+
						`{"op":"put","key":"`+a+`","value":"`+valueOf(a)+`"},{"op":"put","key":"t`+b+`","value":"`+valueOf(b)+`"}]}`)
				})
			})
		case c.program == etcdProgram:
			err = withConnections(c, etcdConnections, 1, leader, func(all []*etcdv3.Client) error {
				return run(func(i int, a, b string) error {
					_, err := all[i%len(all)].Txn(ctx).If(etcdv3.Compare(etcdv3.Version(a), "!=", -1)).
						Then(etcdv3.OpPut(a, valueOf(a)), etcdv3.OpPut("t"+b, valueOf(b))).Commit()
					return err
				})
			})
		}
		return rate, err
	}
}

// runJobs enqueues empty jobs while as many workers process them, or with backlog, before they start. It runs
// a fixed number, because the workers poll, which would dominate a short run.
func runJobs(backlog bool) measurement {
	const jobs = 10_000
	return func(ctx context.Context, c *cluster, _ time.Duration) (float64, error) {
		if c.program == etcdProgram {
			return 0, nil
		}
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
		if backlog {
			if err := cmp.Or(parallel(commandClients, enqueue), c.awaitIdle(ctx)); err != nil {
				return 0, err
			}
		}
		workers := asynq.NewServer(options, asynq.Config{Concurrency: commandClients, TaskCheckInterval: 10 * time.Millisecond, LogLevel: asynq.ErrorLevel})
		if err := workers.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error { processed.Add(1); return nil })); err != nil {
			return 0, err
		}
		defer workers.Shutdown()
		began := time.Now()
		if err := parallel(commandClients, enqueue); err != nil { // none are left after a backlog
			return 0, err
		}
		err := launch.Await(ctx, 5*time.Millisecond, 5*time.Minute, func() error {
			if done := processed.Load(); done < jobs {
				return fmt.Errorf("only %d of %d jobs were processed", done, jobs)
			}
			return nil
		})
		return jobs / time.Since(began).Seconds(), err
	}
}
