package node

import (
	"bytes"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/keytable"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The reads of a wave are concurrent, and each may be repeated on its own. Of two reads of one key, the later could
// then return the older value. So a wave reads each key once, and its other reads get copies of that result.

// readClass is what two reads must have in common to share a result. One of them may still omit the value.
type readClass struct {
	need           int
	seesTombstones bool
	since          int64
	validates      bool
}

func readClassOf(op *kv.Op) readClass {
	if !opkind.SeesTombstones(op) {
		return readClass{need: op.Need}
	}
	return readClass{need: op.Need, seesTombstones: true, since: op.If.Since, validates: opkind.Validates(op)}
}

// sharedRead is a read that is not sent. Its fields are indexes of operations.
type sharedRead struct {
	read   int
	source int // It is the read of the same key that is sent.
}

var keyTables = sync.Pool{New: func() any { return new(keytable.Table) }}

// shareReads divides the operations of a wave into those that must be sent, and the reads that need not.
func shareReads(ops []kv.Op, wave []int) (sent []int, shared []sharedRead) {
	if len(wave) < 2 || !slices.ContainsFunc(wave, func(i int) bool { return ops[i].Verb == kv.Get }) {
		return wave, nil
	}
	sources := keyTables.Get().(*keytable.Table)
	defer keyTables.Put(sources)
	sources.Reset(len(wave))
	for _, wantsValue := range [...]bool{true, false} { // The read that is sent must get the value if any other needs it.
		for _, i := range wave {
			if ops[i].Verb != kv.Get || opkind.WantsValue(&ops[i]) != wantsValue {
				continue
			}
			if source := sources.Add(ops, i); source != i {
				shared = append(shared, sharedRead{read: i, source: source})
			}
		}
	}
	if shared == nil {
		return wave, nil
	}
	isShared := make([]bool, len(ops))
	for _, s := range shared {
		isShared[s.read] = true
	}
	return slices.DeleteFunc(slices.Clone(wave), func(i int) bool { return isShared[i] }), shared
}

// copyResults gives the shared reads their results. Each gets its own value, so the copies are limited like those in a
// coordinator's reply: once they have reached d.room, the remaining reads of values fail with peer.ErrLater.
func (d *dispatch) copyResults(shared []sharedRead) {
	copied := 0
	for _, s := range shared {
		result := d.results[s.source]
		switch {
		case !opkind.WantsValue(&d.ops[s.read]):
			result.Entry.Value = nil
		case d.room > 0 && copied >= d.room:
			result = kv.Result{Err: peer.ErrLater}
		default:
			result.Entry.Value = bytes.Clone(result.Entry.Value)
			copied += len(result.Entry.Value)
		}
		d.results[s.read] = result
	}
}
