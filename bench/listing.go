package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"
	"github.com/spf13/pflag"
)

// listingCommand compares listings, reads and writes of JSON documents with etcd's. It checks each answer.
func listingCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	return documentsCommand(flags, 200_000, (*peers).listing)
}

// coldCommand is listingCommand for more documents than the caches of the nodes hold.
func coldCommand(flags *pflag.FlagSet) func(context.Context, *report) error {
	return documentsCommand(flags, 2*million, (*peers).coldListing)
}

func documentsCommand(flags *pflag.FlagSet, usual int, measure func(*peers, context.Context, *documents) error) func(context.Context, *report) error {
	count := flags.Int("documents", usual, "the number of documents")
	size := flags.Int("size", 1000, "the `bytes` of a document")
	return peersCommand(func(p *peers, ctx context.Context) error {
		if *count < 100 || *count%folderSize != 0 {
			return errors.New("--documents: want a multiple of 10, and at least 100")
		}
		if *size < 100 || *size > 50_000 {
			return errors.New("--size: want 100 to 50000, so that a folder fits into a page")
		}
		return measure(p, ctx, newDocuments(*count, *size))
	}, 3)(flags)
}

func (p *peers) listing(ctx context.Context, d *documents) error {
	return p.compareDocuments(ctx, d, onDisk(p.program), d.workloads(), func(both []*cluster, shares [][]string) error {
		if err := p.singleRequests(ctx, both, d.keys); err != nil {
			return err
		}
		ours := both[0]
		ours.dial = d.dialRESP
		return p.costsInGets(ctx, each(d.commands(), func(w workload) side { return side{ours, shares, w} }))
	})
}

// coldListing omits the listing from a start key, for which etcd would count a million keys.
func (p *peers) coldListing(ctx context.Context, d *documents) error {
	if os.Geteuid() != 0 {
		return errors.New("evicting the file that etcd has mapped needs root")
	}
	rows := slices.DeleteFunc(d.workloads(), func(w workload) bool { return w.name == fromStartRow })
	rows = append(rows, workload{name: "GET from evicted files", do: client.get, clients: commandClients, depth: 1, evicted: true})
	// The default cache is an eighth of the machine for each node. It would grow throughout the run.
	ours := thunderdb(p.program, "RF=3, disk", 3, 3, "--store", "disk:DIR", "--disk-cache", "256MiB")
	return p.compareDocuments(ctx, d, ours, rows, func([]*cluster, [][]string) error { return nil })
}

// compareDocuments prints the table of both systems, and then calls more with ThunderDB and etcd.
func (p *peers) compareDocuments(ctx context.Context, d *documents, ours *system, rows []workload, more func([]*cluster, [][]string) error) error {
	ours = ours.variant("", d.dialHTTP)
	ours.staysEmpty = true
	theirs := etcd().variant("", d.dialEtcd)
	theirs.staysEmpty = true
	theirs.prefix = []string{"env", fmt.Sprint("ETCD_QUOTA_BACKEND_BYTES=", int64(64<<30))}
	shares := slices.Repeat([][]string{d.keys}, ours.nodes)
	return runAll(ctx, []*system{ours, theirs}, func(both []*cluster) error {
		if err := parallel(len(both), func(i int) error {
			if err := d.load(ctx, both[i]); err != nil {
				return fmt.Errorf("load %s: %w", both[i].name, err)
			}
			return warmUp(ctx, side{both[i], shares, rows[1]}, 2*p.length)
		}); err != nil {
			return err
		}
		p.table("", "", "ThunderDB", "etcd", "ratio to etcd", "ThunderDB's CPU", "etcd's CPU")
		for _, w := range rows {
			got, err := takeTurns(ctx, both, [2][][]string{shares, shares}, w, p.rounds, p.length)
			if err != nil {
				return err
			}
			p.row(w.name, got[0].rates.spread(), got[1].rates.spread(), got[0].rates.over(got[1].rates).ratio(),
				got[0].micros.spread(), got[1].micros.spread())
		}
		return more(both, shares)
	})
}

// warmUp runs turns of a workload until the nodes no longer touch new memory, which has a cost of its own. A growing
// cache and a mapped file both do that.
func warmUp(ctx context.Context, s side, turn time.Duration) error {
	const maxTurns = 30
	if err := s.cluster.holdFiles(); err != nil {
		return err
	}
	for range maxTurns {
		before, err := s.cluster.pageFaults()
		if err != nil {
			return err
		}
		var done throughput
		if err := s.cluster.runTurn(ctx, s.shares, s.workload, turn, &done); err != nil {
			return fmt.Errorf("warm up %s: %w", s.cluster.name, err)
		}
		after, err := s.cluster.pageFaults()
		if err != nil {
			return err
		}
		if float64(after-before) < done.requests {
			return s.cluster.awaitIdle(ctx)
		}
	}
	return fmt.Errorf("%s still has more page faults than requests after %v", s.cluster.name, maxTurns*turn)
}

// costsInGets reports the CPU time of each side as a multiple of the first one's.
func (p *peers) costsInGets(ctx context.Context, sides []side) error {
	got, err := alternate(ctx, sides, p.rounds, max(p.length/4, 200*time.Millisecond))
	if err != nil {
		return err
	}
	p.printf("\n")
	p.table("", "", "CPU", "in GETs")
	for i, s := range sides {
		p.row(s.workload.name, got[i].micros.spread(), got[i].micros.over(got[0].micros).spread())
	}
	return nil
}

const fromStartRow = "ten sorted keys from a start key"

// workloads returns the rows that both systems run.
func (d *documents) workloads() []workload {
	list := func(q folderQuery) operation {
		return func(to client, ctx context.Context, keys []string) error {
			folder := folderOf(keys[0])
			got, err := to.(documentClient).list(ctx, folder, q)
			return cmp.Or(err, checkFolder(folder, got, q.fromStart))
		}
	}
	swap := func(to client, ctx context.Context, keys []string) error {
		for range commandClients { // Another client may have chosen the same key.
			if swapped, err := to.(documentClient).swap(ctx, keys[0]); swapped || err != nil {
				return err
			}
		}
		return fmt.Errorf("every compare-and-swap of %s has failed", keys[0])
	}
	return []workload{
		documentWorkload("the ten keys of a prefix", list(folderQuery{})),
		documentWorkload("the same with their values", list(folderQuery{values: true})),
		documentWorkload(fromStartRow, list(folderQuery{fromStart: true})),
		documentWorkload("GET", client.get),
		{name: "PUT", do: client.put, clients: commandClients, depth: 1, long: true},
		documentWorkload("GET, then compare-and-swap", swap),
	}
}

// commands returns the rows of the Redis protocol, starting with GET.
func (d *documents) commands() []workload {
	return []workload{
		documentWorkload("`GET`", client.get),
		documentWorkload("`KEYS prefix*`", func(to client, _ context.Context, keys []string) error {
			got, err := redis.Strings(to.(respDocuments).Do("KEYS", folderOf(keys[0])+"*"))
			return cmp.Or(err, checkFolder(folderOf(keys[0]), got, false))
		}),
		documentWorkload("`INFO`", func(to client, _ context.Context, _ []string) error {
			got, err := redis.String(to.(respDocuments).Do("INFO"))
			if want := fmt.Sprintf("db0:keys=%d,", len(d.keys)); err == nil && !strings.Contains(got, want) {
				return fmt.Errorf("want %s in %s", want, got)
			}
			return err
		}),
		documentWorkload("`DBSIZE`", func(to client, _ context.Context, _ []string) error {
			got, err := redis.Int(to.(respDocuments).Do("DBSIZE"))
			if err == nil && got != len(d.keys) {
				return fmt.Errorf("got %d keys, want %d", got, len(d.keys))
			}
			return err
		}),
	}
}

func documentWorkload(name string, do operation) workload {
	return workload{name: name, do: do, clients: commandClients, depth: 1}
}
