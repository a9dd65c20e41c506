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

// watches measures the time from the start of a write until each of its watchers has the value.
func (r *report) watches(ctx context.Context) error {
	r.table("Write to event with 1,000 watchers (ms)", "a key each, p50", "p99", "all on one key, p50", "p99")
	for _, sys := range []*system{thunderdb(r.program, "RF=3, disk", 3, 3, true), etcd()} {
		if _, err := sys.version(); err != nil {
			continue
		}
		if err := r.watchRow(ctx, sys); err != nil {
			return fmt.Errorf("%s: %w", sys.name, err)
		}
	}
	return nil
}

func (r *report) watchRow(ctx context.Context, sys *system) error {
	c, err := sys.open(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	var clients []watchClient
	for i := range etcdConnections {
		to, err := connectWatches(c, i%c.nodes)
		if err != nil {
			return err
		}
		defer to.close()
		clients = append(clients, to)
	}
	r.printf("| %s |", sys.name)
	for _, keys := range []int{watchers, 1} {
		delays, err := watchDelays(ctx, clients, keys, time.Duration(r.rounds)*r.each)
		if err != nil {
			return err
		}
		r.printf(" %.2f | %.2f |", delays.quantile(0.5), delays.quantile(0.99))
	}
	r.printf("\n")
	return nil
}

// watchDelays spreads watchers over keys and nodes. It writes one key at a time, and waits for all its events.
func watchDelays(ctx context.Context, clients []watchClient, keys int, length time.Duration) (delays samples, err error) {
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
		running.Go(func() { cancel(clients[i%len(clients)].watch(ctx, key(i), sync.OnceFunc(func() { got("") }), got)) })
	}
	await("", watchers, time.Now())
	for i, end := 0, time.Now().Add(length); ctx.Err() == nil && (i == 0 || time.Now().Before(end)); i++ {
		value, began := strconv.Itoa(i), time.Now()
		if err := clients[i/7%len(clients)].put(ctx, key(i), value); err != nil { // not always the watcher's node
			return nil, err
		}
		delays = append(delays, await(value, watchers/keys, began)...)
	}
	return delays, context.Cause(ctx)
}
