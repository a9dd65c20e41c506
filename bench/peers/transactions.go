package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/hibiken/asynq"
	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"
)

const (
	// A second of asynq is too short to measure, because its workers poll.
	asynqJobs = 10_000
)

// transactionLoad is a row of the table of transactions. It returns its rate, or 0 where it does not apply.
type transactionLoad struct {
	name    string
	measure measurement
}

type measurement func(ctx context.Context, c *cluster, length time.Duration) (float64, error)

// throughCheckpoints runs long enough to include the writing of changed pages, which is deferred.
func throughCheckpoints(measure measurement) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		if c.ours() {
			length *= 20
		}
		return measure(ctx, c, length)
	}
}

var transactionKeys = keys(commandKeys)

func randomKey() string { return transactionKeys[rand.IntN(len(transactionKeys))] }

var transactionLoads = []transactionLoad{
	{"SET", overRESP(1, nil, func(conn redis.Conn, key string) error { return send(conn, []any{"SET", key, valueOf(key)}) })},
	{"LPUSH, then RPOP, on a short queue", overRESP(2, nil, pushAndPop("short"))},
	{"the same on a queue of 100,000", overRESP(2, grow("LPUSH", "long", 100_000), pushAndPop("long"))},
	{"MULTI on two random keys", overRESP(1, nil, func(conn redis.Conn, key string) error {
		return send(conn, []any{"MULTI"}, []any{"INCR", "n" + key}, []any{"DECR", "n" + randomKey()}, []any{"EXEC"})
	})},
	{"ZADD into 10,000 members", overRESP(1, grow("ZADD", "small", 10_000), rescore("small", 10_000))},
	{"ZADD into a million members", throughCheckpoints(overRESP(1, grow("ZADD", "large", million), rescore("large", million)))},
	{"`/v1/txn` or Txn: one condition, two writes", conditionalWrites(commandKeys)},
	{"the same among 100 keys", conditionalWrites(100)},
	{"asynq jobs, enqueued and processed", runJobs},
}

// send runs a pipeline and returns its first error.
func send(conn redis.Conn, commands ...[]any) error {
	for _, args := range commands {
		_ = conn.Send(args[0].(string), args[1:]...) // Do returns its error
	}
	replies, err := redis.Values(conn.Do(""))
	for _, reply := range replies {
		if refusal, ok := reply.(redis.Error); ok {
			return refusal
		}
	}
	return err
}

func pushAndPop(queue string) func(redis.Conn, string) error {
	return func(conn redis.Conn, key string) error {
		if err := send(conn, []any{"LPUSH", queue, key}); err != nil {
			return err
		}
		_, err := redis.Bytes(conn.Do("RPOP", queue))
		return err
	}
}

// rescore gives a random member a random score.
func rescore(set string, members int) func(redis.Conn, string) error {
	return func(conn redis.Conn, _ string) error {
		return send(conn, []any{"ZADD", set, rand.Uint32(), "member:" + strconv.Itoa(rand.IntN(members))})
	}
}

// grow returns a function that creates a list or a sorted set, unless it exists.
func grow(command, key string, elements int) func(redis.Conn) error {
	const atOnce = 10_000
	return func(conn redis.Conn) error {
		exists, err := redis.Bool(conn.Do("EXISTS", key))
		for from := 0; from < elements && !exists && err == nil; from += atOnce {
			args := []any{command, key}
			for i := from; i < from+atOnce; i++ {
				if command == "ZADD" {
					args = append(args, rand.Uint32())
				}
				args = append(args, "member:"+strconv.Itoa(i))
			}
			err = send(conn, args)
		}
		return err
	}
}

// repeat has commandClients callers call do for a time, and returns the calls per second.
func repeat(ctx context.Context, length time.Duration, do func(caller int) error) (float64, error) {
	var calls atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	began := time.Now()
	for i := range commandClients {
		group.Go(func() (err error) {
			for ; err == nil && ctx.Err() == nil && time.Since(began) < length; calls.Add(1) {
				err = do(i)
			}
			return err
		})
	}
	err := group.Wait()
	return float64(calls.Load()) / time.Since(began).Seconds(), err
}

// overRESP measures do, which counts as that many operations. Clients are spread over all nodes.
func overRESP(operations float64, prepare func(redis.Conn) error, do func(redis.Conn, string) error) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		if c.program == "etcd" {
			return 0, nil
		}
		var conns []redis.Conn
		for i := range commandClients {
			conn, err := connectRESP(c, i%c.nodes)
			if err != nil {
				return 0, err
			}
			defer conn.Close()
			conns = append(conns, conn)
		}
		if prepare != nil {
			if err := errors.Join(prepare(conns[0]), c.awaitIdle(ctx)); err != nil {
				return 0, err
			}
		}
		rate, err := repeat(ctx, length, func(i int) error { return do(conns[i], randomKey()) })
		return operations * rate, err
	}
}

func conditionalWrites(keys int) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		return writeConditionally(ctx, c, length, func() string { return transactionKeys[rand.IntN(keys)] })
	}
}

func writeConditionally(ctx context.Context, c *cluster, length time.Duration, randomKey func() string) (float64, error) {
	if c.ours() {
		hosts := make([]fasthttp.HostClient, commandClients)
		for i := range hosts {
			hosts[i].Addr, hosts[i].ReadTimeout = c.addr(i%c.nodes, httpPort), patience
			defer hosts[i].CloseIdleConnections()
		}
		return repeat(ctx, length, func(i int) error { return postTransaction(&hosts[i], randomKey(), randomKey()) })
	}
	if c.program != "etcd" {
		return 0, nil
	}
	var clients []*etcdv3.Client
	for range etcdConnections {
		to, err := connectEtcd(c, c.nodes-1) // its leader
		if err != nil {
			return 0, err
		}
		defer to.Close()
		clients = append(clients, to)
	}
	return repeat(ctx, length, func(i int) error {
		a, b := randomKey(), randomKey()
		_, err := clients[i%etcdConnections].Txn(ctx).If(etcdv3.Compare(etcdv3.Version(a), "!=", -1)).
			Then(etcdv3.OpPut(a, valueOf(a)), etcdv3.OpPut("t"+b, valueOf(b))).Commit()
		return err
	})
}

func postTransaction(host *fasthttp.HostClient, a, b string) error {
	request, response := fasthttp.AcquireRequest(), fasthttp.AcquireResponse()
	defer fasthttp.ReleaseRequest(request)
	defer fasthttp.ReleaseResponse(response)
	request.Header.SetMethod(fasthttp.MethodPost)
	request.SetRequestURI("http://" + host.Addr + "/v1/txn")
	request.SetBodyString(`{"if":[{"key":"` + a + `","not_value":"-"}],"then":[{"op":"put","key":"` + a + `","value":"` + valueOf(a) +
		`"},{"op":"put","key":"t` + b + `","value":"` + valueOf(b) + `"}]}`)
	err := host.Do(request, response)
	if err == nil && response.StatusCode() != fasthttp.StatusOK {
		return fmt.Errorf("POST /v1/txn: %s", response.Body())
	}
	return err
}

// runJobs enqueues empty jobs while as many workers process them.
func runJobs(ctx context.Context, c *cluster, _ time.Duration) (float64, error) {
	if c.program == "etcd" {
		return 0, nil
	}
	options := asynq.RedisClientOpt{Addr: c.addr(0, clientPort), PoolSize: 2 * commandClients}
	producer := asynq.NewClient(options)
	defer producer.Close()
	workers := asynq.NewServer(options, asynq.Config{Concurrency: commandClients, TaskCheckInterval: 10 * time.Millisecond, LogLevel: asynq.ErrorLevel})
	var enqueued, processed atomic.Int64
	done := make(chan struct{})
	finish := sync.OnceFunc(func() { close(done) })
	if err := workers.Start(asynq.HandlerFunc(func(context.Context, *asynq.Task) error {
		if processed.Add(1) == asynqJobs {
			finish()
		}
		return nil
	})); err != nil {
		return 0, err
	}
	defer workers.Shutdown()
	began, errEnough := time.Now(), errors.New("all jobs are enqueued")
	_, err := repeat(ctx, time.Hour, func(int) error {
		if enqueued.Add(1) > asynqJobs {
			return errEnough
		}
		_, err := producer.Enqueue(asynq.NewTask("empty", []byte(randomKey())))
		return err
	})
	if !errors.Is(err, errEnough) {
		return 0, err
	}
	select {
	case <-done:
		return asynqJobs / time.Since(began).Seconds(), nil
	case <-time.After(5 * time.Minute):
		return 0, fmt.Errorf("only %d of %d jobs were processed", processed.Load(), asynqJobs)
	}
}

func syncedRedis() *system {
	sys := redisServer()
	sys.name = "Redis, one node, fsync"
	sys.args = func(c *cluster, i int) ([]string, error) {
		return append(redisArgs(c, i), "--appendonly", "yes", "--appendfsync", "always"), nil
	}
	return sys
}

// transactions measures what the transaction executor runs. only selects by "system: row".
func (r *report) transactions(ctx context.Context, only *regexp.Regexp) error {
	var columns []commandColumn
	var names []string
	for _, sys := range []*system{thunderdb(r.program, "RF=3", 3, 3, false), thunderdb(r.program, "RF=3, disk", 3, 3, true), etcd(), syncedRedis()} {
		if _, err := sys.version(); err != nil {
			continue
		}
		column := commandColumn{sys, map[string]samples{}}
		loads := slices.DeleteFunc(slices.Clone(transactionLoads), func(l transactionLoad) bool { return !only.MatchString(sys.name + ": " + l.name) })
		if err := column.measureTransactions(ctx, loads, r.rounds, r.each); err != nil {
			return fmt.Errorf("%s: %w", sys.name, err)
		}
		columns, names = append(columns, column), append(names, sys.name)
	}
	r.table("Transactions and queues (thousands/s, and share of SET)", names...)
	for _, load := range transactionLoads {
		r.printf("| %s |", load.name)
		for _, column := range columns {
			r.printf(" %s |", column.share(load.name))
		}
		r.printf("\n")
	}
	return nil
}

func (col commandColumn) share(name string) string {
	rates, sets := col.rates[name], col.rates["SET"]
	switch {
	case len(rates) == 0:
		return "–"
	case len(sets) == 0 || name == "SET":
		return fmt.Sprintf("%.1f", rates.quantile(0.5)/1000)
	}
	return fmt.Sprintf("%.1f (%.2f)", rates.quantile(0.5)/1000, rates.quantile(0.5)/sets.quantile(0.5))
}

func (col commandColumn) measureTransactions(ctx context.Context, loads []transactionLoad, rounds int, length time.Duration) error {
	if len(loads) == 0 {
		return nil
	}
	c, err := col.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	for range rounds {
		for _, load := range loads {
			rate, err := load.measure(ctx, c, length)
			if err != nil {
				return fmt.Errorf("%s: %w", load.name, err)
			}
			if rate > 0 {
				log.Printf("%s: %s: %.0f/s", col.name, load.name, rate)
				col.rates[load.name] = append(col.rates[load.name], rate)
				err = c.awaitIdle(ctx)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// awaitIdle waits for background work, such as a checkpoint, so that it does not slow the next row.
func (c *cluster) awaitIdle(ctx context.Context) error {
	const period, maxPeriods = 700 * time.Millisecond, 60
	last := -time.Hour
	for range maxPeriods {
		cpu, _, err := c.usage()
		if err != nil || cpu-last < period/4 {
			return err
		}
		last = cpu
		if err := pause(ctx, period); err != nil {
			return err
		}
	}
	return nil
}
