package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"sync"
	"time"

	etcdv3 "go.etcd.io/etcd/client/v3"

	thunder "github.com/thunderdb/thunderdb/client"
)

const watchers = 1000

// watchClient is a system's own client library.
type watchClient struct {
	io.Closer
	put func(ctx context.Context, key, value string) error
	// watch calls got with "" once the watch has started, and then with each value, until ctx is done.
	watch func(ctx context.Context, key string, got func(value string)) error
}

type closerFunc func()

func (f closerFunc) Close() error { f(); return nil }

func watchThunderDB(c *cluster, node int) (watchClient, error) {
	db, err := thunder.New(c.addr(node, httpPort))
	return watchClient{closerFunc(db.Close), func(ctx context.Context, key, value string) error {
		_, err := db.Put(ctx, key, []byte(value))
		return err
	}, func(ctx context.Context, key string, got func(string)) error {
		started := sync.OnceFunc(func() { got("") })
		for e, err := range db.Watch(ctx, thunder.WatchOptions{Key: key}) {
			switch {
			case err != nil:
				return err
			case e.Kind == thunder.EventSynced:
				started()
			case e.Kind == thunder.EventPut:
				got(string(e.RawValue()))
			}
		}
		return nil
	}}, err
}

func watchEtcd(c *cluster, node int) (watchClient, error) {
	db, err := connectEtcd(c, node)
	return watchClient{db, func(ctx context.Context, key, value string) error {
		_, err := db.Put(ctx, key, value)
		return err
	}, func(ctx context.Context, key string, got func(string)) error {
		started := sync.OnceFunc(func() { got("") })
		for response := range db.Watch(ctx, key, etcdv3.WithCreatedNotify()) {
			if err := response.Err(); err != nil {
				return err
			}
			if response.Created {
				started()
			}
			for _, event := range response.Events {
				got(string(event.Kv.Value))
			}
		}
		return ctx.Err()
	}}, err
}

// watchRow is a cluster, and the number of clients that its watchers share.
type watchRow struct {
	*cluster
	label   string
	connect func(*cluster, int) (watchClient, error)
	clients int
	results [2]watchResult // with a key each, and on one key
}

type watchResult struct {
	delays samples // milliseconds
	cpu    float64 // seconds, including the writes
}

// watches measures the time from the start of a write until each of its watchers has the value.
// The rows take turns. A ThunderDB watch always has its own connection, as watchers in separate
// processes do; etcd's client can also share one.
func (p *peers) watches(ctx context.Context) error {
	systems := []*system{onDisk(p.program), etcd()}
	if p.before != "" {
		systems = append(systems, onDisk(p.before).variant(", before", nil))
	}
	return runAll(ctx, installed(systems...), func(clusters []*cluster) error {
		var rows []*watchRow
		for _, c := range clusters {
			own := &watchRow{cluster: c, label: "a connection each", connect: watchThunderDB, clients: watchers}
			if rows = append(rows, own); !c.ours() {
				own.connect = watchEtcd
				rows = append(rows, &watchRow{cluster: c, label: fmt.Sprint(etcdConnections, " shared connections"), connect: watchEtcd, clients: etcdConnections})
			}
		}
		for _, row := range slices.Repeat(rows, p.rounds) {
			if err := withConnections(row.cluster, etcdConnections+row.clients, row.nodes, row.connect, func(all []watchClient) error {
				writers, readers := all[:etcdConnections], all[etcdConnections:]
				return cmp.Or(row.results[0].add(ctx, row.cluster, writers, readers, watchers, p.length),
					row.results[1].add(ctx, row.cluster, writers, readers, 1, p.length))
			}); err != nil {
				return fmt.Errorf("%s, %s: %w", row.name, row.label, err)
			}
		}
		const cpu = "server CPU per event (µs)"
		p.table("Write to event with 1,000 watchers (ms)", "", "a key each, p50", "p99", cpu, "all on one key, p50", "p99", cpu)
		for _, row := range rows {
			p.row(row.name+", "+row.label, each(row.results[:], func(r watchResult) string {
				return fmt.Sprintf("%.2f | %.2f | %.1f", r.delays.median(), r.delays.quantile(0.99), r.cpu*1e6/float64(len(r.delays)))
			})...)
		}
		return nil
	})
}

// add measures one round, with the watchers spread over keys. It writes one key at a time, and waits
// for all its events.
func (r *watchResult) add(ctx context.Context, c *cluster, writers, readers []watchClient, keys int, length time.Duration) error {
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer time.AfterFunc(length+time.Minute, func() { cancel(errors.New("events are missing")) }).Stop()
	type arrival struct {
		value string
		at    time.Time
	}
	arrivals := make(chan arrival, watchers)
	got := func(value string) {
		select {
		case arrivals <- arrival{value, time.Now()}:
		case <-ctx.Done():
		}
	}
	await := func(value string, count int, began time.Time) (took samples) {
		for len(took) < count && ctx.Err() == nil {
			select {
			case a := <-arrivals:
				if a.value == value {
					took = append(took, a.at.Sub(began).Seconds()*1000)
				}
			case <-ctx.Done():
			}
		}
		return took
	}
	key := func(i int) string { return fmt.Sprintf("watch/%d/%d", keys, i%keys) }
	for i := range watchers {
		running.Go(func() { cancel(readers[i%len(readers)].watch(ctx, key(i), got)) })
	}
	await("", watchers, time.Now())
	cpu, err := c.cpuDuring(func() (err error) {
		for i, end := 0, time.Now().Add(length); ctx.Err() == nil && (i == 0 || time.Now().Before(end)); i++ {
			began := time.Now()
			value := strconv.FormatInt(began.UnixNano(), 10)                          // differs from that of any earlier round
			if err := writers[i/7%len(writers)].put(ctx, key(i), value); err != nil { // not always at the watcher's node
				return err
			}
			r.delays = append(r.delays, await(value, watchers/keys, began)...)
		}
		return nil
	})
	r.cpu += cpu
	return errors.Join(err, context.Cause(ctx))
}
