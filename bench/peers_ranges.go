package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"
)

const treeKeys = 20

// treeWorkload replaces trees of keys in transactions. etcd refuses a transaction that writes into a range which it also
// deletes. So a tree has two prefixes, and each transaction deletes one of them and fills the other.
type treeWorkload struct {
	name string
	// Each caller replaces its own trees in turn.
	callers, trees int
}

// treeRun is a workload on one cluster.
type treeRun struct {
	treeWorkload
	// replaced counts the transactions of each caller.
	replaced []int
	// micros has the nodes' CPU time per transaction in each round.
	micros samples
}

// ranges measures the CPU time of replacing a tree beside etcd.
func (p *peers) ranges(ctx context.Context) error {
	workloads := []treeWorkload{
		{name: "one client, one tree", callers: 1, trees: 1},
		{name: "50 clients, a tree each", callers: commandClients, trees: 1},
		{name: "50 clients, 20 trees each", callers: commandClients, trees: 20},
	}
	return runAll(ctx, []*system{onDisk(p.program), etcd()}, func(both []*cluster) error {
		p.table("", "µs of CPU time per transaction", "ThunderDB", "etcd")
		for _, w := range workloads {
			runs := make([]treeRun, len(both))
			for i, c := range both {
				runs[i] = treeRun{treeWorkload: w, replaced: make([]int, w.callers)}
				if err := runs[i].fill(ctx, c); err != nil {
					return fmt.Errorf("%s: %s: %w", c.name, w.name, err)
				}
			}
			for _, i := range slices.Repeat([]int{0, 1}, p.rounds) {
				if err := runs[i].measure(ctx, p, both[i]); err != nil {
					return fmt.Errorf("%s: %s: %w", both[i].name, w.name, err)
				}
			}
			p.row(w.name, runs[0].micros.spread(), runs[1].micros.spread())
		}
		return nil
	})
}

// fill creates all trees.
func (r *treeRun) fill(ctx context.Context, c *cluster) error {
	err := r.connect(ctx, c, func(replace func(caller int) error) error {
		return parallel(r.callers, func(caller int) error {
			for range r.trees {
				if err := replace(caller); err != nil {
					return err
				}
			}
			return nil
		})
	})
	return cmp.Or(err, c.awaitIdle(ctx))
}

// measure adds a round. Its CPU time includes the work that the nodes do afterward.
func (r *treeRun) measure(ctx context.Context, p *peers, c *cluster) error {
	var calls float64
	seconds, err := c.cpuDuring(func() error {
		err := r.connect(ctx, c, func(replace func(caller int) error) (err error) {
			_, calls, err = repeat(ctx, r.callers, p.length, replace)
			return err
		})
		return cmp.Or(err, c.awaitIdle(ctx))
	})
	r.micros = append(r.micros, 1e6*seconds/calls)
	return err
}

// next returns the prefix that a caller's next transaction deletes, and the keys that it writes.
func (r *treeRun) next(caller int) (deleted string, written []string) {
	number := r.replaced[caller]
	r.replaced[caller]++
	tree := fmt.Sprintf("trees/%d-%d/%d/%d/", r.callers, r.trees, caller, number%r.trees)
	side := number / r.trees % 2
	for i := range treeKeys {
		written = append(written, fmt.Sprintf("%s%d/setting%d", tree, side, i))
	}
	return fmt.Sprintf("%s%d/", tree, 1-side), written
}

// connect calls use with the function that runs a caller's next transaction.
func (r *treeRun) connect(ctx context.Context, c *cluster, use func(replace func(caller int) error) error) error {
	if c.ours() {
		return withConnections(c, r.callers, c.nodes, dialHTTP, func(all []client) error {
			return use(func(caller int) error {
				deleted, written := r.next(caller)
				ops := []string{`{"op":"delete","prefix":"` + deleted + `"}`}
				for _, key := range written {
					ops = append(ops, `{"op":"put","key":"`+key+`","value":"`+valueOf(key)+`"}`)
				}
				return all[caller].(*httpClient).do(fasthttp.MethodPost, "/v1/txn", `{"then":[`+strings.Join(ops, ",")+`]}`)
			})
		})
	}
	leader := func(c *cluster, _ int) (*etcdv3.Client, error) { return connectEtcd(c, c.nodes-1) }
	return withConnections(c, etcdConnections, 1, leader, func(all []*etcdv3.Client) error {
		return use(func(caller int) error {
			deleted, written := r.next(caller)
			ops := []etcdv3.Op{etcdv3.OpDelete(deleted, etcdv3.WithPrefix())}
			for _, key := range written {
				ops = append(ops, etcdv3.OpPut(key, valueOf(key)))
			}
			_, err := all[caller%len(all)].Txn(ctx).Then(ops...).Commit()
			return err
		})
	})
}
