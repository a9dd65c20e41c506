package main

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"
)

const mib = 1 << 20

// cacheLoad reads keys in a Zipf distribution, and writes each miss. Any error fails the run.
type cacheLoad struct {
	keys, value int
	skew        float64
}

// cacheCommand compares the hit rates of ThunderDB and Redis at the same resident memory per node.
func cacheCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	var load cacheLoad
	program := programFlag(flags)
	policy := flags.String("eviction", "allkeys-lru", "allkeys-lru or allkeys-lfu")
	nodes := flags.Int("nodes", 1, "ThunderDB nodes; up to three all hold every key")
	capacity := flags.Int("max-memory", 256, "capacity of each ThunderDB node in MiB")
	flags.IntVar(&load.value, "value", 300, "bytes per value")
	flags.Float64Var(&load.skew, "skew", 0.9, "Zipf exponent, other than 1")
	return func(ctx context.Context, r *report) error {
		load.keys = 10 * *capacity * mib / load.value
		cells := []string{fmt.Sprintf("%d × %d MiB | %d B", *nodes, *capacity, load.value)}
		resident := 0
		for _, s := range []*system{
			thunderdb(*program, "cache", *nodes, 3, "--max-memory", fmt.Sprint(*capacity, "MiB"), "--eviction", *policy, "--redis-per-key"),
			redisServer("cache", "--maxmemory-policy", *policy),
		} {
			if err := s.run(ctx, func(c *cluster) error {
				return c.withRESP(func(conn *respClient) error {
					_, empty, err := c.usage()
					if err == nil && !c.ours() { // it may grow to the size that ThunderDB had
						err = conn.pipeline(args{"CONFIG", "SET", "maxmemory", resident - empty})
					}
					var hitRate float64
					if err == nil {
						hitRate, resident, err = load.run(ctx, c, conn)
					}
					cells = append(cells, fmt.Sprintf("%.1f %% in %d MiB", 100*hitRate, resident/mib))
					return err
				})
			}); err != nil {
				return err
			}
		}
		r.row(*policy, cells...)
		return nil
	}
}

// run makes as many reads as there are keys. It returns the hit rate and the mean resident bytes of
// the last third.
func (l *cacheLoad) run(ctx context.Context, c *cluster, conn *respClient) (hitRate float64, resident int, err error) {
	const phases, measured, pipeline = 30, 10, 200
	random := rand.New(rand.NewPCG(1, 2))
	batches := l.keys / phases / pipeline
	missed := 0
	for phase := range phases {
		if phase == phases-measured {
			missed = 0
			resident = 0
		}
		for range batches {
			misses, err := l.read(conn, each(make([]any, pipeline), func(any) any { return l.key(random) }))
			missed += misses
			if err != nil {
				return 0, 0, err
			}
		}
		_, bytes, err := c.usage()
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return 0, 0, err
		}
		resident += bytes / measured
	}
	return 1 - float64(missed)/float64(measured*batches*pipeline), resident, nil
}

// key inverts the continuous approximation of Zipf's distribution; rand.Zipf needs a skew above 1.
func (l *cacheLoad) key(random *rand.Rand) string {
	power := 1 - l.skew
	return fmt.Sprintf("key:%012d", int(math.Pow(1+random.Float64()*(math.Pow(float64(l.keys), power)-1), 1/power)))
}

func (l *cacheLoad) read(conn *respClient, keys []any) (misses int, err error) {
	found, err := redis.Values(conn.Do("MGET", keys...))
	set := args{"MSET"}
	value := make([]byte, l.value)
	for i := range found {
		if found[i] == nil {
			set = append(set, keys[i], value)
		}
	}
	if len(set) > 1 {
		err = conn.pipeline(set)
	}
	return len(set) / 2, err
}
