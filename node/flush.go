package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

type flushCall = controlCall[replica.FlushRequest, replica.FlushAnswer]

func (n *Node) prepareFlushCall() flushCall {
	return flushCall{replica.PrepareFlushQuestion, n.replica.PrepareFlush}
}

func (n *Node) commitFlushCall() flushCall { return flushCall{replica.FlushQuestion, n.replica.Flush} }

// Flush deletes all keys of a database, or of AllDatabases, in a time that does not depend on their
// number. It deletes every write acknowledged before the call, and none that starts after it.
// Afterwards, listings of the changes since an earlier time fail with ErrSince.
//
// It needs a quorum of every partition. As with any write, the outcome is unknown after
// peer.ErrUnavailable without peer.ErrNotSent, or after ctx's error.
func (n *Node) Flush(ctx context.Context, db int) error {
	first, end, err := databases(db)
	if err = cmp.Or(err, n.levels.Check(feature.Flush, "a flush")); err != nil {
		return err
	}
	err = n.flushOnce(ctx, first, end)
	for tries := 1; errors.Is(err, errSlowFlush) && tries < maxFlushTries; tries++ {
		if err = n.flushOnce(ctx, first, end); errors.Is(err, peer.ErrNotSent) {
			return unclear(err) // the first try has deleted keys
		}
	}
	return err
}

const maxFlushTries = 4

// errSlowFlush means that a write may have carried an old value above the flush time.
var errSlowFlush = fmt.Errorf("flush: %w: replicas responded too slowly, so keys updated meanwhile may remain; flush again", peer.ErrUnavailable)

// flushOnce flushes the databases from first up to, but excluding, end.
func (n *Node) flushOnce(ctx context.Context, first, end namespace.ID) error {
	req := replica.FlushRequest{ID: rand.Uint64() | 1}
	var at uint64
	prepared, _, err := n.flushStep(ctx, n.prepareFlushCall(), req)
	if err == nil {
		at, err = n.flushTime(ctx, prepared)
	}
	if err != nil {
		_, _, _ = n.flushStep(ctx, n.commitFlushCall(), req) // only ends the pause, which also expires
		if errors.Is(err, kv.ErrNoScan) {
			return err
		}
		return peer.NotSent(fmt.Errorf("flush: %w", err))
	}
	for db := first; db < end; db++ {
		req.Times[db] = at
	}
	committed, s, err := n.flushStep(ctx, n.commitFlushCall(), req)
	if err != nil {
		return fmt.Errorf("flush: %w", unclear(err))
	}
	// A replica counts if its clock went into the flush time and it stayed paused from then on.
	maps.DeleteFunc(prepared, func(id uint64, _ replica.FlushAnswer) bool { return !committed[id].Paused })
	if !everyQuorum(s, prepared, true) {
		return errSlowFlush
	}
	return nil
}

// flushAnswers holds the members' answers by storage ID.
type flushAnswers = map[uint64]replica.FlushAnswer

// flushTime returns a time above every version that the members have stored or promised.
func (n *Node) flushTime(ctx context.Context, prepared flushAnswers) (uint64, error) {
	latest := kv.Reading(n.clock.Now())
	for _, a := range prepared {
		latest = max(latest, a.Clock)
	}
	if kv.Late(ctx) {
		return 0, peer.Late(n.cfg.Name)
	}
	return latest + 1, n.replica.CheckFlushTime(latest)
}

// flushStep returns the answers of a quorum of every partition, and the ring state that it used.
func (n *Node) flushStep(ctx context.Context, call flushCall, req replica.FlushRequest) (answers flushAnswers, s *topology.State, err error) {
	err = n.retry(ctx, nil, func() (err error) {
		if _, err = n.state(); err != nil {
			return err
		}
		s = n.keeper.Acquire()
		defer s.Release()
		req.Ring = s.Version()
		answers, err = call.broadcast(ctx, n, s, req, func(got flushAnswers) bool { return everyQuorum(s, got, true) })
		return err
	})
	return answers, s, err
}

// flushGossip is how often a node asks another member for flushes that it has missed.
const flushGossip = 2 * time.Second

// gossipFlushes runs until ctx ends. Quorum operations do not depend on it.
func (n *Node) gossipFlushes(ctx context.Context) error {
	for {
		s, err := n.keeper.Wait(ctx, func(s *topology.State) bool { return s.Confirmed })
		if err == nil && n.levels.Enabled(feature.Flush) {
			others := slices.DeleteFunc(activeMembers(s), func(m ring.Member) bool { return m.Storage == n.id || n.peers.Away(m.Name) })
			if len(others) > 0 {
				short, cancel := context.WithTimeout(ctx, flushGossip)
				_ = n.replica.FetchFlushes(short, n.peers, &others[rand.N(len(others))]) // the next round makes up for it
				cancel()
			}
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(flushGossip):
		}
	}
}

func (n *Node) purgeFlushed(ctx context.Context) error { return n.replica.PurgeFlushed(ctx, n.logger) }
