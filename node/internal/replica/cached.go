package replica

import (
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// getCached returns the cached entry for op's key, with its value only if op needs that.
func (r *Replica) getCached(op *kv.Op, dst []byte) (kv.Entry, bool) {
	if opkind.WantsValue(op) {
		return r.cached.GetCached(op.Key, dst)
	}
	return r.cached.GetCachedVersion(op.Key)
}

// ServeCached serves a read call from the store's cache. It returns false if that is not possible without
// waiting.
func (r *Replica) ServeCached(call *peer.Call) bool {
	if r.cached == nil {
		return false
	}
	s := r.keeper.Acquire()
	defer s.Release()
	before := r.marks.changes.Load()
	if !knows(s, call.Ring, call.Read) || s.RefusesRead(call.Ring, call.Read) || !r.readCached(call.Ops, call.Results, call.Room) {
		return false
	}
	for i := range call.Ops {
		if !r.addMark(&call.Ops[i], &call.Results[i], before) {
			return false
		}
	}
	r.Served.Add(1)
	return true
}

// readCached reads entries from the store's cache. It returns false unless all keys are cached and their values
// fit.
func (r *Replica) readCached(ops []kv.Op, results []kv.Result, room int) bool {
	if r.cached == nil || r.pausesReads(ops...) {
		return false
	}
	left := newSpace(room)
	for i := range ops {
		e, found := r.getCached(&ops[i], results[i].Entry.Value)
		if !found || left.full() {
			return false
		}
		results[i] = kv.Result{Entry: e}
		r.MaskFlushed(ops[i].Key, &results[i].Entry, &results[i].Err)
		left.take(len(e.Value))
	}
	return true
}
