package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/valyala/fasthttp"
	etcdv3 "go.etcd.io/etcd/client/v3"
)

// A measurement returns operations per second.
type measurement func(ctx context.Context, c *cluster, length time.Duration) (float64, error)

type transactionRow struct {
	name    string
	measure measurement
	rates   [2]samples // They are in thousands per second, by cluster.
}

// transactions measures conditional transactions on two keys beside etcd.
func (p *peers) transactions(ctx context.Context) error {
	return runAll(ctx, []*system{onDisk(p.program), etcd()}, func(both []*cluster) error {
		rows := []*transactionRow{
			{name: "one condition, two writes", measure: conditionalWrites(commandKeys)},
			{name: "the same among 100 keys", measure: conditionalWrites(commandKeys[:100])},
		}
		// The rows take turns too, so that none finds its keys just used by its own last turn.
		for _, row := range slices.Repeat(rows, p.rounds) {
			for i, c := range both {
				var rate float64
				err := c.fromPageCache(func() (err error) {
					rate, err = row.measure(ctx, c, p.length)
					return err
				})
				if err := cmp.Or(err, c.awaitIdle(ctx)); err != nil {
					return fmt.Errorf("%s: %s: %w", c.name, row.name, err)
				}
				row.rates[i] = append(row.rates[i], rate/1000)
			}
		}
		p.table("", "", "ThunderDB", "etcd")
		for _, row := range rows {
			p.row(row.name, row.rates[0].spread(), row.rates[1].spread())
		}
		return nil
	})
}

func conditionalWrites(keys []string) measurement {
	return func(ctx context.Context, c *cluster, length time.Duration) (rate float64, err error) {
		run := func(write func(caller int, a, b string) error) error {
			rate, _, err = repeat(ctx, commandClients, length, func(i int) error { return write(i, pick(keys), pick(keys)) })
			return err
		}
		leader := func(c *cluster, _ int) (*etcdv3.Client, error) { return connectEtcd(c, c.nodes-1) }
		switch {
		case c.ours():
			err = withConnections(c, commandClients, c.nodes, dialHTTP, func(all []client) error {
				return run(func(i int, a, b string) error {
					return all[i].(*httpClient).do(fasthttp.MethodPost, "/v1/txn", `{"if":[{"key":"`+a+`","not_value":"-"}],"then":[`+
						`{"op":"put","key":"`+a+`","value":"`+valueOf(a)+`"},{"op":"put","key":"t`+b+`","value":"`+valueOf(b)+`"}]}`)
				})
			})
		case c.program == etcdProgram:
			err = withConnections(c, etcdConnections, 1, leader, func(all []*etcdv3.Client) error {
				return run(func(i int, a, b string) error {
					_, err := all[i%len(all)].Txn(ctx).If(etcdv3.Compare(etcdv3.Version(a), "!=", -1)).
						Then(etcdv3.OpPut(a, valueOf(a)), etcdv3.OpPut("t"+b, valueOf(b))).Commit()
					return err
				})
			})
		}
		return rate, err
	}
}
