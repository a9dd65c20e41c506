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

// A lease is an expiring item on each server that names the process using the namespace. Memcached counts
// time in whole seconds, so a lease may expire up to a second early.
const (
	defaultLeaseSeconds = 6
	leaseMargin         = 2 * time.Second // how long before its expiry a lease stops being trusted
	renewEvery          = 1500 * time.Millisecond
)

// newHolder returns a unique name that identifies this process in its leases.
func newHolder() string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown host"
	}
	return fmt.Sprintf("process %d on %s (%s)", os.Getpid(), host, rand.Text()[:13])
}

// acquire takes the lease on a server. If another process holds it, acquire waits for it to expire, but fails
// as soon as it sees that process renew it.
func (srv *server) acquire(ctx context.Context) error {
	st := srv.store
	var last item
	asked := false // whether we have tried to write the lease, even if the reply was lost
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
			case found.cas != last.cas || found.ttl > last.ttl: // The holder has renewed the lease.
				return err
			}
			last = found
		}
		if !sleep.For(ctx, 100*time.Millisecond) {
			return err
		}
	}
}

// release deletes the lease on a server if this store holds it.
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

// watch periodically renews the server's lease and verifies its mark (key prefix), until ctx is canceled or
// another process takes the namespace.
func (srv *server) watch(ctx context.Context) {
	unreachable := false
	renewal := task.New(ctx, nil, task.Spec{Name: "renewing the lease in Memcached"})
	for range sleep.Ticks(ctx, renewEvery) {
		err := srv.checkNow(ctx)
		renewal.Report(err)
		switch {
		case ctx.Err() != nil || srv.store.lost.Load() != nil:
			return
		case err != nil && !unreachable:
			srv.store.opts.Logger.Warn("a Memcached server is unreachable", "server", srv.addr, "error", err)
		case err == nil && unreachable:
			srv.store.opts.Logger.Info("a Memcached server is reachable again", "server", srv.addr)
		}
		unreachable = err != nil
	}
}

// checkNow renews the server's lease and verifies its mark immediately, retrying within the store's timeout.
func (srv *server) checkNow(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, srv.store.opts.Timeout)
	defer cancel()
	return srv.retry(ctx, func(c *conn) error { return srv.check(ctx, c) })
}

// check renews this store's lease on the server that c is connected to, and verifies or replaces that
// server's mark. It returns ErrUnavailable if another process has taken the namespace, which is permanent.
// Other failures may be transient.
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

// renew extends the lease. If the lease has expired, renew recreates it and sets lapsed. It reads the item and
// extends its TTL with one command, which works even on a full server.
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

// lose makes the store fail permanently because another process has taken its namespace. It returns the error
// that all later calls get.
func (st *Store) lose(why string) error {
	err := fmt.Errorf("%w: namespace %q: %s", kv.ErrUnavailable, st.opts.Namespace, why)
	if st.lost.CompareAndSwap(nil, &err) {
		st.opts.Logger.Error("another process has taken this node's namespace in Memcached; stop that process and restart this node", "namespace", st.opts.Namespace, "why", why)
	}
	return *st.lost.Load()
}
