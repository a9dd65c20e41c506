package main

import (
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/gomodule/redigo/redis"
)

// shareWorkload is one operation, which checks its replies.
type shareWorkload struct {
	name, title string // for --workloads, and for the table
	do          func(*respClient) error
}

// heavyLoops take about 0.7 ms of Lua.
const heavyLoops = 5000

func shareWorkloads() []shareWorkload {
	plain := keys(10_000)
	return []shareWorkload{
		{"scripts", "short scripts, 4,000 tags", taggedScript(1)},
		{"heavy", "0.7 ms scripts, 4,000 tags", taggedScript(heavyLoops)},
		{"queues", "jobs, 300 tagged queues", queuedJob(300)},
		{"multi", "MULTI, two untagged keys", func(conn *respClient) error {
			for _, command := range []args{{"MULTI"}, {"INCR", "n" + pick(plain)}, {"DECR", "n" + pick(plain)}} {
				_ = conn.Send(command[0].(string), command[1:]...) // Do returns its error
			}
			counters, err := redis.Int64s(conn.Do("EXEC"))
			return expect(2)(len(counters), err)
		}},
		{"hot", "jobs, one queue", queuedJob(1)},
	}
}

// expect returns a function that checks a reply.
func expect(want any) func(got any, err error) error {
	return func(got any, err error) error {
		if err == nil && got != want {
			return fmt.Errorf("got the reply %v, want %v", got, want)
		}
		return err
	}
}

// taggedScript changes two counters of a random tag, and computes a sum in a loop. A script on
// one key would not run at an executor.
func taggedScript(loops int64) func(*respClient) error {
	const tags = 4000
	script := redis.NewScript(-1, `local sum = 0
		for i = 1, #KEYS, 2 do sum = sum + redis.call('INCR', KEYS[i]) + redis.call('DECR', KEYS[i+1]) end
		for i = 1, tonumber(ARGV[1]) do sum = sum + i % 7 end return sum`)
	var sum int64
	for i := range loops {
		sum += (i + 1) % 7
	}
	return func(conn *respClient) error {
		tag := fmt.Sprintf("{t%d}:", rand.IntN(tags))
		return expect(sum)(script.Do(conn, 2, tag+"up", tag+"down", loops))
	}
}

// queuedJob adds a job to a random queue, takes the oldest from it, and acknowledges that one, so the queues
// stay short. A job that is lost or delivered twice is an error.
func queuedJob(queues int) func(*respClient) error {
	add := redis.NewScript(2, `redis.call('LPUSH', KEYS[1], ARGV[1]) return redis.call('HSET', KEYS[2], 'data', ARGV[1])`)
	acknowledge := redis.NewScript(2, `return redis.call('LREM', KEYS[1], -1, ARGV[1]) + redis.call('DEL', KEYS[2])`)
	return func(conn *respClient) error {
		queue := fmt.Sprintf("{q%d}:", rand.IntN(queues))
		id := strconv.FormatUint(rand.Uint64(), 36)
		if err := expect(int64(1))(add.Do(conn, queue+"wait", queue+"job:"+id, id)); err != nil {
			return fmt.Errorf("add a job: %w", err)
		}
		id, err := redis.String(conn.Do("BLMOVE", queue+"wait", queue+"active", "RIGHT", "LEFT", 5))
		if err != nil {
			return fmt.Errorf("take a job: %w", err)
		}
		return expect(int64(2))(acknowledge.Do(conn, queue+"active", queue+"job:"+id, id))
	}
}
