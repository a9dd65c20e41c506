package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"time"

	goredis "github.com/redis/go-redis/v9"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/launch"
)

// slowNodeRequests returns the ith request of each kind. Their keys and hash tags are spread over all nodes.
func slowNodeRequests(i int) [][]args {
	return [][]args{
		{{"GET", fmt.Sprint("key", i%1000)}},
		{{"SET", fmt.Sprint("key", i%1000), i}},
		{{"INCR", fmt.Sprint("counter", i%1000)}},
		inMulti([]args{{"INCR", fmt.Sprintf("{%d}a", i%30)}, {"INCR", fmt.Sprintf("{%d}b", i%30)}}),
		{{"SCAN", 0, "COUNT", 10}},
	}
}

// slowNodeCommand throttles one of three disk nodes, and later kills it. It compares the p99 latency of the other
// nodes' clients in those two states.
func slowNodeCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program := programFlag(flags)
	length := flags.Duration("time", 20*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		if *length < time.Second {
			return errors.New("--time must be at least 1s")
		}
		return onDisk(*program).run(ctx, func(c *cluster) error { return measureSlowNode(ctx, r, c, *length) })
	}
}

func measureSlowNode(ctx context.Context, r *report, c *cluster, length time.Duration) error {
	victim := c.processes[0]
	clients := []*goredis.Client{
		goredis.NewClient(&goredis.Options{Addr: c.addr(1, clientPort), ReadTimeout: time.Minute}),
		goredis.NewClient(&goredis.Options{Addr: c.addr(2, clientPort), ReadTimeout: time.Minute}),
	}
	defer closeAll(clients)
	if _, err := settledLatencies(ctx, clients, 0); err != nil {
		return err
	}

	throttled, stop := context.WithCancel(ctx)
	defer stop()
	go throttle(throttled, victim.Process)
	slow, err := settledLatencies(ctx, clients, length)
	if err != nil {
		return err
	}
	status, _ := exec.CommandContext(ctx, c.program, "status", "--addr", c.addr(1, httpPort)).CombinedOutput() // It fails unless the cluster is OK.
	if !bytes.Contains(status, []byte("n0 is slow")) {
		return fmt.Errorf("status does not report the slow node:\n%s", status)
	}
	stop()

	launch.Kill(victim)
	dead, err := settledLatencies(ctx, clients, length)
	if err != nil {
		return err
	}
	r.table("", "p99 (ms)", "slow", "dead", "ratio")
	for kind, request := range slowNodeRequests(0) {
		whileSlow := slow[kind].quantile(0.99)
		whileDead := dead[kind].quantile(0.99)
		r.row(fmt.Sprint(request[0][0]), fmt.Sprintf("%.1f | %.1f | %.1f", whileSlow, whileDead, whileSlow/whileDead))
	}
	return nil
}

// throttle lets a process run for 10 ms in every 300, until ctx is done.
func throttle(ctx context.Context, p *os.Process) {
	for launch.Sleep(ctx, 10*time.Millisecond) == nil {
		suspend(p, 290*time.Millisecond)
	}
}

// settledLatencies sends each kind of request 50 times a second, for 15 s and then for length. It returns the latencies
// of the second part in milliseconds, by kind. It does not wait for replies, so a stall counts for every request that it delays.
func settledLatencies(ctx context.Context, clients []*goredis.Client, length time.Duration) ([]samples, error) {
	const (
		interval = 20 * time.Millisecond
		settling = int(15 * time.Second / interval)
	)
	count := settling + int(length/interval)
	took := each(slowNodeRequests(0), func([]args) samples { return make(samples, count) })
	var requests errgroup.Group
	for i := 0; i < count && launch.Sleep(ctx, interval) == nil; i++ {
		for kind, commands := range slowNodeRequests(i) {
			requests.Go(func() error {
				began := time.Now()
				err := sendPooled(ctx, clients[i%len(clients)], commands)
				took[kind][i] = 1000 * time.Since(began).Seconds()
				return err
			})
		}
	}
	if err := cmp.Or(requests.Wait(), ctx.Err()); err != nil {
		return nil, err
	}
	return each(took, func(all samples) samples { return all[settling:] }), nil
}

// sendPooled sends commands as one pipeline. A missing key is not an error.
func sendPooled(ctx context.Context, to *goredis.Client, commands []args) error {
	pipeline := to.Pipeline()
	for _, command := range commands {
		pipeline.Do(ctx, command...)
	}
	_, err := pipeline.Exec(ctx)
	if errors.Is(err, goredis.Nil) {
		return nil
	}
	return err
}
