package main

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/prometheus/procfs"

	"github.com/thunderdb/thunderdb/client"
)

type processes []*exec.Cmd

func (p *processes) start(ctx context.Context, program string, args ...string) error {
	cmd := exec.CommandContext(ctx, program, args...)
	if err := cmd.Start(); err != nil {
		return err
	}
	*p = append(*p, cmd)
	return nil
}

func (p *processes) stop() {
	for _, cmd := range *p {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

// resident returns the resident memory of the largest process.
func (p *processes) resident() (most int, err error) {
	for _, cmd := range *p {
		proc, err := procfs.NewProc(cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		stat, err := proc.Stat()
		if err != nil {
			return 0, err
		}
		most = max(most, stat.ResidentMemory())
	}
	return most, nil
}

func (o *options) addr(offset int) string { return fmt.Sprint("127.0.0.1:", o.port+offset) }

// connect dials the first port once ready succeeds.
func (o *options) connect(ctx context.Context, ready func() error) (conn redis.Conn, err error) {
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(100 * time.Millisecond) {
		if err = ready(); err == nil {
			conn, err = redis.DialContext(ctx, "tcp", o.addr(0))
		}
		if err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return conn, err
		}
	}
}

func measureThunderDB(ctx context.Context, o *options) (result, error) {
	var nodes processes
	defer nodes.stop()
	for i := range o.nodes {
		args := []string{
			"serve", "--name", fmt.Sprint("n", i), "--max-memory", fmt.Sprint(o.capacity, "MiB"), "--eviction", o.policy,
			"--redis", o.addr(4 * i), "--http", o.addr(4*i + 1), "--peer", o.addr(4*i + 2), "--gossip", o.addr(4*i + 3),
		}
		if i > 0 {
			args = append(args, "--join", o.addr(3))
		}
		if err := nodes.start(ctx, o.program, args...); err != nil {
			return result{}, err
		}
	}
	first, err := client.New(o.addr(1))
	if err != nil {
		return result{}, err
	}
	defer first.Close()
	conn, err := o.connect(ctx, func() error {
		status, err := first.Cluster(ctx)
		if err == nil && (len(status.Members) < o.nodes || !status.Settled) {
			return errors.New("the cluster has not formed")
		}
		return err
	})
	if err != nil {
		return result{}, err
	}
	defer conn.Close()
	return o.run(conn, nodes.resident)
}

// measureRedis gives Redis the target as maxmemory, less what its process takes when empty.
func measureRedis(ctx context.Context, o *options, target int) (result, error) {
	var server processes
	defer server.stop()
	err := server.start(ctx, "redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(o.port), "--save", "", "--maxmemory-policy", o.policy)
	if err != nil {
		return result{}, err
	}
	conn, err := o.connect(ctx, func() error { return nil })
	if err != nil {
		return result{}, err
	}
	defer conn.Close()
	empty, err := server.resident()
	if err != nil {
		return result{}, err
	}
	if _, err := conn.Do("CONFIG", "SET", "maxmemory", target-empty); err != nil {
		return result{}, err
	}
	return o.run(conn, server.resident)
}
