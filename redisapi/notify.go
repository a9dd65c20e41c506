package redisapi

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/glob"
	"github.com/thunderdb/thunderdb/internal/namespace"
	keywatch "github.com/thunderdb/thunderdb/internal/watch"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	notifySetting = "notify-keyspace-events"
	notifyRefresh = time.Second // how soon other nodes follow a CONFIG SET
	notifyTimeout = 4 * time.Second
	// notifyMaxAge keeps the repair of an old write from being announced again.
	notifyMaxAge = 30 * time.Second
	// notifyBackdate is how much older than a subscription the version of a later write can be.
	notifyBackdate = 3 * time.Second
)

// notifyKey holds the cluster's setting, once CONFIG SET has been used.
func notifyKey() []byte { return namespace.Internal.Key([]byte("config/" + notifySetting)) }

// notifier publishes keyspace notifications to this node's subscribers. It watches a database only
// while a subscription can match its channels.
type notifier struct {
	s     *Server
	hub   *keywatch.Hub // nil if the node has none
	flags atomic.Pointer[keywatch.NotifyFlags]
	syncs chan chan struct{} // see sync

	stops   [namespace.Databases]context.CancelFunc // only run uses them
	failed  [namespace.Databases]atomic.Bool
	running sync.WaitGroup
}

// setting returns the flags, from the cluster if possible.
func (n *notifier) setting(ctx context.Context) keywatch.NotifyFlags {
	if n.hub != nil && feature.Check(n.s.node, feature.Watch, notifySetting) == nil {
		ctx, cancel := context.WithTimeout(ctx, notifyRefresh)
		defer cancel()
		if reply := n.s.node.Do(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: notifyKey()}}, nil); reply.Err == nil {
			if flags, err := keywatch.ParseNotifyFlags(string(reply.Entry.Value)); err == nil {
				n.flags.Store(&flags)
			}
		}
	}
	return *n.flags.Load()
}

// set stores the flags for all nodes.
func (n *notifier) set(ctx context.Context, flags keywatch.NotifyFlags) error {
	if n.hub == nil {
		return errors.New("this node does not serve watches")
	}
	if err := feature.Check(n.s.node, feature.Watch, notifySetting); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if err := n.s.node.Do(ctx, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: notifyKey(), Value: []byte(flags)}}, nil).Err; err != nil {
		return err
	}
	n.flags.Store(&flags)
	n.sync(ctx)
	return nil
}

// sync waits until the watches match the subscriptions, so that a client is notified of its next write.
func (n *notifier) sync(ctx context.Context) {
	if n.hub == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	done := make(chan struct{})
	select {
	case n.syncs <- done:
	case <-ctx.Done():
	}
	select {
	case <-done:
	case <-ctx.Done():
	}
}

func (n *notifier) run(ctx context.Context) {
	if n.hub == nil {
		return
	}
	defer n.running.Wait()
	tick := time.NewTicker(notifyRefresh)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.update(ctx)
		case done := <-n.syncs:
			n.update(ctx)
			close(done)
		}
	}
}

// notifiedDatabases returns the databases whose channels a subscription can match, as a bit set.
func notifiedDatabases(k kind, name []byte) (databases uint) {
	if k == patterns {
		name = glob.Prefix(name)
	}
	overlaps := func(head string) bool {
		return bytes.HasPrefix(name, []byte(head)) || k == patterns && strings.HasPrefix(head, string(name))
	}
	if k == shards || !overlaps("__key") {
		return 0
	}
	for db := range namespace.Databases {
		if overlaps(fmt.Sprintf("__keyspace@%d__:", db)) || overlaps(fmt.Sprintf("__keyevent@%d__:", db)) {
			databases |= 1 << db
		}
	}
	return databases
}

// update starts and stops watches.
func (n *notifier) update(ctx context.Context) {
	databases := n.s.subscribers.databases()
	if databases != 0 && !n.setting(ctx).Active() {
		databases = 0
	}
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
		watcher, err := n.hub.Watch(ctx, keywatch.Options{Scope: keywatch.Scope{DB: namespace.ID(db), Prefix: true}, Lossy: true})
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
				n.publish(watcher.DB, c)
			}
		}
	}
}

func (n *notifier) publish(db namespace.ID, c *keywatch.Change) {
	flags := *n.flags.Load()
	mayRead := func(who *subscriber) bool {
		who.c.mu.Lock()
		defer who.c.mu.Unlock()
		return who.c.grant != nil && who.c.grant.CheckKey(c.Key) == nil
	}
	for class, event := range c.Notifications() {
		if flags.Has(class) && flags.Has('K') {
			n.s.subscribers.deliverIf(mayRead, channels, fmt.Appendf(nil, "__keyspace@%d__:%s", db, c.Key), []byte(event))
		}
		if flags.Has(class) && flags.Has('E') {
			n.s.subscribers.deliverIf(mayRead, channels, fmt.Appendf(nil, "__keyevent@%d__:%s", db, event), c.Key)
		}
	}
}

// databases returns the union of notifiedDatabases over all subscriptions.
func (s *subscribers) databases() (databases uint) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range s.byName {
		for name := range s.byName[k] {
			databases |= notifiedDatabases(kind(k), []byte(name))
		}
	}
	return databases
}
