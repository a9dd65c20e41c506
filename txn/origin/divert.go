package origin

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// The code in divert*.go turns plain operations into small transactions if they meet a claim or a large collection. Only a
// blind write stays plain: it replaces the claim.

// hintMillis is how long a key's operations skip its replicas after they have needed the executor.
const hintMillis = 500

var errOvertaken = format.NotApplied(errors.New("a transaction was using the key, and a later write has overtaken this one"))

// DiverterNode is the node whose operations are diverted.
type DiverterNode interface {
	Now() int64
	// Enabled returns nil if the node runs transactions.
	Enabled() error
	// Evicting returns the store, or nil unless that may evict at the moment.
	Evicting() evict.Cache
	// Ring returns nil if the node has none.
	Ring() *ring.Ring
}

// DiverterConfig describes a Diverter. txn.Config explains the last four fields.
type DiverterConfig struct {
	Node   DiverterNode
	Store  *storage.Store
	Client *Client

	Shrinks, Adds map[string]bool
	Inline        collection.Limits
	Lossy         bool
}

// Diverter decides which of a node's operations need an executor, and sends them there. It is safe for concurrent use.
type Diverter struct {
	cfg DiverterConfig
	// hints has the keys whose operations go straight to the executor.
	hints claim.Recent
	// made limits the bytes that functions make at this coordinator; see mayMake.
	made *rate.Limiter
}

// NewDiverter returns a diverter.
func NewDiverter(cfg DiverterConfig) *Diverter {
	burst := cfg.Store.Memory.Capacity() / 8
	return &Diverter{cfg: cfg, made: rate.NewLimiter(rate.Limit(2*burst), burst)}
}

func (d *Diverter) enabled() bool { return d.cfg.Node.Enabled() == nil }

// Expects reports whether an operation should go to the executor without trying its replicas first.
func (d *Diverter) Expects(op *kv.Op) bool {
	if d.outgrowsEntry(op) {
		return true
	}
	if d.hints.Empty(d.cfg.Node.Now) || d.mayBeStale(op) {
		return false
	}
	if op.Verb == kv.Put {
		if kind := opkind.Of(op); kind == opkind.Blind || kind == opkind.Create {
			return false
		}
	}
	return d.hints.Has(op.Key, d.cfg.Node.Now())
}

// outgrowsEntry reports whether an operation adds so much to a collection that it will need pages. The
// key's coordinator would then receive the elements only to refuse them.
func (d *Diverter) outgrowsEntry(op *kv.Op) bool {
	if op.Verb != kv.Update || storage.ChangeBytes(op.Change) <= timelimit.VeryLargeTransfer {
		return false
	}
	return d.cfg.Adds[op.Change.Func] && !d.cfg.Lossy && d.enabled()
}

// needsExecutor reports whether a result is not the operation's real one.
func (d *Diverter) needsExecutor(op *kv.Op, r *kv.Result) bool {
	switch {
	case r.Err == nil && op.Verb == kv.Get:
		return ReadNeedsExecutor(op, &r.Entry)
	case r.Err == nil:
		return op.Verb == kv.Update && string(r.Entry.Value) == outgrown
	case r.Err == kv.ErrNotFound: //nolint:errorlint // fast path
		return false
	}
	return errors.Is(r.Err, claim.ErrClaimed) || d.mayShrink(op, r)
}

// ReadNeedsExecutor reports whether a Get has found a claim, or a large collection whose elements it wants.
func ReadNeedsExecutor(op *kv.Op, found *kv.Entry) bool {
	return claim.Is(found) || (op.Change != nil && collection.TreeOf(found) != 0)
}

// mayShrink reports whether a full store has refused a command that the executor may accept.
func (d *Diverter) mayShrink(op *kv.Op, r *kv.Result) bool {
	refused := r.Receipt.Answered == 0 && errors.Is(r.Err, kv.ErrFull) && !errors.Is(r.Err, peer.ErrUnavailable)
	if !refused {
		return false
	}
	shrinks := op.Verb == kv.Update && d.cfg.Shrinks[op.Change.Func]
	evicts := op.Verb.IsWrite() && d.cfg.Node.Evicting() != nil
	return (shrinks || evicts) && d.enabled()
}

// keyOps is the operations on one key that go to the executor as one request.
type keyOps struct {
	// indexes are in order.
	indexes []int
	request Request
	call    *Call
	err     error
	// staleAt, unless it is zero, is when the operations stop waiting; see divert_stale.go.
	staleAt time.Time
}

// Complete replaces those results, among the ones with the given indexes, that need the executor.
func (d *Diverter) Complete(ctx context.Context, ops []kv.Op, results []kv.Result, which []int) {
	diverted := d.choose(ops, results, which)
	if diverted == nil {
		return
	}
	ctx, cancel := withDeadline(ctx, timelimit.Of(format.RequestTimeout))
	defer cancel()
	backoff := sleep.Backoff{First: 10 * time.Millisecond, Max: format.Period}
	for try := 0; diverted != nil; try++ {
		d.send(ctx, ops, results, diverted)
		stranded := withJournalDown(diverted)
		if stranded == nil || !sleep.For(ctx, backoff.Delay(try)) {
			return
		}
		d.repeatAtReplicas(ctx, ops, results, stranded)
		diverted = d.choose(ops, results, stranded)
	}
}

// withJournalDown returns the indexes of the operations that have not run because their journal is down.
func withJournalDown(diverted []*keyOps) (indexes []int) {
	for _, k := range diverted {
		if errors.Is(k.err, format.ErrJournalDown) {
			indexes = append(indexes, k.indexes...)
		}
	}
	return indexes
}

// repeatAtReplicas performs operations without an executor. Their keys may have been released meanwhile.
func (d *Diverter) repeatAtReplicas(ctx context.Context, ops []kv.Op, results []kv.Result, which []int) {
	again := make([]kv.Op, len(which))
	for n, i := range which {
		again[n] = ops[i]
	}
	for n, r := range d.cfg.Store.Node.DoAll(ctx, again) { // The Store would repeat writes whose outcome is unknown.
		results[which[n]] = r
	}
}

// choose returns the operations, among the ones with the given indexes, whose results need the executor, and the
// later reads of their keys.
func (d *Diverter) choose(ops []kv.Op, results []kv.Result, which []int) []*keyOps {
	var diverted []*keyOps
	var byKey map[string]*keyOps
	for _, i := range which {
		op := &ops[i]
		r := &results[i]
		if op.Verb == kv.Get {
			claim.Unwrap(&r.Entry)
		}
		needed := d.needsExecutor(op, r)
		if !needed && diverted == nil {
			continue
		}
		k := byKey[string(op.Key)]
		if needed && k == nil {
			if byKey == nil {
				byKey = map[string]*keyOps{}
			}
			k = new(keyOps)
			byKey[string(op.Key)] = k
			diverted = append(diverted, k)
		}
		switch {
		case needed, k != nil && isAnsweredRead(op, r): // The executor may give an earlier read a newer value.
			k.indexes = append(k.indexes, i)
		case k != nil && op.Verb.IsWrite() && !errors.Is(r.Err, peer.ErrNotSent):
			for _, earlier := range k.indexes {
				results[earlier] = kv.Result{Err: errOvertaken}
			}
			k.indexes = nil
		}
	}
	return diverted
}

// isAnsweredRead reports whether an operation is a Get that the key's replicas have answered.
func isAnsweredRead(op *kv.Op, r *kv.Result) bool {
	return op.Verb == kv.Get && storage.ReadError(r) == nil
}

// send starts all requests, and then collects their results.
func (d *Diverter) send(ctx context.Context, ops []kv.Op, results []kv.Result, diverted []*keyOps) {
	disabled := d.cfg.Node.Enabled()
	for _, k := range diverted {
		k.err = disabled
		if disabled == nil && len(k.indexes) > 0 {
			if d.claimsSuffice(ops, results, k) {
				k.staleAt = time.Now().Add(timelimit.Of(staleAfter))
			}
			k.request = newRequest(ops, k.indexes)
			k.call, k.err = d.cfg.Client.For(k.request.Group).Start(ctx, &k.request)
		}
	}
	for _, k := range diverted {
		if len(k.indexes) > 0 {
			d.collect(ctx, ops, results, k)
		}
	}
}

func newRequest(ops []kv.Op, indexes []int) Request {
	var encoded format.Encoder
	readOnly := true
	for _, i := range indexes {
		encoded.Op(&ops[i])
		readOnly = readOnly && !ops[i].Verb.IsWrite()
	}
	key := ops[indexes[0]].Key
	return Request{
		Program:  format.OperationsProgram,
		Args:     [][]byte{key, encoded},
		Group:    format.GroupOfStored(key),
		Detour:   Substitute, // The key's claim may belong to the substitute.
		ReadOnly: readOnly,
	}
}

// collect waits for a request, and replaces the results of its operations.
func (d *Diverter) collect(ctx context.Context, ops []kv.Op, results []kv.Result, k *keyOps) {
	mayBeStale := !k.staleAt.IsZero()
	if mayBeStale {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, k.staleAt)
		defer cancel()
	}
	var answer format.Answer
	if k.call != nil {
		answer, k.err = k.call.Wait(ctx, nil)
		if awaitEviction(ctx, k.err, 0) {
			answer, k.err = d.cfg.Client.DoInParts(ctx, k.request)
		}
	}
	if mayBeStale && k.err != nil {
		d.answerFromClaims(results, k)
		return
	}
	decoder := answer.Decode()
	stays := decoder.Bool()
	receipt := decoder.Receipt()
	for _, i := range k.indexes {
		if k.err != nil && isAnsweredRead(&ops[i], &results[i]) && !d.needsExecutor(&ops[i], &results[i]) {
			continue // It was sent only to keep its order, so the replicas' answer stands.
		}
		r := kv.Result{Err: k.err}
		if k.err == nil {
			r = decoder.OpResult(&ops[i], receipt)
		}
		if plain := &results[i]; plain.Err == nil && plain.Expired != 0 { // the claim of an outgrown key has replaced it
			r.Expired = plain.Expired
		}
		results[i] = r
	}
	if k.err != nil {
		return
	}
	if first := &ops[k.indexes[0]]; stays || (first.Verb.IsWrite() && !d.Expects(first)) {
		d.hints.Add(first.Key, d.cfg.Node.Now(), hintMillis)
	}
}
