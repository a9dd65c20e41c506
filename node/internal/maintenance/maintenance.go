// Package maintenance runs a node's background work: hinted handoff (hints.go), anti-entropy repair
// (repair.go), copying partitions during a rebalance (transfer.go), and removing old tombstones (tombstones.go)
// and expired values. Start with [New] and [Maintenance.Run].
package maintenance

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/internal/clock"
	"github.com/thunderdb/thunderdb/node/internal/hints"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/internal/retention"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

const (
	// hintsEvery is how often the node delivers hints and checks for overdue promises.
	hintsEvery = time.Second
	// promiseAge is the age at which a promise's proposer is presumed dead. It is longer than any operation may
	// take.
	promiseAge = 30 * time.Second
	// maxSettleRetries bounds the promises that are retried in the next round. The others wait for promiseAge.
	maxSettleRetries = 256
	// The expiry sweep runs every sweepEvery, and examines up to sweepBudget entries.
	sweepEvery  = time.Second
	sweepBudget = 20_000
)

// Coordinator performs the replicated operations that maintenance needs.
type Coordinator interface {
	// Settle rewrites a key's current entry with a new timestamp, if this node is a replica of the key.
	Settle(ctx context.Context, key []byte) error
	// Purge removes exactly the given versions from all replicas, without leaving tombstones. It returns the
	// number of entries that were removed from every replica.
	Purge(ctx context.Context, s *topology.State, refs []kv.Ref) (int, error)
	// TakesPart returns nil if this node is serving, has received its partitions, and has a responsive store that needs no migration.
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

// Config holds the settings of a [Maintenance]. The durations and rates are documented in node.Config.
type Config struct {
	Storage      uint64 // the ID of the node's store
	TransferRate int64
	RepairEvery  time.Duration
	Partitions   int
	OldHints     string // directory in which earlier releases kept hints; may be empty
}

// Parts holds the components of the node that maintenance depends on.
type Parts struct {
	Coordinator Coordinator
	Spreader    Spreader // nil: refused entries are restamped
	Ring        *topology.Keeper
	Replica     *replica.Replica
	Store       kv.Store
	Meta        kv.Metadata // the store's metadata, or nil if it has none
	Clock       *clock.Clock
	Peers       *peer.Directory
	Logger      hclog.Logger
	Retention   *retention.Policy
	Activity    *atomic.Int64 // counts requests, to which rebalancing yields; may be nil
}

// Maintenance runs the background tasks of one node. Its methods are safe for concurrent use.
type Maintenance struct {
	Parts
	cfg      Config
	options  antientropy.Options
	repairer *antientropy.Repairer // nil if the store cannot be scanned
	woken    chan struct{}         // capacity 1
	transfer transfer
	meters   copyMeters
	refilled atomic.Int64 // see LastRefill, in Unix nanoseconds
	deferred atomic.Bool  // a repair found no pairs, because the ring was changing

	hints  *hints.Log
	stalls hintStalls
	hinted bool // the saved value of the pending-hints flag

	expired atomic.Int64
}

var _ topology.Data = (*Maintenance)(nil)

// New returns a node's Maintenance. [topology.Keeper.Load] must already have been called on parts.Ring.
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

// Wake triggers hint delivery and a full repair round, without blocking. Call it when a member comes back,
// because that member may have missed writes.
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

// settlePromises resolves overdue Paxos promises by rewriting their keys. It returns the last error, if any.
func (m *Maintenance) settlePromises(ctx context.Context) (err error) {
	retries := maxSettleRetries
	for _, key := range m.Replica.Promises.Overdue(time.Now().Add(-promiseAge)) {
		if failed := m.Coordinator.Settle(ctx, key); failed != nil {
			err = failed
			retries--
			if retries >= 0 { // the attempt has renewed the promise, which blocks repairs
				m.Replica.Promises.MarkOverdue(key)
			}
		}
	}
	return err
}

// Repairs returns the anti-entropy statistics. ok is false if the store cannot be scanned.
func (m *Maintenance) Repairs() (stats antientropy.Stats, ok bool) {
	if m.repairer == nil {
		return antientropy.Stats{}, false
	}
	return m.repairer.Stats(), true
}
