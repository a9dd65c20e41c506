package rediskv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

// The servers' maxmemory-policy is checked when the store opens and before each lease renewal:
//
//   - noeviction and volatile-* are safe. Entries never have a Redis TTL, and the lease has one
//     only under noeviction.
//   - allkeys-* is refused. An open store fails every call until the policy is changed back. If a server has
//     evicted anything meanwhile, the store fails permanently with kv.ErrLost.

// eviction holds the latest known eviction policies and memory usage of the servers.
type eviction struct {
	last     policies               // the latest reading; used by Open, then only by Store.keep
	fullest  atomic.Pointer[policy] // the server with the smallest share of free memory
	servers  atomic.Int64           // the number of servers
	never    atomic.Bool            // all servers are known to use noeviction
	refusal  atomic.Pointer[error]  // the error that all calls return; nil while the policies are safe
	happened atomic.Bool            // entries may have been evicted
}

func (e *eviction) adopt(now policies) {
	e.last = now
	var fullest policy
	for _, p := range now {
		if p.fill() > fullest.fill() {
			fullest = p
		}
	}
	e.fullest.Store(&fullest)
	e.servers.Store(int64(len(now)))
	e.never.Store(!now.any(func(p policy) bool { return p.name != "noeviction" }))
}

// Room implements [kv.Bounded], using maxmemory as the capacity. In a Cluster it describes the fullest server.
func (s *Store) Room() (free, total int64) {
	p := s.eviction.fullest.Load()
	return max(0, p.limit-p.used), p.limit
}

// Footprint reports how many servers share the data. The cluster uses it to check that a topology change will fit.
func (s *Store) Footprint(context.Context, []int) (sizing.Footprint, error) {
	return sizing.Footprint{Medium: sizing.Redis, Servers: int(s.eviction.servers.Load())}, nil
}

// policy is one server's memory settings. A field is zero if the server hides it.
type policy struct {
	name, evicted string // maxmemory_policy, evicted_keys
	used, limit   int64  // used_memory, maxmemory
}

func (p policy) fill() float64 {
	if p.limit == 0 {
		return 0
	}
	return float64(p.used) / float64(p.limit)
}

func (p policy) unsafe() bool { return strings.HasPrefix(p.name, "allkeys-") }

// policies maps each server's address to its memory settings.
type policies map[string]policy

func (ps policies) any(is func(policy) bool) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(ps)), is)
}

func (ps policies) check() error {
	for addr, p := range ps {
		if p.unsafe() {
			return fmt.Errorf("%s evicts keys when its memory is full (maxmemory-policy %s): set maxmemory-policy noeviction", addr, p.name)
		}
	}
	return nil
}

// evictedSince reports whether a server may have evicted entries between two readings.
func (ps policies) evictedSince(before policies) bool {
	for addr, p := range ps {
		if was := before[addr]; (p.unsafe() || was.unsafe()) && p.evicted != "0" && (p.evicted != was.evicted || p.evicted == "") {
			return true
		}
	}
	return false
}

func (s *Store) readPolicies(ctx context.Context) (policies, error) {
	var mu sync.Mutex // guards the map below
	all := policies{}
	err := s.eachServer(ctx, func(addr string, send sender) error {
		p, err := readPolicy(send)
		mu.Lock()
		defer mu.Unlock()
		all[addr] = p
		return err
	})
	return all, err
}

// readPolicy reads one server's memory settings. It tries INFO first, because managed services disable CONFIG.
func readPolicy(send sender) (policy, error) {
	info := &command{name: "INFO", args: []any{"memory", "stats"}}
	send(info)
	text, err := redis.String(info.result())
	if err != nil && !denied(err) {
		return policy{}, explainOpen(err)
	}
	fields := parseInfo(text)
	p := policy{name: fields["maxmemory_policy"], evicted: fields["evicted_keys"]}
	p.used, _ = strconv.ParseInt(fields["used_memory"], 10, 64)
	p.limit, _ = strconv.ParseInt(fields["maxmemory"], 10, 64)
	if p.name != "" {
		return p, nil
	}
	config := &command{name: "CONFIG", args: []any{"GET", "maxmemory-policy"}}
	send(config)
	settings, err := redis.StringMap(config.result())
	if err != nil && !denied(err) {
		return policy{}, explainOpen(err)
	}
	p.name = settings["maxmemory-policy"]
	return p, nil
}

// denied reports whether the server has rejected a command permanently.
func denied(err error) bool {
	var answer redis.Error
	return errors.As(err, &answer) && !retryable(err)
}

// watchPolicy reads the policies again and reports whether the store may be used.
func (s *Store) watchPolicy(ctx context.Context, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	e := &s.eviction
	now, err := s.readPolicies(ctx)
	if err != nil {
		return e.refusal.Load() == nil // The lease renewal will report an unreachable server.
	}
	if now.evictedSince(e.last) {
		e.happened.Store(true)
		s.lease.invalidate()
	}
	e.adopt(now)
	if err = now.check(); err == nil {
		e.refusal.Store(nil)
		return true
	}
	refusal := fmt.Errorf("%w: %w", kv.ErrUnavailable, err)
	if e.refusal.Swap(&refusal) == nil {
		s.log.Error("redis has an unsafe eviction policy; the store is unavailable until it is changed", "error", err)
	}
	if e.happened.Load() {
		s.dropMeta(ctx) // The missing metadata reveals the loss even if this process restarts.
	}
	return false
}
