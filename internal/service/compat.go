package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/redis/command"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file has the fallbacks for clusters below feature level 1, which have members of release 5c5d0bd,
// and for implementations of Node that lack optional methods.

// optional has the methods of a *node.Node that the exported interfaces of the front ends cannot require.
// Each but features is nil if the node lacks it.
type optional struct {
	features  FeatureChecker
	publisher Publisher
	databases databases
	pinner    pinner
	isolator  isolator
}

type (
	// FeatureChecker is a Node that knows the cluster's feature level.
	FeatureChecker interface {
		CheckFeature(level feature.Level, what string) error
	}
	// Publisher is a Node that delivers Pub/Sub messages to all nodes.
	Publisher interface {
		Publish(ctx context.Context, messages []kv.Op) []int
	}
	databases interface {
		Count(ctx context.Context) ([]node.KeyCount, error)
		Flush(ctx context.Context, db int) error
	}
	pinner interface {
		PinTombstones() (since int64, release func())
	}
	isolator interface{ Isolated() bool }
)

var _ = optional{(*node.Node)(nil), (*node.Node)(nil), (*node.Node)(nil), (*node.Node)(nil), (*node.Node)(nil)}

func optionalOf(n Node) (o optional) {
	o.features, _ = n.(FeatureChecker)
	if o.features == nil {
		o.features = &levelProbe{node: n}
	}
	o.publisher, _ = n.(Publisher)
	o.databases, _ = n.(databases)
	o.pinner, _ = n.(pinner)
	o.isolator, _ = n.(isolator)
	return o
}

// levelProbe finds the feature level behind a Node without CheckFeature, such as a wrapper that hides the
// method. It sends a read that a cluster below level 1 refuses. It cannot confirm a higher level.
type levelProbe struct {
	node    Node
	enabled atomic.Bool // levels never fall
}

func (p *levelProbe) CheckFeature(level feature.Level, what string) error {
	if level > feature.TombstoneConditions {
		return fmt.Errorf("%w: %s needs feature level %d, and this node does not report its level", feature.ErrDisabled, what, level)
	}
	if p.enabled.Load() {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	read := kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("feature-level")}, If: &kv.Condition{Tombstones: true}, Need: 1}
	if err := p.node.Do(ctx, &read, nil).Err; err != nil && !errors.Is(err, kv.ErrNotFound) {
		return fmt.Errorf("%s: %w", what, err)
	}
	p.enabled.Store(true)
	return nil
}

// withoutExecutor reports whether the cluster is known to run no transactions.
func (s *Service) withoutExecutor() bool {
	return errors.Is(s.Transactions.Enabled(), feature.ErrDisabled)
}

// runStepwise runs a command on the route Stepwise.
func (s *Session) runStepwise(j *Job) (resp.Value, error) {
	s.planner.DB = s.DB
	reply := s.planner.RunMultiKey(s.Grant, j.Data, j.Args, s.performAll)
	return reply, reply.Err()
}

const errCrossSlot = resp.Error("CROSSSLOT Keys in request don't hash to the same slot: " +
	"until all nodes are upgraded, a transaction with WATCH can use only one key")

// Unbundle returns nil if the front end may run the calls of a MULTI on the route Unbundled. usesKeys says
// that any of them reads or writes keys. The errors are those of Exec.
func (s *Session) Unbundle(calls []Call, usesKeys bool) error {
	switch {
	case slices.ContainsFunc(calls, func(c Call) bool { return c.Script != nil }):
		return command.Rejection(s.Transactions.Enabled())
	case s.Watched.Any() && usesKeys:
		return errCrossSlot
	}
	return s.Watched.check()
}

// check reads the keys again, and returns kv.ErrPrecondition if one has changed.
func (w *WatchSet) check() error {
	var keys [][]byte
	for key := range w.keys {
		keys = append(keys, []byte(key))
	}
	states, err := w.observe(keys, &kv.Condition{Tombstones: true, Since: w.since})
	for i, now := range states {
		was := w.keys[string(keys[i])]
		purged := was.tombstone && now.tombstone && !now.version.Written() && now.version.Time < kv.Reading(w.since)
		if now != was && !purged {
			return kv.ErrPrecondition
		}
	}
	return err
}

// lacksTombstones reports whether the cluster has refused a condition on a deleted key. WATCH then only
// checks that a missing key is still missing.
func lacksTombstones(r *node.Reply) bool { return errors.Is(r.Err, feature.ErrDisabled) }

// nodeFlushes reports whether the node can flush a database. It fails while the cluster's feature level is unknown.
func (s *Service) nodeFlushes() (bool, error) {
	if s.optional.databases == nil {
		return false, nil
	}
	err := s.CheckFeature(feature.Flush, "a flush")
	if errors.Is(err, feature.ErrDisabled) {
		return false, nil
	}
	return err == nil, err
}

// flushByPages is Flush without transactions.
func (s *Session) flushByPages(req node.ListRequest, nodeFlushes bool) error {
	for {
		page, err := s.List(req)
		switch {
		case err != nil:
			err = command.Rejection(err)
		case nodeFlushes && !page.Complete:
			return s.flushNode(req.DB)
		default:
			ops := deletesOf(&page)
			err = command.Failure(ops, s.performAll(ops))
		}
		if err != nil && req.Cursor != "" {
			return command.Partial(err)
		}
		req.Cursor = page.Cursor
		if err != nil || page.Complete {
			return err
		}
	}
}
