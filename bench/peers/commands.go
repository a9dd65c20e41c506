package main

import (
	"context"
	"crypto/sha1"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/gomodule/redigo/redis"
)

const (
	commandClients = 50
	commandKeys    = 20_000
)

// rateLimiter is a fixed-window limiter.
const rateLimiter = `local n = redis.call('INCR', KEYS[1])
if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return n <= tonumber(ARGV[2]) and 1 or 0`

var rateLimiterSHA = fmt.Sprintf("%x", sha1.Sum([]byte(rateLimiter)))

// redisCommand is a row of the table of commands.
type redisCommand struct {
	name     string
	baseline string // the row that it is compared with
	read     bool
	args     func(key string) []any
}

var redisCommands = []redisCommand{
	{"SET", "", false, func(k string) []any { return []any{"SET", k, valueOf(k)} }},
	{"INCR, one key", "SET", false, func(string) []any { return []any{"INCR", "hot"} }},
	{"SET NX PX", "SET", false, func(k string) []any { return []any{"SET", fmt.Sprint("lock", rand.Uint64()), k, "NX", "PX", 600_000} }},
	{"EXPIRE", "SET", false, func(k string) []any { return []any{"EXPIRE", k, 3600} }},
	{"INCR", "SET", false, func(k string) []any { return []any{"INCR", "n" + k} }},
	{"HSET", "INCR", false, func(k string) []any { return []any{"HSET", "h" + k, "field", rand.Uint32()} }},
	{"LPUSH", "INCR", false, func(k string) []any { return []any{"LPUSH", "l" + k, rand.Uint32()} }},
	{"SADD", "INCR", false, func(k string) []any { return []any{"SADD", "s" + k, rand.Uint32()} }},
	{"ZADD", "INCR", false, func(k string) []any { return []any{"ZADD", "z" + k, rand.Uint32(), rand.IntN(10)} }},
	{"rate-limiter script", "INCR", false, func(k string) []any { return []any{"EVALSHA", rateLimiterSHA, 1, "r" + k, 600_000, 100} }},
	{"GET", "", true, func(k string) []any { return []any{"GET", k} }},
	{"HGET", "GET", true, func(k string) []any { return []any{"HGET", "h" + k, "field"} }},
}

// commandColumn is the rates of one system, by the name of the command.
type commandColumn struct {
	*system
	rates map[string]samples
}

// replicatedRedis is a primary with two replicas, all of which fsync every write.
func replicatedRedis() *system {
	return &system{
		name: "Redis, 2 replicas, fsync, WAIT", program: "redis-server", nodes: 3,
		args: func(c *cluster, i int) ([]string, error) {
			args := append(redisArgs(c, i), "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0",
				"--appenddirname", fmt.Sprint("aof", i), "--dbfilename", fmt.Sprint("rdb", i))
			if i > 0 {
				args = append(args, "--replicaof", c.host(0), strconv.Itoa(clientPort))
			}
			return args, nil
		},
	}
}

// commands measures Redis commands through one node, as redis-benchmark would.
func (r *report) commands(ctx context.Context) error {
	var columns []commandColumn
	for _, sys := range []*system{thunderdb(r.program, "RF=3", 3, 3, false), thunderdb(r.program, "RF=3, disk", 3, 3, true), replicatedRedis()} {
		if _, err := sys.version(); err == nil {
			sys.dial = func(c *cluster, _ int) (client, error) { return dialRedis(c, 0) }
			columns = append(columns, commandColumn{sys, map[string]samples{}})
		}
	}
	var names []string
	for _, column := range columns {
		log.Printf("commands: %s", column.name)
		if err := column.measure(ctx, r.rounds, r.each); err != nil {
			return fmt.Errorf("%s: %w", column.name, err)
		}
		names = append(names, column.name)
	}
	r.table("Redis commands (thousands/s, and share of the baseline)", slices.Insert(names, 0, "baseline")...)
	for _, command := range redisCommands {
		r.printf("| %s | %s |", command.name, command.baseline)
		for _, column := range columns {
			rate := column.rates[command.name].quantile(0.5)
			if r.printf(" %.1f", rate/1000); command.baseline != "" {
				r.printf(" (%.2f)", rate/column.rates[command.baseline].quantile(0.5))
			}
			r.printf(" |")
		}
		r.printf("\n")
	}
	return nil
}

func (col commandColumn) measure(ctx context.Context, rounds int, length time.Duration) error {
	c, err := col.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	all := keys(commandKeys)
	if err := c.withClients(ctx, 1, 1, func(_ int, to client) error { return prepareCommands(to.(*respClient), all) }); err != nil {
		return err
	}
	for range rounds {
		for _, command := range redisCommands {
			do := func(to client, _ context.Context, keys []string) error {
				args, conn := command.args(keys[0]), to.(*respClient)
				if !command.read && !col.ours() { // a majority, as ThunderDB waits for
					_ = conn.Send(args[0].(string), args[1:]...) // Do returns its error
					args = []any{"WAIT", 1, 0}
				}
				_, err := conn.Do(args[0].(string), args[1:]...)
				return err
			}
			rate, _, err := c.saturate(ctx, [][]string{all, all, all}, workload{command.name, do, commandClients, 1}, length)
			if err != nil {
				return err
			}
			col.rates[command.name] = append(col.rates[command.name], rate)
		}
	}
	return nil
}

// prepareCommands stores the script, and the strings and hashes that are read.
func prepareCommands(conn redis.Conn, keys []string) error {
	for _, key := range keys {
		_ = conn.Send("SET", key, valueOf(key)) // Do returns the first error
	}
	for _, key := range keys {
		_ = conn.Send("HSET", "h"+key, "field", 0, "name", key)
	}
	_, err := conn.Do("SCRIPT", "LOAD", rateLimiter)
	return err
}
