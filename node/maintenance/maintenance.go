// Package maintenance is the background work of a node. It gives other replicas what they have
// missed (hints.go), compares this node's copies with theirs (repair.go), fetches partitions
// that the ring assigns to this node (transfer.go), and drops old tombstones (tombstones.go)
// and expired values.
package maintenance

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/antientropy"
	"github.com/thunderdb/thunderdb/node/clock"
	"github.com/thunderdb/thunderdb/node/hints"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
)

const (
	// hintsEvery is how often it is looked for hints that can be given, and for promises that
	// were not kept.
	hintsEvery = time.Second
	// promiseAge is how old a promise is before its writer is taken for dead. It is longer
	// than any operation may take.
	promiseAge = 30 * time.Second
	// maxSettleRetries bounds the promises that are retried in the next round. The others wait for promiseAge.
	maxSettleRetries = 256
	// Each sweepEvery, sweepBudget entries are examined for whether they have expired.
	sweepEvery  = time.Second
	sweepBudget = 20_000
	// graceParts is how many collections run within a fixed grace period.
	graceParts = 8
)

// Coordinator is what maintenance has the node coordinate like a write.
type Coordinator interface {
	// Settle gives what a key holds a new stamp, where this node is a replica of it.
	Settle(ctx context.Context, key []byte) error
	// Purge has all replicas remove entries without a trace, each where it is exactly of its
	// version, and returns how many all have removed.
	Purge(ctx context.Context, s *topology.State, refs []kv.Ref) int
	// TakesPart returns nil while this node does its part as a member.
	TakesPart() error
}

// Spreader repairs entries that replicas refuse because of their promise floors.
type Spreader interface {
	// Spread copies a key's newest entry to all replicas. It restamps the entry only if floors keep
	// it from a majority and no newer write is in progress. Unless urgent is set, all replicas must
	// also have answered, since an absent one may complete the majority. settle reports that a GC
	// threshold or an eviction is in the way, which takes [Coordinator.Settle]. During a forced removal
	// or a recovery, an urgent call restamps such an entry itself, because it may be the last copy.
	Spread(ctx context.Context, key []byte, urgent bool) (settle bool, err error)
}

// Config says how much maintenance may cost, and what it is of. Durations and rates are as in
// the node's Config.
type Config struct {
	Storage        uint64 // identity of the node's store
	TransferRate   int64
	RepairEvery    time.Duration
	TombstoneGrace time.Duration
	OutageGrace    time.Duration
	Partitions     int
	OldHints       string // directory in which earlier versions kept hints; "" is none
}

// Parts are the parts of a node that maintenance works with.
type Parts struct {
	Coordinator Coordinator
	Spreader    Spreader // nil: refused entries are restamped
	Ring        *topology.Keeper
	Replica     *replica.Replica
	Store       kv.Store
	Meta        kv.Metadata // of Store; nil: it keeps none
	Clock       *clock.Clock
	Peers       *peer.Directory
	Logger      hclog.Logger
	Retention   *retention.Policy // nil: tombstones are kept for Config.TombstoneGrace
	Activity    *atomic.Int64     // counts requests, to which rebalancing yields; may be nil
}

// Maintenance is the maintenance of one node. Its methods are safe for concurrent use.
type Maintenance struct {
	Parts
	cfg      Config
	options  antientropy.Options
	repairer *antientropy.Repairer // nil where the store cannot be scanned
	woken    chan struct{}         // capacity 1
	transfer transfer
	meters   copyMeters
	refilled atomic.Int64 // see LastRefill, in Unix nanoseconds
	deferred atomic.Bool  // a repair found no pairs, because the ring was changing

	hints  *hints.Log
	stalls hintStalls
	hinted bool // as saveHints has saved it

	expired atomic.Int64
}

var _ topology.Data = (*Maintenance)(nil)

// New returns the maintenance of a node whose ring Load was called for.
func New(ctx context.Context, cfg Config, parts Parts) (*Maintenance, error) {
	m := &Maintenance{Parts: parts, cfg: cfg, woken: make(chan struct{}, 1)}
	m.options.Now = m.Clock.Now
	if r := cfg.TransferRate; r > 0 {
		m.options.Limit = rate.NewLimiter(rate.Limit(r), int(min(r, 4<<20)))
	}
	if local, ok := m.Replica.Repairs(); ok {
		m.repairer = antientropy.NewRepairer(
			antientropy.Config{Interval: cfg.RepairEvery, Random: rand.Float64, Down: m.Peers.Away, Options: m.options},
			m, local, m.Logger.Named("antientropy"))
	}
	return m, m.loadHints(ctx)
}

// Wake has it look again soon: who has come back has missed something.
func (m *Maintenance) Wake() {
	if m.repairer != nil {
		m.repairer.Poke()
	}
	select {
	case m.woken <- struct{}{}:
	default:
	}
}

// Expired returns how many expired entries have been removed from the store.
func (m *Maintenance) Expired() int64 { return m.expired.Load() }

// settlePromises ends promises that were not kept for a while. Its error is that of the last one
// that could not be.
func (m *Maintenance) settlePromises(ctx context.Context) (err error) {
	retries := maxSettleRetries
	for _, key := range m.Replica.Promises.Overdue(time.Now().Add(-promiseAge)) {
		if failed := m.Coordinator.Settle(ctx, key); failed != nil {
			err = failed
			if retries--; retries >= 0 { // the attempt has renewed the promise, which blocks repairs
				m.Replica.Promises.MarkOverdue(key)
			}
		}
	}
	return err
}

// Repairs returns what comparisons with other replicas have found; ok is false where the store
// cannot be compared.
func (m *Maintenance) Repairs() (stats antientropy.Stats, ok bool) {
	if m.repairer == nil {
		return antientropy.Stats{}, false
	}
	return m.repairer.Stats(), true
}
