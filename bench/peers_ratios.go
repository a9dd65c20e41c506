package main

import (
	"context"
	"log"
	"math/rand/v2"
)

// comparison is ThunderDB and a peer, with the workloads in which they are compared.
type comparison struct {
	suffix       string // It follows the name of each workload.
	ours, theirs *system
	keys         int
	workloads    []workload
}

func (p *peers) besideRedis(ctx context.Context) error {
	value := make([]byte, 100_000)                 // incompressible
	_, _ = rand.NewChaCha8([32]byte{}).Read(value) // it never fails
	largeWrites := workload{name: "writes of 100 KB", do: func(to client, _ context.Context, keys []string) error {
		_, err := to.(*respClient).Do("SET", "large"+keys[0], value[rand.IntN(1000):]) // neighboring values differ
		return err
	}, clients: commandClients, depth: 1}
	return p.sideBySide(ctx, "Redis",
		comparison{"", thunderdb(p.program, "RF=1", 3, 1), redisCluster(), keyCount, workloads[:4]},
		comparison{", owner-routed", ownerRouted(p.program), redisCluster(), keyCount, workloads[:2]},
		comparison{"", onDisk(p.program), syncedRedis(), 2000, []workload{largeWrites}})
}

func (p *peers) besideEtcd(ctx context.Context) error {
	oneNode := func(c *cluster, _ int) (client, error) { return dialHTTP(c, 0) }
	ours := overHTTP(p.program).variant(", one node", oneNode)
	return p.sideBySide(ctx, "etcd", comparison{"", ours, etcd(), len(commandKeys), workloads[:2]})
}

// sideBySide measures one comparison at a time. Both systems run at once and take turns, so each ratio is of two
// consecutive measurements.
func (p *peers) sideBySide(ctx context.Context, peer string, comparisons ...comparison) error {
	p.table("", "", "ratio to "+peer)
	for _, pair := range comparisons {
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
		p.row(w.name+pair.suffix, results[0].rates.over(results[1].rates).ratio())
	}
	return nil
}
