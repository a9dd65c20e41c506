package txn

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/transfer"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// A plain operation that meets a claim or a large collection becomes a small transaction. Only a
// blind write does not: it replaces the claim.

// hintMillis is how long a key's operations skip its replicas after they have needed the executor.
const hintMillis = 500

var errOvertaken = notApplied(errors.New("a transaction was using the key, and a later write has overtaken this one"))

// Expects implements [node.TransactionLayer].
func (l *Layer) Expects(op *kv.Op) bool {
	if l.outgrowsEntry(op) {
		return true
	}
	return !l.hints.Empty(l.node.Now) && (op.Verb != kv.Put || opkind.Of(op) != opkind.Blind && opkind.Of(op) != opkind.Create) && l.hints.Has(op.Key, l.node.Now())
}

// outgrowsEntry reports whether an operation adds so much to a collection that it will need pages. The
// key's coordinator would then receive the elements only to refuse them.
func (l *Layer) outgrowsEntry(op *kv.Op) bool {
	if op.Verb != kv.Update || changeBytes(op.Change) <= transfer.VeryLarge {
		return false
	}
	return l.cfg.Adds[op.Change.Func] && !l.cfg.Lossy && l.node.Enabled(false) == nil
}

// needsExecutor reports whether a result is not the operation's real one.
func (l *Layer) needsExecutor(op *kv.Op, r *kv.Result) bool {
	switch {
	case r.Err == nil && op.Verb == kv.Get:
		return claim.Is(&r.Entry) || op.Change != nil && collection.TreeOf(&r.Entry) != 0
	case r.Err == nil:
		return op.Verb == kv.Update && verdictOf(r) == outgrown
	case r.Err == kv.ErrNotFound: //nolint:errorlint // fast path
		return false
	}
	return errors.Is(r.Err, claim.ErrClaimed) || l.mayShrink(op, r)
}

// mayShrink reports whether a full store has refused a command that the executor may accept.
func (l *Layer) mayShrink(op *kv.Op, r *kv.Result) bool {
	return r.Receipt.Answered == 0 && errors.Is(r.Err, kv.ErrFull) && !errors.Is(r.Err, peer.ErrUnavailable) &&
		(op.Verb == kv.Update && l.cfg.Shrinks[op.Change.Func] || op.Verb.IsWrite() && l.evicting() != nil) && l.node.Enabled(false) == nil
}

// Complete implements [node.TransactionLayer].
func (l *Layer) Complete(ctx context.Context, ops []kv.Op, results []kv.Result, which []int) {
	var groups [][]int // each of one key, in order
	var open map[string]int
	for _, i := range which {
		op, r := &ops[i], &results[i]
		if op.Verb == kv.Get {
			claim.Unwrap(&r.Entry)
		}
		needed := l.needsExecutor(op, r)
		if !needed && groups == nil {
			continue
		}
		at, grouped := open[string(op.Key)]
		switch {
		case needed && grouped:
			groups[at] = append(groups[at], i)
		case needed:
			if open == nil {
				open = map[string]int{}
			}
			open[string(op.Key)], groups = len(groups), append(groups, []int{i})
		case grouped && op.Verb.IsWrite() && !errors.Is(r.Err, peer.ErrNotSent):
			for _, earlier := range groups[at] {
				results[earlier] = kv.Result{Err: errOvertaken}
			}
			groups[at] = nil
		}
	}
	if groups != nil {
		l.divert(ctx, ops, results, groups)
	}
}

// divert sends each group to the executor as a request.
func (l *Layer) divert(ctx context.Context, ops []kv.Op, results []kv.Result, groups [][]int) {
	ctx, cancel := withDeadline(ctx, timelimit.Of(requestTimeout))
	defer cancel()
	enabled := l.Enabled()
	calls, requests, errs := make([]*call, len(groups)), make([]Request, len(groups)), make([]error, len(groups))
	for g, group := range groups {
		if errs[g] = enabled; enabled == nil && len(group) > 0 {
			var encoded Encoder
			for _, i := range group {
				encoded.op(&ops[i])
			}
			key := ops[group[0]].Key
			requests[g] = Request{Program: operationsProgram, Args: [][]byte{key, encoded}, Group: GroupOf(namespace.Split(key))}
			calls[g], errs[g] = l.home(requests[g].Group).origin.enqueue(ctx, &requests[g])
		}
	}
	for g, group := range groups {
		var answer Answer
		if calls[g] != nil {
			if answer, errs[g] = l.wait(ctx, calls[g], nil); awaitEviction(ctx, errs[g], 0) {
				answer, errs[g] = l.DoInParts(ctx, requests[g])
			}
		}
		d := answer.Decode()
		stays, receipt := d.Bool(), d.receipt()
		for _, i := range group {
			first := results[i]
			if results[i] = (kv.Result{Err: errs[g]}); errs[g] == nil {
				results[i] = d.opResult(&ops[i], receipt)
			}
			if first.Err == nil && first.Expired != 0 { // the claim of an outgrown key has replaced it
				results[i].Expired = first.Expired
			}
		}
		if len(group) > 0 && errs[g] == nil && (stays || ops[group[0]].Verb.IsWrite() && !l.Expects(&ops[group[0]])) {
			l.hints.Add(ops[group[0]].Key, l.node.Now(), hintMillis)
		}
	}
}

func (e *Encoder) op(op *kv.Op) {
	e.Uint(uint64(op.Verb))
	e.Entry(&op.Entry)
	e.Condition(op.If)
	if e.Bool(op.Change != nil); op.Change != nil {
		e.Text(op.Change.Func)
		e.List(op.Change.Args)
	}
}

func (d *Decoder) op() kv.Op {
	op := kv.Op{Verb: kv.Verb(d.Uint()), Entry: d.Entry(), If: d.Condition()}
	if d.Bool() {
		op.Change = &kv.Change{Func: d.Text(), Args: d.List()}
	}
	return op
}

func (e *Encoder) receipt(r *kv.Receipt) {
	for _, n := range [...]int{r.N, r.Need, r.Answered, r.Durable} {
		e.Int(n)
	}
	e.Uint(r.Ring)
}

func (d *Decoder) receipt() kv.Receipt {
	return kv.Receipt{N: d.Int(), Need: d.Int(), Answered: d.Int(), Durable: d.Int(), Ring: d.Uint()}
}

// computedType stands for kv.Result.Computed between nodes.
const computedType = "\x00a"

func (e *Encoder) opResult(r *kv.Result) {
	e.opResultHeader(r)
	e.Bytes(r.Entry.Value)
}

// opResultHeader appends what precedes a result's value.
func (e *Encoder) opResultHeader(r *kv.Result) {
	if r.Computed {
		r.Entry.ContentType = computedType
	}
	status, text := failure(r.Err)
	e.Uint(uint64(status))
	e.Bytes(text)
	e.Replaced(r)
	e.entryHeader(&r.Entry)
}

func (d *Decoder) opResult(op *kv.Op, receipt kv.Receipt) kv.Result {
	r := kv.Result{Err: errorOf(status(d.Uint()), d.Bytes()), Receipt: receipt}
	d.Replaced(&r)
	r.Entry = d.Entry()
	if r.Computed = r.Entry.ContentType == computedType; r.Computed {
		r.Entry.ContentType = ""
	}
	if !r.Entry.Version.IsZero() {
		r.Entry.Key = op.Key
	}
	if !op.Verb.IsWrite() {
		r.Receipt.Durable = 0
	} else if r.Err != nil {
		r.Receipt.Answered, r.Receipt.Durable = 0, 0
	}
	if err := d.Err(); err != nil {
		return kv.Result{Err: uncertain(err)}
	}
	return r
}

// runOperations takes a key and its encoded operations.
func runOperations(tx *Tx, args [][]byte) ([]byte, error) {
	if len(args) != 2 {
		return nil, errMalformed
	}
	key, d := args[0], Decode(args[1])
	answer := rope{Encoder: make(Encoder, 1, 64)}
	answer.receipt(tx.receipt())
	tx.Prefetch(key)
	for tx.Get(key); d.More() && tx.err == nil; {
		op := d.op()
		if op.Key = key; d.Err() != nil || op.Verb == kv.Update && op.Change == nil {
			return nil, errMalformed
		}
		tx.reply.earlier = answer.len()
		r := tx.Perform(&op)
		if tx.Use(work.Reply, len(r.Entry.Value)) == nil {
			answer.opResultHeader(&r)
			answer.value(r.Entry.Value)
		}
	}
	tx.reply.earlier = 0
	whole := answer.answer()
	if collection.TreeOf(tx.Entry(key)) != 0 || tx.b != nil && tx.b.e.clients.waiters.any(string(key)) {
		whole.Head[0] = 1 // the key stays with the executor
	}
	return tx.Return(whole), nil
}

// withReceipt returns an answer of runOperations with the receipt of its commit. The answer in the
// journal keeps the receipt of the commit before.
func withReceipt(answer []byte, r *kv.Receipt) []byte {
	var old Encoder
	old.receipt(new(Decode(answer[1:]).receipt()))
	next := Encoder{answer[0]}
	next.receipt(r)
	return slices.Replace(answer, 0, 1+len(old), next...)
}

func (tx *Tx) receipt() *kv.Receipt {
	if tx.b == nil {
		return &tx.background.receipt
	}
	return &tx.b.e.journal.receipt
}

// Perform runs a Get, Put, Delete or Update, with the results that a node gives.
func (tx *Tx) Perform(op *kv.Op) kv.Result {
	old := tx.Entry(op.Key)
	r, expired := kv.Result{Existed: !old.Deleted}, opkind.Unreported(old, tx.Now())
	var answer []byte
	switch {
	case op.Verb == kv.Get:
		return tx.read(op, old)
	case op.If != nil && !op.If.Holds(old, tx.Now()):
		return kv.Result{Entry: described(old), Err: kv.ErrPrecondition}
	case op.Verb == kv.Put:
		tx.Set(op.Key, op.Entry)
	case opkind.IsReap(op):
		tx.reap(op.Key)
	case op.Verb == kv.Delete:
		tx.Delete(op.Key)
	case op.Verb == kv.Update:
		var err error
		if answer, err = tx.change(op); err != nil {
			return kv.Result{Err: err}
		}
	default:
		return kv.Result{Err: errMalformed}
	}
	r.Entry = described(tx.Entry(op.Key))
	r.Entry.Value = answer
	// A Change may write other keys too, so it reports expiries itself.
	if cfg := &tx.w.l.cfg; expired != 0 && tx.Expired(op.Key) == 0 && (op.Verb != kv.Update || cfg.Changes[op.Change.Func] == nil) && cfg.Upgraded() {
		r.Expired = expired
	}
	return r
}

// described returns an entry as results show it: without its value, and zero if it counts as absent.
func described(e *kv.Entry) kv.Entry {
	if e.Deleted && (e.Expires != 0 || !e.Version.Written()) {
		return kv.Entry{}
	}
	return kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, ContentType: e.ContentType, Deleted: e.Deleted}
}

func (tx *Tx) read(op *kv.Op, e *kv.Entry) kv.Result {
	switch {
	case op.Change != nil:
		answer, err := tx.change(op)
		return kv.Result{Entry: kv.Entry{Value: answer}, Computed: true, Existed: !e.Deleted, Err: err}
	case !e.Deleted:
		return kv.Result{Entry: *e}
	case op.If == nil || !op.If.Tombstones:
		return kv.Result{Entry: described(e), Err: kv.ErrNotFound}
	}
	if s := tx.key(op.Key); s != nil {
		s.pinned = true // a release would give the missing key a new version, and fail this WATCH
	}
	return kv.Result{Entry: kv.Entry{Version: e.Version, Expires: e.Expires, Deleted: true}, Err: kv.ErrNotFound}
}

// change runs an operation's function.
func (tx *Tx) change(op *kv.Op) (answer []byte, err error) {
	cfg, old := &tx.w.l.cfg, tx.Get(op.Key)
	if change := cfg.Changes[op.Change.Func]; change != nil {
		return change(tx, op.Key, op.Change.Args)
	}
	f := cfg.Functions[op.Change.Func]
	if f == nil || op.Verb != kv.Update {
		return nil, fmt.Errorf("ERR the transaction executor does not support %q; upgrade all nodes", op.Change.Func)
	}
	next, answer, err := f(old, op.Change.Args, tx.Now())
	switch {
	case err != nil, next == old:
	case next == nil:
		tx.Delete(op.Key)
	default:
		if err := cfg.checkValue(old, next); err != nil {
			return nil, err
		}
		e := *next
		if op.Expires != 0 {
			e.Expires = op.Expires
		}
		tx.Set(op.Key, e)
	}
	return answer, err
}
