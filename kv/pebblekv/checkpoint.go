package pebblekv

import (
	"bytes"
	"errors"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// A node cannot vote without its metadata, and reading the metadata from Pebble needs every SSTable that
// overlaps it, however old. To survive damage to those, each write-ahead log starts with a checkpoint: a copy
// of all metadata, in a record that Pebble ignores.
//
// The unflushed logs contain every write since some point in time, whichever release made them. Replaying a
// checkpoint and the writes after it therefore always yields the current metadata. But the checkpoint may be
// missing: an earlier release may have flushed its log, a crash may have prevented it, or it was skipped
// because it would have filled half a log or the last free space. The SSTables must then be readable.

// checkpointMagic is the prefix of a checkpoint. It is followed by an encoded Pebble batch that sets the counts
// and all metadata.
const checkpointMagic = "TDBMETA1"

// loggedState holds the metadata and counts recovered from the write-ahead logs.
type loggedState struct {
	meta map[string][]byte // It is nil if the logs have no checkpoint.
	// counts is an estimate, because it lacks the batches that were being committed during the checkpoint.
	counts counts
}

// replay updates the state with one batch from a write-ahead log.
func (l *loggedState) replay(batch []byte) error {
	for operations := batchrepr.Read(batch); ; {
		kind, key, value, ok, err := operations.Next()
		if !ok || err != nil {
			return err
		}
		if err := l.apply(kind, key, value); err != nil {
			return err
		}
	}
}

func (l *loggedState) apply(kind pebble.InternalKeyKind, key, value []byte) error {
	if kind == pebble.InternalKeyKindLogData {
		if batch, ok := bytes.CutPrefix(key, []byte(checkpointMagic)); ok {
			*l = loggedState{meta: map[string][]byte{}}
			return l.replay(batch)
		}
		return nil
	}
	if l.meta == nil || bytes.Compare(key, metaKeys.End) >= 0 {
		return nil
	}
	switch {
	case bytes.Equal(key, countsKey):
		change, err := parseCounts(value)
		l.counts.add(change)
		return err
	case kind == pebble.InternalKeyKindSet && bytes.HasPrefix(key, metaKeys.Start):
		l.meta[string(key[1:])] = bytes.Clone(value)
	default: // No release deletes metadata. If a later one does, fall back to reading the SSTables.
		*l = loggedState{}
	}
	return nil
}

// checkpoints tracks whether the newest log has a checkpoint.
type checkpoints struct {
	due    atomic.Bool
	wanted chan struct{} // wakes keepCheckpointing; has a buffer of one
}

// request asks for a checkpoint. It does not wait.
func (c *checkpoints) request() {
	c.due.Store(true)
	sleep.Wake(c.wanted)
}

// keepCheckpointing writes a checkpoint into each new log, until the engine is closed.
func (e *engine) keepCheckpointing() {
	for {
		select {
		case <-e.stopping.Done():
			return
		case <-e.checkpoints.wanted:
			e.checkpoint()
		}
	}
}

// checkpoint copies the metadata and counts into the write-ahead log, if that was requested. A failure counts
// as a disk fault, like any failed write to the log.
func (e *engine) checkpoint() {
	e.metaMu.RLock()
	defer e.metaMu.RUnlock()
	if !e.checkpoints.due.Swap(false) || e.trusted() != nil {
		return
	}
	var state pebble.Batch
	err := state.Merge(countsKey, e.ledger.load().encode(), nil)
	for name, data := range e.meta {
		err = errors.Join(err, state.Set(metaKey(name), data, nil))
	}
	tooLarge := int64(state.Len()) > e.memTableBytes(e.room.total())/2
	if tooLarge || !e.room.spares(state.Len()) {
		return
	}
	if err == nil {
		err = e.db.LogData(append([]byte(checkpointMagic), state.Repr()...), pebble.Sync)
	}
	if err != nil {
		e.disk.fail(&fault{op: "log the metadata in", path: e.dir, err: err})
	}
}
