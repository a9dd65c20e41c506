package main

import (
	"cmp"
	"context"
	"crypto/sha1"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"time"
)

const commandClients = 50

var commandKeys = keys(20_000)

// A measurement returns operations per second, or 0 for a system to which it does not apply.
type measurement func(ctx context.Context, c *cluster, length time.Duration) (float64, error)

// rateRow is a row of a table that has a column for each system.
type rateRow struct {
	name, baseline string // baseline names the row that it is compared with, if any
	measure        measurement
}

// rateTable measures the rows on each system in turn, after calling prepare. Rows without a baseline are
// plain reads and writes, whose rates the table of requests gives, so here they are only logged.
func (p *peers) rateTable(ctx context.Context, title string, rows []rateRow, prepare func(*cluster) error, systems ...*system) error {
	systems, rates := installed(systems...), map[string]samples{} // by "system: row"
	for _, s := range systems {
		chosen := slices.DeleteFunc(slices.Clone(rows), func(row rateRow) bool { return !p.only.MatchString(s.name + ": " + row.name) })
		if len(chosen) == 0 {
			continue
		}
		if err := s.run(ctx, func(c *cluster) error {
			if err := prepare(c); err != nil {
				return err
			}
			for _, row := range slices.Repeat(chosen, p.rounds) {
				rate, err := row.measure(ctx, c, p.length)
				if name := s.name + ": " + row.name; err != nil {
					return fmt.Errorf("%s: %w", row.name, err)
				} else if rate > 0 {
					log.Printf("%s: %.0f/s", name, rate)
					rates[name] = append(rates[name], rate/1000)
				}
			}
			return nil
		}); err != nil {
			return err
		}
	}
	p.table(title+" (thousands/s, and share of the baseline)", "", slices.Insert(each(systems, func(s *system) string { return s.name }), 0, "baseline")...)
	for _, row := range rows {
		if row.baseline == "" {
			continue
		}
		p.row(row.name+" | "+row.baseline, each(systems, func(s *system) string {
			switch own, baseline := rates[s.name+": "+row.name], rates[s.name+": "+row.baseline]; {
			case own == nil:
				return "–"
			case baseline == nil:
				return fmt.Sprintf("%.1f", own.median())
			default:
				return fmt.Sprintf("%.1f (%.2f)", own.median(), own.median()/baseline.median())
			}
		})...)
	}
	return nil
}

// overRESP measures do on random keys, with clients of the first nodes, or of all if nodes is 0.
func overRESP(nodes int, do func(conn *respClient, key string) error) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (rate float64, err error) {
		if c.program == etcdProgram {
			return 0, nil
		}
		err = withConnections(c, commandClients, cmp.Or(nodes, c.nodes), connectRESP, func(all []*respClient) error {
			rate, _, err = repeat(ctx, commandClients, length, func(i int) error { return do(all[i], pick(commandKeys)) })
			return err
		})
		return rate, err
	}
}

// rateLimiter is a fixed-window limiter.
const rateLimiter = `local n = redis.call('INCR', KEYS[1])
if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return n <= tonumber(ARGV[2]) and 1 or 0`

// commands measures Redis commands through one node, as redis-benchmark would.
func (p *peers) commands(ctx context.Context) error {
	read := func(command func(key string) args) measurement {
		return overRESP(1, func(conn *respClient, key string) error { return conn.pipeline(command(key)) })
	}
	write := func(command func(key string) args) measurement {
		return overRESP(1, func(conn *respClient, key string) error {
			if conn.system.ours() {
				return conn.pipeline(command(key))
			}
			return conn.pipeline(command(key), args{"WAIT", 1, 0}) // for a majority, as in ThunderDB
		})
	}
	limiter := fmt.Sprintf("%x", sha1.Sum([]byte(rateLimiter)))
	return p.rateTable(ctx, "Redis commands", []rateRow{
		{"SET", "", write(func(k string) args { return args{"SET", k, valueOf(k)} })},
		{"INCR, one key", "SET", write(func(string) args { return args{"INCR", "hot"} })},
		{"SET NX PX", "SET", write(func(k string) args { return args{"SET", fmt.Sprint("lock", rand.Uint64()), k, "NX", "PX", 600_000} })},
		{"INCR", "SET", write(func(k string) args { return args{"INCR", "n" + k} })},
		{"HSET", "INCR", write(func(k string) args { return args{"HSET", "h" + k, "field", rand.Uint32()} })},
		{"ZADD", "INCR", write(func(k string) args { return args{"ZADD", "z" + k, rand.Uint32(), rand.IntN(10)} })},
		{"rate-limiter script", "INCR", write(func(k string) args { return args{"EVALSHA", limiter, 1, "r" + k, 600_000, 100} })},
		{"GET", "", read(func(k string) args { return args{"GET", k} })},
		{"HGET", "GET", read(func(k string) args { return args{"HGET", "h" + k, "field"} })},
	}, prepareCommands, thunderdb(p.program, "RF=3", 3, 3), onDisk(p.program), replicatedRedis())
}

// prepareCommands stores the script, and the strings and hashes that are read.
func prepareCommands(c *cluster) error {
	return c.withRESP(func(conn *respClient) error {
		return conn.pipeline(slices.Concat(
			each(commandKeys, func(k string) args { return args{"SET", k, valueOf(k)} }),
			each(commandKeys, func(k string) args { return args{"HSET", "h" + k, "field", 0, "name", k} }),
			[]args{{"SCRIPT", "LOAD", rateLimiter}})...)
	})
}
