package node

import (
	"cmp"
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// TransactionLayer completes the operations on keys that transactions have claimed. Package server
// provides it; other programs do not implement it.
type TransactionLayer interface {
	// Expects reports whether an operation should go to Complete without trying its key's replicas.
	Expects(op *kv.Op) bool
	// Complete replaces the results, among those at the given indexes, that need the executor.
	// The indexes ascend for each key.
	Complete(ctx context.Context, ops []kv.Op, results []kv.Result, which []int)
	// CorrectCounts returns the result of count, corrected for claims.
	CorrectCounts(ctx context.Context, count func() ([]KeyCount, error)) ([]KeyCount, error)
	// Receive answers a message of [Substrate.Send].
	Receive(ctx context.Context, message []byte) ([]byte, error)
}

// Substrate is the node as its transaction layer uses it.
type Substrate struct{ n *Node }

// Attach adds the transaction layer. It must be called before Run and before any operation.
func (n *Node) Attach(layer TransactionLayer) Substrate {
	n.layer = layer
	return Substrate{n}
}

// DoAll is [Node.DoAll] on entries as they are stored. It may modify ops.
func (s Substrate) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	if _, err := s.n.doAll(ctx, ops, results, tickets{}, nil); err != nil {
		kv.FailAll(results, err)
	}
	return results
}

// List is [Node.List] that leaves claims in place. It also lists internal keys, as database 16.
func (s Substrate) List(ctx context.Context, req ListRequest) (page Page, err error) {
	req.internal = req.DB == int(namespace.Internal)
	err = s.n.retry(ctx, nil, func() error {
		page, err = s.n.page(ctx, req)
		return err
	})
	return page, err
}

// Peek returns what this node's own store holds for a key. It does not count as an access for eviction.
func (s Substrate) Peek(ctx context.Context, key []byte) (kv.Entry, error) {
	return s.n.replica.Get(ctx, &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}, nil)
}

// Now returns the time for expiry, in Unix milliseconds.
func (s Substrate) Now() int64 { return s.n.clock.Now() }

// Name returns the node's name.
func (s Substrate) Name() string { return s.n.cfg.Name }

// Room is [Node.Room].
func (s Substrate) Room() (free, total int64) { return s.n.Room() }

// Enabled returns nil if all members support transactions, and otherwise feature.ErrDisabled or
// ErrNotReady. Unless it is asked to wait, it does not allow for a negotiation in progress.
func (s Substrate) Enabled(wait bool) error {
	switch _, err := s.n.state(); {
	case err != nil || s.n.levels.Enabled(feature.Transactions):
		return err
	case wait:
		return s.n.CheckFeature(feature.Transactions, "a transaction")
	}
	return feature.ErrDisabled
}

// Members returns the names of the members that are up.
func (s Substrate) Members() (names []string) {
	if state, err := s.n.state(); err == nil {
		for _, m := range state.Read.Members() {
			if m.Storage == s.n.id || !s.n.peers.Away(m.Name) {
				names = append(names, m.Name)
			}
		}
	}
	return names
}

// Replicas returns the names of a key's replicas, in the order in which they would coordinate it.
func (s Substrate) Replicas(key []byte) []string {
	state, err := s.n.state()
	if err != nil {
		return nil
	}
	var ranked [tried][]string
	for _, at := range state.Read.Replicas(state.Ring.Partition(key)) {
		m := &state.Read.Members()[at]
		rank := s.n.rankOf(m)
		ranked[rank] = append(ranked[rank], m.Name)
	}
	return slices.Concat(ranked[:]...)
}

// Send returns another node's answer to a message. An urgent message overtakes others, and must be
// answered without waiting. The errors are those of [peer.Client.DoWhileResponsive].
func (s Substrate) Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error) {
	client, err := s.n.peers.Client(name)
	if err != nil {
		return nil, peer.NotSent(err)
	}
	call := peer.Call{Lane: peer.Transactions, Ops: []kv.Op{{Verb: kv.Message, Entry: kv.Entry{Value: message}}}, Results: make([]kv.Result, 1)}
	if urgent {
		call.Lane = peer.Messages
	}
	err = client.DoWhileResponsive(ctx, &call)
	return call.Results[0].Entry.Value, cmp.Or(err, call.Results[0].Err)
}

// receive passes a peer's message to the transaction layer.
func (n *Node) receive(ctx context.Context, op *kv.Op) kv.Result {
	if n.layer == nil {
		return n.unknown("transactions")
	}
	answer, err := n.layer.Receive(ctx, op.Value)
	return kv.Result{Entry: kv.Entry{Value: answer}, Err: err}
}

// runWave dispatches operations, and lets the layer, if any, complete them before the next wave.
func (d *dispatch) runWave(ctx context.Context, wave []int, layer TransactionLayer) {
	if layer == nil {
		d.run(ctx, wave)
		return
	}
	plain := wave
	if slices.ContainsFunc(wave, func(i int) bool { return layer.Expects(&d.ops[i]) }) {
		diverted := map[string]bool{} // all that follow on a key go the same way
		plain = slices.DeleteFunc(slices.Clone(wave), func(i int) bool {
			if op := &d.ops[i]; !diverted[string(op.Key)] && !layer.Expects(op) {
				return false
			}
			diverted[string(d.ops[i].Key)], d.results[i].Err = true, claim.ErrClaimed
			return true
		})
	}
	d.run(ctx, plain)
	layer.Complete(ctx, d.ops, d.results, wave)
}

// resolveClaims replaces the claims in a page with what their keys hold.
func (n *Node) resolveClaims(ctx context.Context, req *ListRequest, page *Page) error {
	const atOnce = 32 // bounds the memory of their values
	var claimed []int
	for i := range page.Entries {
		if n.layer != nil && claim.Is(&page.Entries[i].Entry) {
			claimed = append(claimed, i)
		}
	}
	for part := range slices.Chunk(claimed, atOnce) {
		keys := make([][]byte, len(part))
		for i, at := range part {
			keys[i] = namespace.ID(page.Entries[at].DB).Key(page.Entries[at].Key)
		}
		for i, found := range n.readClaimed(ctx, keys...) {
			e := &page.Entries[part[i]]
			if !final(found.Err) {
				return found.Err
			}
			if found.Entry.Key, e.Size = e.Key, len(found.Entry.Value); found.Err != nil {
				found.Entry = kv.Entry{Key: e.Key, Version: e.Version, Deleted: true}
			}
			if e.Entry = found.Entry; !req.Values {
				e.Value = nil
			}
		}
	}
	if len(claimed) > 0 && req.Since == 0 {
		page.Entries = slices.DeleteFunc(page.Entries, func(e Listed) bool { return e.Deleted })
	}
	return nil
}

// readClaimed asks the executor for stored keys.
func (n *Node) readClaimed(ctx context.Context, keys ...[]byte) []kv.Result {
	ops, results, all := make([]kv.Op, len(keys)), make([]kv.Result, len(keys)), make([]int, len(keys))
	for i, key := range keys {
		ops[i], results[i].Err, all[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}, claim.ErrClaimed, i
	}
	n.layer.Complete(ctx, ops, results, all)
	return results
}
