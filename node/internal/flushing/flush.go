// Package flushing deletes whole databases in two phases. The replicas pause and report their clocks, and
// then record a time above all of them, below which the database's entries no longer count.
package flushing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Flusher coordinates flushes. It is safe for concurrent use.
type Flusher struct {
	Self    *member.Self
	Replica *replica.Replica
	Now     func() int64 // in Unix milliseconds
}

type flushCall = member.Broadcaster[replica.FlushRequest, replica.FlushAnswer]

func (f *Flusher) prepare() flushCall {
	return flushCall{Question: replica.PrepareFlushQuestion, Serve: f.Replica.PrepareFlush}
}

func (f *Flusher) commit() flushCall {
	return flushCall{Question: replica.FlushQuestion, Serve: f.Replica.Flush, NeedsStragglers: true}
}

// Register makes a server answer both phases.
func (f *Flusher) Register(answers peer.Answers) {
	replica.PrepareFlushQuestion.Register(answers, f.Replica.PrepareFlush)
	replica.FlushQuestion.Register(answers, f.Replica.Flush)
}

// Flush deletes all keys of a database, or of namespace.All.
func (f *Flusher) Flush(ctx context.Context, db int) error {
	first, end, err := namespace.Select(db)
	if err = cmp.Or(err, f.Self.Levels.Migrating()); err != nil {
		return err
	}
	err = f.flushOnce(ctx, first, end)
	for tries := 1; errors.Is(err, errSlowFlush) && tries < maxFlushTries; tries++ {
		if err = f.flushOnce(ctx, first, end); errors.Is(err, peer.ErrNotSent) {
			return member.Unclear(err) // the first try has deleted keys
		}
	}
	return err
}

const maxFlushTries = 4

// errSlowFlush means that a write may have carried an old value above the flush time.
var errSlowFlush = fmt.Errorf("flush: %w: replicas responded too slowly, so keys updated meanwhile may remain; flush again", peer.ErrUnavailable)

// flushOnce flushes the databases from first up to, but excluding, end.
func (f *Flusher) flushOnce(ctx context.Context, first, end namespace.ID) error {
	req := replica.FlushRequest{ID: rand.Uint64() | 1}
	if end == first+1 {
		req.Database = new(uint8(first))
	}
	var at uint64
	prepared, _, err := f.flushStep(ctx, f.prepare(), req)
	if err == nil {
		at, err = f.flushTime(ctx, prepared)
	}
	if err != nil {
		_, _, _ = f.flushStep(ctx, f.commit(), req) // only ends the pause, which also expires
		if errors.Is(err, kv.ErrNoScan) {
			return err
		}
		return peer.NotSent(fmt.Errorf("flush: %w", err))
	}
	for db := first; db < end; db++ {
		req.Times[db] = at
	}
	committed, s, err := f.flushStep(ctx, f.commit(), req)
	if err != nil {
		return fmt.Errorf("flush: %w", member.Unclear(err))
	}
	// A replica counts if its clock went into the flush time and it stayed paused from then on.
	maps.DeleteFunc(prepared, func(id uint64, _ replica.FlushAnswer) bool { return !committed[id].Paused })
	if !member.EveryQuorum(s, prepared, true) {
		return errSlowFlush
	}
	return nil
}

// flushAnswers holds the members' answers by storage ID.
type flushAnswers = map[uint64]replica.FlushAnswer

// flushTime returns a time above every version that the members have stored or promised.
func (f *Flusher) flushTime(ctx context.Context, prepared flushAnswers) (uint64, error) {
	latest := kv.Reading(f.Now())
	for _, a := range prepared {
		latest = max(latest, a.Clock)
	}
	if kv.Late(ctx) {
		return 0, peer.Late(f.Self.Name)
	}
	return latest + 1, f.Replica.CheckFlushTime(latest)
}

// flushStep returns the answers of a quorum of every partition, and the ring state that it used.
func (f *Flusher) flushStep(ctx context.Context, call flushCall, req replica.FlushRequest) (answers flushAnswers, s *topology.State, err error) {
	err = f.Self.Retry(ctx, nil, func() (err error) {
		if _, err = f.Self.State(); err != nil {
			return err
		}
		s = f.Self.Keeper.Acquire()
		defer s.Release()
		req.Ring = s.Version()
		answers, err = call.Broadcast(ctx, f.Self, s, req, func(got flushAnswers) bool { return member.EveryQuorum(s, got, true) })
		return err
	})
	return answers, s, err
}

// flushGossip is how often a node asks another member for flushes that it has missed.
const flushGossip = 2 * time.Second

// Run fetches missed flushes until ctx is cancelled. Quorum operations do not depend on it.
func (f *Flusher) Run(ctx context.Context) error {
	task.New(ctx, nil, task.Spec{Name: "fetching missed flushes"}).Run(task.Schedule{Pause: flushGossip, NoBackoff: true}, f.fetchMissed)
	return nil
}

// fetchMissed asks a random member for its flushes.
func (f *Flusher) fetchMissed(ctx context.Context) error {
	s, err := f.Self.Keeper.Wait(ctx, func(s *topology.State) bool { return s.Confirmed })
	if err != nil {
		return err
	}
	others := slices.DeleteFunc(member.Active(s), func(m ring.Member) bool { return m.Storage == f.Self.ID || !f.Self.Up(&m) })
	if len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, flushGossip)
	defer cancel()
	return f.Replica.FetchFlushes(ctx, f.Self.Peers, &others[rand.N(len(others))])
}
