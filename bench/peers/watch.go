package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	etcdv3 "go.etcd.io/etcd/client/v3"

	thunder "github.com/thunderdb/thunderdb/client"
)

const watchers = 1000

// watchClient is a system's own client.
type watchClient interface {
	put(ctx context.Context, key, value string) error
	// watch calls ready once the watch has started, and then got for each value, until ctx is done.
	watch(ctx context.Context, key string, ready func(), got func(value string)) error
	close()
}

type thunderWatches struct{ c *thunder.Client }

func (t thunderWatches) close() { t.c.Close() }

func (t thunderWatches) put(ctx context.Context, key, value string) error {
	_, err := t.c.Put(ctx, key, []byte(value))
	return err
}

func (t thunderWatches) watch(ctx context.Context, key string, ready func(), got func(string)) error {
	for e, err := range t.c.Watch(ctx, thunder.WatchOptions{Key: key}) {
		switch {
		case err != nil:
			return err
		case e.Kind == thunder.EventSynced:
			ready()
		case e.Kind == thunder.EventPut:
			got(string(e.RawValue()))
		}
	}
	return nil
}

type etcdWatches struct{ c *etcdv3.Client }

func (e etcdWatches) close() { _ = e.c.Close() }

func (e etcdWatches) put(ctx context.Context, key, value string) error {
	_, err := e.c.Put(ctx, key, value)
	return err
}

func (e etcdWatches) watch(ctx context.Context, key string, ready func(), got func(string)) error {
	for response := range e.c.Watch(ctx, key, etcdv3.WithCreatedNotify()) {
		if err := response.Err(); err != nil {
			return err
		}
		if response.Created {
			ready()
		}
		for _, event := range response.Events {
			got(string(event.Kv.Value))
		}
	}
	return ctx.Err()
}

func connectWatches(c *cluster, node int) (watchClient, error) {
	if c.ours() {
		to, err := thunder.New(c.addr(node, httpPort))
		return thunderWatches{to}, err
	}
	to, err := connectEtcd(c, node)
	return etcdWatches{to}, err
}

// watchRow is a system, and the number of clients that its watchers share.
type watchRow struct {
	name    string
	cluster *cluster
	clients int

	delays [2]samples // with a key each, and on one key
	cpu    [2]time.Duration
}

// watches measures the time from the start of a write until each of its watchers has the value.
// The rows take turns. A ThunderDB watch always has its own connection, as watchers in separate
// processes do; etcd's client can also share one.
func (r *report) watches(ctx context.Context) error {
	var rows []*watchRow
	all := []*system{thunderdb(r.program, "RF=3, disk", 3, 3, true), etcd()}
	if r.before != "" {
		all = append(all, thunderdb(r.before, "RF=3, disk, before", 3, 3, true))
	}
	for _, sys := range all {
		if _, err := sys.version(); err != nil {
			continue
		}
		c, err := sys.open(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", sys.name, err)
		}
		defer c.close()
		if rows = append(rows, &watchRow{name: sys.name + ", a connection each", cluster: c, clients: watchers}); !c.ours() {
			rows = append(rows, &watchRow{name: fmt.Sprintf("%s, %d shared connections", sys.name, etcdConnections), cluster: c, clients: etcdConnections})
		}
	}
	for range r.rounds {
		for _, row := range rows {
			if err := row.measure(ctx, r.each); err != nil {
				return fmt.Errorf("%s: %w", row.name, err)
			}
		}
	}
	const cpu = "server CPU per event (µs)"
	r.table("Write to event with 1,000 watchers (ms)", "a key each, p50", "p99", cpu, "all on one key, p50", "p99", cpu)
	for _, row := range rows {
		r.printf("| %s |", row.name)
		for i, delays := range row.delays {
			r.printf(" %.2f | %.2f | %.1f |", delays.quantile(0.5), delays.quantile(0.99), row.cpu[i].Seconds()*1e6/float64(len(delays)))
		}
		r.printf("\n")
	}
	return nil
}

// measure adds one round to the row.
func (row *watchRow) measure(ctx context.Context, length time.Duration) error {
	c := row.cluster
	var clients []watchClient // the writers, and then those of the watchers
	for i := range etcdConnections + row.clients {
		to, err := connectWatches(c, i%c.nodes)
		if err != nil {
			return err
		}
		defer to.close()
		clients = append(clients, to)
	}
	for i, keys := range []int{watchers, 1} {
		run := watchRun{cluster: c, writers: clients[:etcdConnections], readers: clients[etcdConnections:], keys: keys}
		delays, cpu, err := run.measure(ctx, length)
		if err != nil {
			return err
		}
		row.delays[i], row.cpu[i] = append(row.delays[i], delays...), row.cpu[i]+cpu
	}
	return nil
}

// watchRun spreads watchers over keys and nodes.
type watchRun struct {
	cluster          *cluster
	writers, readers []watchClient
	keys             int
}

// measure writes one key at a time, and waits for all its events. cpu includes the writes.
func (w *watchRun) measure(ctx context.Context, length time.Duration) (delays samples, cpu time.Duration, err error) {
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
	key := func(i int) string { return fmt.Sprintf("watch/%d/%d", w.keys, i%w.keys) }
	for i := range watchers {
		running.Go(func() { cancel(w.readers[i%len(w.readers)].watch(ctx, key(i), sync.OnceFunc(func() { got("") }), got)) })
	}
	await("", watchers, time.Now())
	before, _, err := w.cluster.usage()
	if err != nil {
		return nil, 0, err
	}
	for i, end := 0, time.Now().Add(length); ctx.Err() == nil && (i == 0 || time.Now().Before(end)); i++ {
		began := time.Now()
		value := strconv.FormatInt(began.UnixNano(), 10)                              // unlike that of an earlier round
		if err := w.writers[i/7%len(w.writers)].put(ctx, key(i), value); err != nil { // not always the watcher's node
			return nil, 0, err
		}
		delays = append(delays, await(value, watchers/w.keys, began)...)
	}
	after, _, err := w.cluster.usage()
	return delays, after - before, errors.Join(err, context.Cause(ctx))
}
