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
	// minItem is the least that a server must take as an item, for metadata.
	minItem = 128 << 10
	// itemOverhead is what an item has beside a value at most: Memcached's own
	// 56 bytes and its key, and a key of 1024 bytes, a content type, and the
	// rest of an entry.
	itemOverhead = 4 << 10
	// maxItem is the largest that is read or written, whatever a server says:
	// --max-value is 64 MiB at most.
	maxItem = 64<<20 + itemOverhead
)

// Options configures a [Store].
type Options struct {
	// Namespace is whose entries these are: the node's name. Nodes that share
	// servers must differ in it.
	Namespace string
	// Patience is how long Open waits for the servers, and for a lease that a
	// killed process has left to lapse; 0 means 10 s.
	Patience time.Duration
	// Timeout bounds a call with its retries where its context has no earlier
	// deadline; 0 means 3 s. A third of it is how long a server may take for
	// one answer.
	Timeout time.Duration
	// Waits is told by Open why it has to try again; nil means nobody is.
	Waits func(error)
	// Logger is told what does not work and what was lost; nil means nobody.
	Logger hclog.Logger

	leaseSeconds int // 0 means defaultLeaseSeconds; tests change it
}

// Store is a [kv.Store] in Memcached servers. See the package for what may be
// lost. While a server does not answer, calls that need it return
// [kv.ErrUnavailable] within their time, and others go on; when it answers
// again, so do they.
type Store struct {
	opts     Options
	addrs    []string
	servers  []*server
	names    struct{ lease, mark, record, spare string } // of the items beside entries
	holder   string                                      // what its leases say
	maxValue int
	watching func()                // ends what watches the leases, and waits for it
	lost     atomic.Pointer[error] // once another process has the namespace
	gate     gate.Gate

	recordMu sync.Mutex // guards record; its slices and maps are replaced, not changed
	record   record
	written  atomic.Uint64 // Number of the record that was last stored or read
}

// Evicts implements [kv.Evictor]: servers drop entries when they are full, and
// when they are restarted, also those that run with -M.
func (st *Store) Evicts() bool { return true }

// Open returns the store of a namespace in the servers that url lists, as
// memcached://host:port[,host:port...]. It waits up to opts.Patience for them,
// and for the lease of a process that was killed. It starts goroutines that
// renew leases; Close ends them.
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
	st.names.lease, st.names.mark = itemKey("thunderdb:lease", ns), itemKey("thunderdb:mark", ns)
	st.names.record, st.names.spare = itemKey("thunderdb:record", ns), itemKey("thunderdb:spare", ns)
	for i, addr := range addrs {
		st.servers = append(st.servers, newServer(st, i, addr))
	}
	if err := st.open(ctx); err != nil {
		return nil, fmt.Errorf("open memcached store: %w", err)
	}
	st.watch(ctx)
	return st, nil
}

// open makes the servers this store's own, or leaves no trace of it.
func (st *Store) open(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, st.opts.Patience)
	defer cancel()
	leased := 0 // how many servers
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

// probe asks all servers what they are, and returns which of them evict, for
// the log.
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

// watch starts the renewals of the leases. They outlive ctx, and report their failures to its set of tasks.
func (st *Store) watch(ctx context.Context) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var group sync.WaitGroup
	for _, srv := range st.servers {
		group.Go(func() { srv.watch(ctx) })
	}
	st.watching = func() {
		cancel()
		group.Wait()
	}
}

// MaxValue returns how many bytes the largest value has that the store takes
// under any key and content type.
func (st *Store) MaxValue() int { return st.maxValue }

// begin opens a call, which gets its time and has to call end. The error is
// ErrClosed, or that of a store which was lost to another process.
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

// Close implements [kv.Store]. It gives the namespace up, unless a server does
// not answer in time: there the lease lapses by itself.
func (st *Store) Close() error {
	if !st.gate.Close() {
		return kv.ErrClosed
	}
	st.watching()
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

// server returns where a key belongs.
func (st *Store) server(key []byte) *server {
	return st.servers[kv.Partition(key, len(st.servers))]
}

// atEach calls fn, at once, for each server that any of count keys belong to, with
// the indices of those keys.
func (st *Store) atEach(count int, key func(int) []byte, fn func(srv *server, indices []int)) {
	where := make([][]int, len(st.servers))
	for i := range count {
		at := st.server(key(i)).index
		where[at] = append(where[at], i)
	}
	var group sync.WaitGroup
	for at, indices := range where {
		switch len(indices) {
		case 0:
		case count: // there is no other server to go on with meanwhile
			fn(st.servers[at], indices)
		default:
			group.Go(func() { fn(st.servers[at], indices) })
		}
	}
	group.Wait()
}
