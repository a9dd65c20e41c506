package e2e

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// bystander runs a job queue through all nodes, and tolerates no error.
type bystander struct {
	*heavyRun
	produced atomic.Int64

	mu       sync.Mutex // guards what follows
	finished []int
	longest  time.Duration
	failures int
}

const (
	bystanderBlocks = time.Second
	finishJob       = `redis.call('INCR', KEYS[2]) return redis.call('LREM', KEYS[1], 1, ARGV[1])`
)

// startBystander starts a producer and a consumer at each node. stop drains the queue, and checks the jobs.
func startBystander(r *heavyRun) (stop func()) {
	b := &bystander{heavyRun: r}
	producing, stopProducing := context.WithCancel(r.ctx)
	var producers, consumers sync.WaitGroup
	var draining atomic.Bool
	for _, n := range r.nodes {
		c := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", MaxRetries: -1})
		r.t.Cleanup(func() { c.Close() })
		producers.Go(func() {
			for ; producing.Err() == nil; pause(producing, 30*time.Millisecond) {
				b.produce(n, c)
			}
		})
		consumers.Go(func() {
			for last := false; r.ctx.Err() == nil && (b.consume(n, c) || !last); {
				last = draining.Load()
			}
		})
	}
	return func() {
		stopProducing()
		producers.Wait()
		draining.Store(true)
		consumers.Wait()
		jobs := int(b.produced.Load())
		r.t.Logf("the bystander: %d jobs, %d errors, longest wait %v", jobs, b.failures, b.longest.Round(time.Millisecond))
		if missing, repeated := tallyJobs(b.finished, jobs); r.ctx.Err() == nil && (jobs == 0 || len(missing)+len(repeated) > 0) {
			r.t.Errorf("of %d jobs, %v are missing and %v arrived more than once", jobs, missing, repeated)
		}
	}
}

func (b *bystander) produce(n *node, c *redis.Client) {
	job := strconv.FormatInt(b.produced.Add(1)-1, 10)
	b.do(n, "RPUSH", 0, func() error { return c.RPush(b.ctx, "queue", job).Err() })
	b.do(n, "SET", 0, func() error { return c.Set(b.ctx, "last:"+n.name, job, 0).Err() })
}

// consume reports whether it has taken a job.
func (b *bystander) consume(n *node, c *redis.Client) bool {
	var job string
	b.do(n, "BLMOVE", bystanderBlocks, func() (err error) {
		if job, err = c.BLMove(b.ctx, "queue", "working", "LEFT", "RIGHT", bystanderBlocks).Result(); errors.Is(err, redis.Nil) {
			return nil
		}
		return err
	})
	if job == "" {
		return false
	}
	b.do(n, "EVAL", 0, func() error {
		number, err := strconv.Atoi(job)
		if err != nil || int64(number) >= b.produced.Load() {
			return fmt.Errorf("nobody has pushed %.40q", job)
		}
		b.mu.Lock()
		b.finished = append(b.finished, number)
		b.mu.Unlock()
		removed, err := c.Eval(b.ctx, finishJob, []string{"working", "finished"}, job).Int()
		if err == nil && removed != 1 {
			err = fmt.Errorf("job %s is not in the list that it was moved to", job)
		}
		return err
	})
	return true
}

// do runs a command, and records how much longer it took than it may block.
func (b *bystander) do(n *node, name string, blocks time.Duration, command func() error) {
	began := time.Now()
	err := command()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.longest = max(b.longest, time.Since(began)-blocks)
	if err == nil || b.ctx.Err() != nil {
		return
	}
	b.failures++
	if b.failures <= 5 {
		b.t.Errorf("the bystander's %s through %s failed after %v: %v", name, n.name, time.Since(began).Round(time.Millisecond), err)
	}
}
