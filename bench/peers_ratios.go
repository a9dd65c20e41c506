package main

import (
	"context"
	"log"
	"math/rand/v2"
	"slices"
)

// comparison is ThunderDB and a peer, with the workloads in which they are compared.
type comparison struct {
	ours, theirs *system
	keys         int
	workloads    []workload
}

func comparisons(program string) []comparison {
	value := make([]byte, 100_000)                 // incompressible
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it never fails
	largeWrites := workload{"writes of 100 KB", func(to client, _ context.Context, keys []string) error {
		_, err := to.(*respClient).Do("SET", "large"+keys[0], value[rand.IntN(1000):]) // neighboring values differ
		return err
	}, commandClients, 1, false}
	return []comparison{
		{thunderdb(program, "RF=1", 3, 1), redisCluster(3, 1), keyCount, workloads[:4]},
		{ownerRouted(program), redisCluster(3, 1), keyCount, workloads[:2]},
		{overHTTP(program).variant(", owner-routed", atOwner(dialHTTP)), etcd(), len(commandKeys), workloads[:2]},
		{onDisk(program), syncedRedis(), 2000, []workload{largeWrites}},
	}
}

func (p *peers) ratios(ctx context.Context) error {
	return p.sideBySide(ctx, "Side by side", comparisons)
}

// etcdRatios is the comparison that the README quotes. It has its own table, so that a short run can update it.
func (p *peers) etcdRatios(ctx context.Context) error {
	oneNode := func(c *cluster, _ int) (client, error) { return dialHTTP(c, 0) }
	return p.sideBySide(ctx, "Side by side with etcd", func(program string) []comparison {
		return []comparison{
			{overHTTP(program).variant(", one node", oneNode), etcd(), len(commandKeys), workloads[:2]},
		}
	})
}

// sideBySide measures ThunderDB against one peer at a time, or against its earlier build. Both run at
// once and take turns, so each ratio is of two consecutive measurements.
func (p *peers) sideBySide(ctx context.Context, title string, comparisons func(program string) []comparison) error {
	p.table(title, "", "workload", "peer", "ratio")
	for i, pair := range comparisons(p.program) {
		pair.workloads = slices.DeleteFunc(slices.Clone(pair.workloads), func(w workload) bool {
			return !p.only.MatchString(pair.ours.name + ": " + w.name)
		})
		if p.before != "" {
			pair.theirs = comparisons(p.before)[i].ours.variant(", before", nil)
		}
		if len(pair.workloads) == 0 || len(installed(pair.theirs)) == 0 {
			continue
		}
		if err := runAll(ctx, []*system{pair.ours, pair.theirs}, func(sides []*cluster) error { return p.compare(ctx, pair, sides) }); err != nil {
			return err
		}
	}
	return nil
}

func (p *peers) compare(ctx context.Context, pair comparison, sides []*cluster) (err error) {
	var shares [2][][]string
	for i, c := range sides {
		if shares[i], err = c.prepare(ctx, keys(pair.keys)); err != nil {
			return err
		}
	}
	for _, w := range pair.workloads {
		results, err := takeTurns(ctx, sides, shares, w, p.rounds, p.length)
		if err != nil {
			return err
		}
		log.Printf("%s: %s: %.1fk/s against %.1fk/s", pair.ours.name, w.name, results[0].rates.median(), results[1].rates.median())
		p.row(pair.ours.name, w.name, pair.theirs.name, results[0].rates.over(results[1].rates).ratio())
	}
	return nil
}
