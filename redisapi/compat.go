package redisapi

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	keywatch "github.com/thunderdb/thunderdb/internal/watch"
)

// execUnbundled runs a transaction as release 0.2.0 does, while the cluster still has such members.
func (tx *transaction) execUnbundled(q *commandQueue) error {
	c := tx.c
	if err := c.session.Unbundle(q.calls, slices.ContainsFunc(q.rows, (*row).usesKeys)); err != nil {
		return err
	}
	c.out.Array(len(q.rows))
	for i, r := range q.rows {
		c.dispatch(r, q.calls[i].Args)
	}
	c.runBatch()
	return nil
}

const (
	// notifyMaxAge keeps the repair of an old write from being announced again.
	notifyMaxAge = 30 * time.Second
	// notifyBackdate is how much older than a subscription the version of a later write can be.
	notifyBackdate = skew.TxnLag
)

// watch starts and stops watches. Below feature.Notifications, events are derived from the states of keys.
func (n *notifier) watch(ctx context.Context, databases uint) {
	for db, stop := range n.stops {
		wanted := databases&(1<<db) != 0
		if failed := n.failed[db].Swap(false); stop != nil && (!wanted || failed) {
			stop()
			n.stops[db] = nil
		}
		if !wanted || n.stops[db] != nil {
			continue
		}
		began := n.s.cfg.Now()
		watcher, err := n.hub.Watch(ctx, keywatch.Options{Scope: keywatch.Scope{DB: namespace.ID(db), Prefix: true}, Lossy: true, NoValues: true})
		if err != nil {
			n.s.logger.Debug("cannot start keyspace notifications; retrying", "db", db, "error", err)
			continue
		}
		ctx, stop := context.WithCancel(ctx)
		n.stops[db] = stop
		n.running.Go(func() { n.forward(ctx, watcher, began) })
	}
}

func (n *notifier) forward(ctx context.Context, watcher *keywatch.Watcher, began time.Time) {
	defer watcher.Close()
	for {
		events, err := watcher.Next(ctx, nil)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			n.failed[watcher.DB].Store(true)
			return
		}
		oldest := max(began.Add(-notifyBackdate).UnixMilli(), n.s.cfg.Now().Add(-notifyMaxAge).UnixMilli())
		for _, e := range events {
			// An expired or evicted key keeps its old version.
			if c := e.Change; c != nil && (c.Version.Wall().UnixMilli() >= oldest || c.Deleted && c.Cause != keywatch.CauseDeleted) {
				for e := range c.Notifications() {
					n.publish(e)
				}
			}
		}
	}
}
