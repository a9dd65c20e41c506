package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/feature"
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
	req := replica.FlushRequest{ID: rand.Uint64() | 1}
	var at uint64
	err = n.retry(ctx, nil, func() (err error) {
		at, err = n.prepareFlush(ctx, req)
		return err
	})
	if err != nil {
		_, _ = n.flushStep(ctx, n.commitFlushCall(), req) // only ends the pause, which also expires
		if errors.Is(err, kv.ErrNoScan) {
			return err
		}
		return peer.NotSent(fmt.Errorf("flush: %w", err))
	}
	for db := first; db < end; db++ {
		req.Times[db] = at
	}
	err = n.retry(ctx, nil, func() error {
		_, err := n.flushStep(ctx, n.commitFlushCall(), req)
		return err
	})
	if err != nil {
		return fmt.Errorf("flush: %w", unclear(err))
	}
	return nil
}

// prepareFlush returns a time above every version that a quorum has stored or promised.
func (n *Node) prepareFlush(ctx context.Context, req replica.FlushRequest) (uint64, error) {
	answers, err := n.flushStep(ctx, n.prepareFlushCall(), req)
	if err != nil {
		return 0, err
	}
	latest := kv.Reading(n.clock.Now())
	for _, a := range answers {
		latest = max(latest, a.Clock)
	}
	if kv.Late(ctx) {
		return 0, peer.Late(n.cfg.Name)
	}
	return latest + 1, n.replica.CheckFlushTime(latest)
}

func (n *Node) flushStep(ctx context.Context, call flushCall, req replica.FlushRequest) (map[uint64]replica.FlushAnswer, error) {
	if _, err := n.state(); err != nil {
		return nil, err
	}
	s := n.keeper.Acquire()
	defer s.Release()
	req.Ring = s.Version()
	return call.broadcast(ctx, n, s, req, func(answers map[uint64]replica.FlushAnswer) bool { return everyQuorum(s, answers, true) })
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
