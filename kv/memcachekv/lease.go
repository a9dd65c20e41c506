package memcachekv

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/kv"
)

// A lease is an item on each server that says which process uses the
// namespace. Memcached counts in seconds, so it may lapse one second early.
const (
	defaultLeaseSeconds = 6
	leaseMargin         = 2 * time.Second // a lease is not trusted for this long before its end
	renewEvery          = 1500 * time.Millisecond
)

// newHolder returns what a lease says of this process. No two are the same.
func newHolder() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("process %d on %s (%s)", os.Getpid(), host, rand.Text()[:13])
}

// acquire takes the lease of a server, waiting while a process has it that
// shows no life.
func (srv *server) acquire(ctx context.Context) error {
	st := srv.store
	var last item
	asked := false // for the lease, perhaps with no answer
	for {
		var found item
		err := srv.retry(ctx, func(c *conn) (err error) {
			if found, err = c.get(st.names.lease, " t"); err != nil || found.cas != 0 {
				return err
			}
			asked = true
			return c.put(st.names.lease, []byte(st.holder), 0, st.opts.leaseSeconds)
		})
		if err == nil {
			err = fmt.Errorf("namespace %q on %s is in use by %s", st.opts.Namespace, srv.addr, found.value)
			switch {
			case found.cas == 0, asked && string(found.value) == st.holder:
				return nil
			case string(found.value) == st.holder:
				return fmt.Errorf("%s is also listed under another address", srv.addr)
			case last.cas == 0:
				st.opts.Waits(err)
			case found.cas != last.cas || found.ttl > last.ttl: // it was renewed
				return err
			}
			last = found
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// release gives the lease of a server up, where this store has it.
func (srv *server) release(ctx context.Context) error {
	st := srv.store
	return srv.retry(ctx, func(c *conn) error {
		lease, err := c.get(st.names.lease)
		if err != nil || string(lease.value) != st.holder {
			return err
		}
		return c.delete(st.names.lease, lease.cas)
	})
}

// watch renews the lease of a server and looks after its mark, until ctx ends
// or the namespace is lost.
func (srv *server) watch(ctx context.Context) {
	away := false
	renewal := task.New(ctx, nil, task.Spec{Name: "renewing the lease in Memcached"})
	for range sleep.Ticks(ctx, renewEvery) {
		err := srv.checkNow(ctx)
		renewal.Report(err)
		switch {
		case ctx.Err() != nil || srv.store.lost.Load() != nil:
			return
		case err != nil && !away:
			srv.store.opts.Logger.Warn("a Memcached server is unreachable", "server", srv.addr, "error", err)
		case err == nil && away:
			srv.store.opts.Logger.Info("a Memcached server is reachable again", "server", srv.addr)
		}
		away = err != nil
	}
}

// checkNow is a check of one connection.
func (srv *server) checkNow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, srv.store.opts.Timeout)
	defer cancel()
	return srv.retry(ctx, func(c *conn) error { return srv.check(ctx, c) })
}

// check makes sure that the server which a connection leads to has this store's
// lease, which it renews, and mark. The error is ErrUnavailable where it does not
// and never will again; any other may pass.
func (srv *server) check(ctx context.Context, c *conn) error {
	select {
	case srv.checking <- struct{}{}:
	case <-ctx.Done():
		return fmt.Errorf("wait for a lease check: %w", ctx.Err())
	}
	defer func() { <-srv.checking }()
	begun := time.Now()
	lapsed, err := srv.renew(c)
	if err == nil && srv.index == 0 {
		err = srv.keepRecord(c, lapsed || begun.After(*srv.trusted.Load()))
	}
	if err == nil {
		err = srv.keepMark(ctx, c)
	}
	if err != nil {
		return err
	}
	trusted := begun.Add(time.Duration(srv.store.opts.leaseSeconds)*time.Second - leaseMargin)
	srv.trusted.Store(&trusted)
	c.mark = srv.mark.Load()
	return nil
}

// renew renews the lease, and reports whether it had lapsed. What is there is read
// and gets more time in one step, for which a full server has room, too.
func (srv *server) renew(c *conn) (lapsed bool, err error) {
	st := srv.store
	lease, err := c.get(st.names.lease, " T", strconv.Itoa(st.opts.leaseSeconds))
	switch {
	case err != nil:
		return false, err
	case lease.cas == 0:
		return true, c.put(st.names.lease, []byte(st.holder), 0, st.opts.leaseSeconds)
	case string(lease.value) != st.holder:
		return false, st.lose(fmt.Sprintf("%s has taken the namespace on %s", lease.value, srv.addr))
	}
	return false, nil
}

// lose ends the use of a namespace that another process has, and returns the
// error of all later calls.
func (st *Store) lose(why string) error {
	err := fmt.Errorf("%w: namespace %q: %s", kv.ErrUnavailable, st.opts.Namespace, why)
	if st.lost.CompareAndSwap(nil, &err) {
		st.opts.Logger.Error("another process has taken this node's namespace in Memcached; stop that process and restart this node", "namespace", st.opts.Namespace, "why", why)
	}
	return *st.lost.Load()
}
