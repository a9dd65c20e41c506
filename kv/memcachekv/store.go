package memcachekv

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/ability"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/internal/gate"
)

var (
	_ kv.Store       = (*Store)(nil)
	_ kv.Metadata    = (*Store)(nil)
	_ kv.BatchGetter = (*Store)(nil)
	_ kv.Evictor     = (*Store)(nil)
	_ kv.Purger      = (*Store)(nil)
	_ kv.Truncater   = (*Store)(nil)
)

const (
	// minItem is the smallest item size limit that a server may have, so that the metadata fits in one item.
	minItem = 128 << 10
	// itemOverhead bounds the size of an item apart from the entry's value. It covers Memcached's 56-byte
	// header, the item's name, a key of 1024 bytes, the content type and the entry's other fields.
	itemOverhead = 4 << 10
	// maxItem is the size of the largest item that the store reads or writes, even if a server allows more.
	// --max-value cannot exceed 64 MiB.
	maxItem = 64<<20 + itemOverhead
)

// Options configures a [Store].
type Options struct {
	// Namespace separates this store's items from others on the same servers. It is the node's name, and must
	// be unique among the nodes that share a server.
	Namespace string
	// Patience is how long Open waits for the servers to become available, and for the lease of a killed
	// process to expire. 0 means 10 s.
	Patience time.Duration
	// Timeout limits each call, including its retries. 0 means 3 s. An earlier context deadline takes
	// precedence. A server may take a third of this time for one reply.
	Timeout time.Duration
	// Waits, if not nil, is called with the reason when Open has to wait or retry.
	Waits func(error)
	// Logger receives warnings about failures and lost data. If it is nil, nothing is logged.
	Logger hclog.Logger

	leaseSeconds int // 0 means defaultLeaseSeconds; tests change it
}

// Store is a [kv.Store] backed by Memcached servers. The package documentation explains when it loses data.
// While a server is not responding, calls that need it return [kv.ErrUnavailable] within their timeout, and
// other calls keep working. The store recovers automatically when the server does.
type Store struct {
	opts         Options
	addrs        []string
	servers      []*server
	names        struct{ lease, mark, record, spare string } // the names of the bookkeeping items
	holder       string                                      // this store's unique name in its leases
	maxValue     int
	stopRenewals func()                // stops the lease renewal goroutines, and waits for them
	lost         atomic.Pointer[error] // the error to return once another process has taken the namespace
	gate         gate.Gate

	recordMu sync.Mutex // guards record, whose slices and maps are copy-on-write
	record   record
	written  atomic.Uint64 // Number of the record that was last stored or read
}

// Evicts implements [kv.Evictor]. It always returns true, because even a server that runs with -M, and so
// does not evict when full, drops its entries on restart.
func (st *Store) Evicts() bool { return true }

// Open opens the store for opts.Namespace on the servers listed in url, which has the form
// memcached://host:port[,host:port...]. It waits up to opts.Patience for the servers, and for the lease of a
// killed process to expire. It starts goroutines that renew the leases until Close.
func Open(ctx context.Context, url string, opts Options) (*Store, error) {
	addrs, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	opts.Patience = cmp.Or(opts.Patience, timelimit.Of(10*time.Second))
	opts.Timeout = cmp.Or(opts.Timeout, timelimit.Of(3*time.Second))
	opts.leaseSeconds = cmp.Or(opts.leaseSeconds, defaultLeaseSeconds)
	if opts.Waits == nil {
		opts.Waits = func(error) {}
	}
	if opts.Logger == nil {
		opts.Logger = hclog.NewNullLogger()
	}
	st := &Store{opts: opts, addrs: addrs, holder: newHolder()}
	ns := []byte(opts.Namespace)
	st.names.lease = itemKey("thunderdb:lease", ns)
	st.names.mark = itemKey("thunderdb:mark", ns)
	st.names.record = itemKey("thunderdb:record", ns)
	st.names.spare = itemKey("thunderdb:spare", ns)
	for i, addr := range addrs {
		st.servers = append(st.servers, newServer(st, i, addr))
	}
	if err := st.open(ctx); err != nil {
		return nil, fmt.Errorf("open memcached store: %w", err)
	}
	st.watch(ctx)
	return st, nil
}

// open checks the servers, acquires their leases and loads the namespace's record. If it fails, it releases
// the leases and closes all connections.
func (st *Store) open(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, st.opts.Patience)
	defer cancel()
	leased := 0 // the number of servers whose lease has been acquired
	defer func() {
		if err != nil {
			st.leave(st.servers[:leased])
		}
	}()
	evicts, err := st.probe(ctx)
	if err != nil {
		return err
	}
	for _, srv := range st.servers {
		if err := srv.acquire(ctx); err != nil {
			return err
		}
		leased++
	}
	for _, srv := range st.servers {
		if err := srv.checkList(ctx); err != nil {
			return err
		}
	}
	if err := st.readRecord(ctx); err != nil {
		return err
	}
	for _, srv := range st.servers {
		if err := srv.checkNow(ctx); err != nil {
			return err
		}
	}
	st.opts.Logger.Warn("using Memcached: no listing, export, backup, rebalancing, anti-entropy or key counts",
		"servers", st.addrs, "evicts", evicts, "max_value", st.maxValue)
	return nil
}

// probe checks every server's settings, and derives maxValue from them. It returns a description of which
// servers evict, for the log.
func (st *Store) probe(ctx context.Context) (evicts string, err error) {
	var evicting []string
	st.maxValue = maxItem - itemOverhead
	for _, srv := range st.servers {
		if err := srv.probe(ctx); err != nil {
			return "", err
		}
		st.maxValue = min(st.maxValue, srv.maxItem-itemOverhead)
		if srv.evicts {
			evicting = append(evicting, srv.addr)
		}
	}
	switch len(evicting) {
	case 0:
		return "no (-M): writes to a full server are refused", nil
	case len(st.addrs):
		return "yes", nil
	}
	return "by " + strings.Join(evicting, ", "), nil
}

// watch starts one goroutine per server to renew its lease. The goroutines outlive ctx, but report their
// failures to the task set that ctx carries.
func (st *Store) watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	for _, srv := range st.servers {
		group.Go(func() { srv.watch(ctx) })
	}
	st.stopRenewals = func() {
		cancel()
		group.Wait()
	}
}

var _ ability.ValueLimiter = (*Store)(nil)

// MaxValue returns the size in bytes of the largest value that the store accepts, regardless of its key and
// content type.
func (st *Store) MaxValue() int { return st.maxValue }

// begin registers a call, and returns a context that is limited by the store's timeout. The caller must call
// end when done. begin fails if the store is closed, or if another process has taken its namespace.
func (st *Store) begin(ctx context.Context) (_ context.Context, end func(), err error) {
	if !st.gate.Enter() {
		return nil, nil, kv.ErrClosed
	}
	if err := st.lost.Load(); err != nil {
		st.gate.Leave()
		return nil, nil, *err
	}
	ctx, cancel := context.WithTimeout(ctx, st.opts.Timeout)
	return ctx, func() {
		cancel()
		st.gate.Leave()
	}, nil
}

// Close implements [kv.Store]. It releases the namespace's leases. If a server does not respond in time, its
// lease is left to expire.
func (st *Store) Close() error {
	if !st.gate.Close() {
		return kv.ErrClosed
	}
	st.stopRenewals()
	st.leave(st.servers)
	return nil
}

// leave releases the leases of servers, and closes all connections.
func (st *Store) leave(servers []*server) {
	ctx, cancel := context.WithTimeout(context.Background(), st.opts.Timeout/3)
	defer cancel()
	var group sync.WaitGroup
	for _, srv := range servers {
		group.Go(func() {
			err := srv.release(ctx)
			if err != nil && st.lost.Load() == nil {
				st.opts.Logger.Warn("cannot release a lease; it will expire", "error", err)
			}
		})
	}
	group.Wait()
	for _, srv := range st.servers {
		srv.close()
	}
}

// server returns the server that stores key.
func (st *Store) server(key []byte) *server {
	return st.servers[kv.Partition(key, len(st.servers))]
}

// forEachServer groups the keys key(0) to key(count-1) by server. It calls fn in parallel for each server
// that owns any, passing the indices of its keys, and waits for all calls.
func (st *Store) forEachServer(count int, key func(int) []byte, fn func(srv *server, indices []int)) {
	where := make([][]int, len(st.servers))
	for i := range count {
		at := st.server(key(i)).index
		where[at] = append(where[at], i)
	}
	var group sync.WaitGroup
	for at, indices := range where {
		switch len(indices) {
		case 0:
		case count: // One server has all the keys, so no goroutine is needed.
			fn(st.servers[at], indices)
		default:
			group.Go(func() { fn(st.servers[at], indices) })
		}
	}
	group.Wait()
}
