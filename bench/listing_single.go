package main

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// singleRequests prints the latency of a request on ThunderDB and on etcd, while they serve nothing else.
func (p *peers) singleRequests(ctx context.Context, both []*cluster, keys []string) error {
	p.printf("\n")
	p.table("", "", "ThunderDB", "etcd")
	for _, w := range []workload{{name: "a single GET, ms", do: client.get}, {name: "a single PUT, ms", do: client.put}} {
		turns := make([]samples, len(both))
		for range p.rounds {
			for i, c := range both {
				var took samples
				err := c.fromPageCache(func() (err error) {
					took, err = c.oneAtATime(ctx, w.do, keys, p.length)
					return err
				})
				if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
					return fmt.Errorf("%s: %s: %w", c.name, w.name, err)
				}
				turns[i] = append(turns[i], took.median())
			}
		}
		p.row(w.name, each(turns, samples.preciseSpread)...)
	}
	return nil
}

// oneAtATime sends requests for random keys to the nodes in turn, and returns their latencies in milliseconds.
func (c *cluster) oneAtATime(ctx context.Context, do operation, keys []string, length time.Duration) (samples, error) {
	var took samples
	err := withConnections(c, c.nodes, c.nodes, c.dial, func(all []client) error {
		_, _, err := repeat(ctx, 1, length, func(int) error {
			began := time.Now()
			err := do(all[len(took)%len(all)], ctx, []string{pick(keys)})
			took = append(took, time.Since(began).Seconds()*1000)
			return err
		})
		return err
	})
	return took, err
}
