package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"
)

// pair is a workload and its baseline, which take turns. They share a cluster if there is one system.
type pair struct {
	name, baseline string
	systems        []*system
	own, base      measurement
}

func pairs(program string) []pair {
	const addJob = `local id = redis.call('INCR', KEYS[1]) redis.call('HSET', 'job:'..id, 'data', ARGV[1]) return redis.call('LPUSH', KEYS[2], id)`
	script := func(id uint64) []args { return []args{{"EVAL", addJob, 2, "id", "wait", id}} }
	job := func(id uint64) []args {
		return []args{{"HSET", id, "data", id}, {"EXPIRE", id, 3600}, {"LPUSH", "wait", id}}
	}
	multi := func(id uint64) []args { return inMulti(job(id)) }
	ours, withRedis := []*system{onDisk(program)}, []*system{onDisk(program), syncedRedis()}
	return []pair{
		{"1,000 pipelined scripts", "one by one", ours, jobs(1000, script, slices.Clone), jobs(1, script, slices.Clone)},
		{"1,000 pipelined MULTIs", "one by one", ours, jobs(1000, multi, slices.Clone), jobs(1, multi, slices.Clone)},
		{"a pipeline of 900 mixed commands, in jobs of three", "in one MULTI", ours, jobs(300, job, slices.Clone), jobs(300, job, inMulti)},
		{"a script deletes 10,000 computed keys", "declared keys", ours, deleteKeys(10_000, false), deleteKeys(10_000, true)},
		{"a script deletes 120,000 computed keys", "Redis", withRedis, deleteKeys(120_000, false), deleteKeys(120_000, false)},
		{"asynq drains a backlog", "Redis", withRedis, runJobs(true), runJobs(true)},
		{"HINCRBY on a hash of 40,000 fields", "400 fields", ours, increment(40_000), increment(400)},
	}
}

// pairsCommand measures the patterns of job queues, each beside its baseline.
func pairsCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	program, docs := programFlag(flags), docsFlag(flags)
	only := flags.String("only", "", "a `regexp` that selects rows")
	rounds := flags.Int("rounds", 3, "measurements per figure")
	length := flags.Duration("time", 2*time.Second, "the length of one measurement")
	return func(ctx context.Context, r *report) error {
		chosen, err := regexp.Compile(*only)
		switch {
		case err != nil:
			return fmt.Errorf("--only: %w", err)
		case *rounds < 1 || *length <= 0:
			return errors.New("--rounds and --time must be above 0")
		case *docs != "" && *only != "":
			return errors.New("--docs needs a full run, without --only")
		}
		r.section = " of pairs"
		r.table("", "", "per second", "baseline", "per second", "ratio")
		for _, p := range pairs(*program) {
			if !chosen.MatchString(p.name) || len(installed(slices.Clone(p.systems)...)) < len(p.systems) {
				continue
			}
			var own, base, ratios samples
			if err := runAll(ctx, p.systems, func(sides []*cluster) error {
				for range *rounds {
					a, err := settled(p.own)(ctx, sides[0], *length)
					if err != nil {
						return err
					}
					b, err := settled(p.base)(ctx, sides[len(sides)-1], *length)
					if err != nil {
						return err
					}
					own, base, ratios = append(own, a), append(base, b), append(ratios, a/b)
				}
				return nil
			}); err != nil {
				return fmt.Errorf("%s: %w", p.name, err)
			}
			r.row(p.name, fmt.Sprintf("%.0f | %s | %.0f | %s", own.median(), p.baseline, base.median(), ratios.ratio()))
		}
		return r.save(*docs, "design/benchmarks.md")
	}
}

func inMulti(commands []args) []args {
	return slices.Concat([]args{{"MULTI"}}, commands, []args{{"EXEC"}})
}

// jobs adds jobs over one connection, count in each pipeline.
func jobs(count int, job func(id uint64) []args, wrap func([]args) []args) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (rate float64, err error) {
		err = c.withRESP(func(conn *respClient) error {
			rate, _, err = repeat(ctx, 1, length, func(int) error {
				var commands []args
				for range count {
					commands = append(commands, job(rand.Uint64())...)
				}
				return conn.pipeline(wrap(commands)...)
			})
			return err
		})
		return rate * float64(count), err
	}
}

// deleteKeys runs one script on new keys, as BullMQ's drain does, and counts the keys.
func deleteKeys(count int, declared bool) measurement {
	const script = `local n = 0 for i = 1, ARGV[2] do n = n + redis.call('DEL', ARGV[1]..i) end return n`
	return func(ctx context.Context, c *cluster, _ time.Duration) (rate float64, err error) {
		prefix, names, eval := fmt.Sprint(rand.Uint32(), ":"), make([]string, count), args{script, 1, "queue"}
		for i := range names {
			names[i] = fmt.Sprint(prefix, i+1)
		}
		if declared {
			eval = args(redis.Args{script, count}.AddFlat(names))
		}
		if err := cmp.Or(c.fill(ctx, names), c.awaitIdle(ctx)); err != nil {
			return 0, err
		}
		err = c.withRESP(func(conn *respClient) error {
			began := time.Now()
			deleted, err := redis.Int(redis.DoWithTimeout(conn.Conn, 5*time.Minute, "EVAL", append(eval, prefix, count)...))
			if rate = float64(count) / time.Since(began).Seconds(); err == nil && deleted != count {
				return fmt.Errorf("deleted %d of %d keys", deleted, count)
			}
			return err
		})
		return rate, err
	}
}

// increment changes random fields of one hash.
func increment(fields int) measurement {
	hash := fmt.Sprint("hash", fields)
	return func(ctx context.Context, c *cluster, length time.Duration) (float64, error) {
		if err := c.grow(ctx, "HSET", hash, fields); err != nil {
			return 0, err
		}
		return overRESP(1, func(conn *respClient, _ string) error {
			return conn.pipeline(args{"HINCRBY", hash, fmt.Sprint("member:", rand.IntN(fields)), 1})
		})(ctx, c, length)
	}
}
