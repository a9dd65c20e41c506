package node

import (
	"context"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/ring"
)

// requests adapts the node's request path to the interfaces of the packages under internal.
type requests struct{ n *Node }

// DoAll runs operations through [Node.DoAll], and returns only their results.
func (r requests) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i, reply := range r.n.DoAll(ctx, ops) {
		results[i] = reply.Result
	}
	return results
}

// HasExecutor implements [listing.Reader].
func (r requests) HasExecutor() bool { return r.n.layer != nil }

// ReadClaimed implements [listing.Reader].
func (r requests) ReadClaimed(ctx context.Context, keys ...[]byte) []kv.Result {
	ops := make([]kv.Op, len(keys))
	results := make([]kv.Result, len(keys))
	all := make([]int, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}
		results[i].Err = claim.ErrClaimed
		all[i] = i
	}
	r.n.layer.Complete(ctx, ops, results, all)
	return results
}

// WriteBatch implements [bulk.Writer].
func (r requests) WriteBatch(ctx context.Context, ops []kv.Op, results []kv.Result) error {
	if r.n.notifier != nil {
		r.n.notifier.Prepare(ops)
	}
	_, err := r.n.doAll(ctx, ops, results, tickets{off: true}, r.n.layer)
	if r.n.notifier != nil && err == nil {
		r.n.notifier.Report(ops, func(i int) *kv.Result { return &results[i] })
	}
	return err
}

// Reading implements [bulk.Writer]. Every call and reply between nodes carries its sender's clock.
func (r requests) Reading() uint64 {
	return max(r.n.hlc.Last(), kv.Reading(r.n.clock.Now()-kv.MaxAhead.Milliseconds()))
}

// NotifyStored implements [bulk.Writer].
func (r requests) NotifyStored(op *kv.Op) {
	if r.n.notifier != nil {
		mayHaveExisted := op.If == nil
		r.n.notifier.Report([]kv.Op{*op}, func(int) *kv.Result { return &kv.Result{Existed: mayHaveExisted} })
	}
}

// MajorityUp implements [bulk.Writer].
func (r requests) MajorityUp(key []byte) bool { return r.n.router.majorityUp(key) }

// PromiseFloor implements [bulk.Writer].
func (r requests) PromiseFloor(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, firstQueryTimeout)
	defer cancel()
	floors, _, _ := member.AskAll(ctx, &r.n.self, replica.FloorQuestion, nil) // a silent replica is repaired later
	return slices.Max(append(slices.Collect(maps.Values(floors)), r.n.replica.PromiseFloor()))
}

// Ring implements [bulk.Writer].
func (r requests) Ring() (*ring.Ring, error) {
	s, err := r.n.self.ClientState()
	if err != nil {
		return nil, err
	}
	return s.Read, nil
}
