package main

import (
	"fmt"
	"math"
	"math/rand/v2"

	"github.com/gomodule/redigo/redis"
)

const (
	pipeline = 200
	// A run makes as many reads as there are keys, in phases. The first two thirds are warm-up.
	phases, measured = 30, 10
)

type workload struct {
	keys, value int
	skew        float64
}

type result struct {
	hits, reads int
	resident    int // mean bytes while measuring
}

func (r result) String() string {
	return fmt.Sprintf("%.1f %% in %d MiB", 100*float64(r.hits)/float64(r.reads), r.resident/mib)
}

// key inverts the continuous approximation of Zipf's distribution; rand.Zipf needs a skew above 1.
func (w *workload) key(random *rand.Rand) string {
	power := 1 - w.skew
	return fmt.Sprintf("key:%012d", int(math.Pow(1+random.Float64()*(math.Pow(float64(w.keys), power)-1), 1/power)))
}

// run calls resident after each phase.
func (w *workload) run(conn redis.Conn, resident func() (int, error)) (out result, err error) {
	random := rand.New(rand.NewPCG(1, 2))
	for phase := range phases {
		if phase == phases-measured {
			out = result{}
		}
		for range w.keys / phases / pipeline {
			hits, err := w.batch(conn, random)
			if err != nil {
				return out, err
			}
			out.hits, out.reads = out.hits+hits, out.reads+pipeline
		}
		bytes, err := resident()
		if err != nil {
			return out, err
		}
		out.resident += bytes / measured
	}
	return out, nil
}

func (w *workload) batch(conn redis.Conn, random *rand.Rand) (hits int, err error) {
	keys, value := make([]any, pipeline), make([]byte, w.value)
	for i := range keys {
		keys[i] = w.key(random)
	}
	found, err := redis.Values(conn.Do("MGET", keys...))
	var missed []any
	for i := range found {
		if found[i] == nil {
			missed = append(missed, keys[i], value)
		}
	}
	if len(missed) > 0 {
		_, err = conn.Do("MSET", missed...)
	}
	return pipeline - len(missed)/2, err
}
