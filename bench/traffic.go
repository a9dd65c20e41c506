package main

import (
	"cmp"
	"context"
	"fmt"
)

// traffic measures skewed keys and mixed requests on three disk nodes. Each workload takes turns with its baseline.
func (p *peers) traffic(ctx context.Context) error {
	p.table("", "", "baseline", "ratio")
	for _, g := range []trafficGroup{httpTraffic(p.program), respTraffic(p.program)} {
		if err := g.system.run(ctx, func(c *cluster) error { return p.measureTraffic(ctx, g, c) }); err != nil {
			return err
		}
	}
	return nil
}

func (p *peers) measureTraffic(ctx context.Context, g trafficGroup, c *cluster) error {
	shares, err := c.prepare(ctx, g.records)
	if err == nil && g.prepare != nil {
		err = g.prepare(c)
	}
	if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
		return fmt.Errorf("load: %w", err)
	}
	for _, row := range g.rows {
		results, err := alternate(ctx, []side{{c, shares, row.own}, {c, shares, row.baseline}}, p.rounds, p.length)
		if err != nil {
			return err
		}
		p.row(row.own.name, row.baseline.name, results[0].rates.over(results[1].rates).ratio())
	}
	return nil
}
