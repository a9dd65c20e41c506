// Package export makes a listing of the whole cluster contain each transaction entirely or not at all.
//
// A snapshot is the state that the commits before one batch of journal 0 have left. While it is open, the other
// journals are paused. The executor saves each key and page before its first change, in memory, and frees no tree
// ([Saved]). The reader lists the stores as usual, and replaces the entries that the executor has saved ([Snapshot]).
// Writes that bypass the executor are not part of the snapshot.
package export

import (
	"bytes"
	"cmp"

	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/kv"
)

// requestKind starts a request of format.SnapshotProgram. The answer starts with why the snapshot is lost, or "".
type requestKind int

const (
	// openRequest is answered with the snapshot's lastWrite.
	openRequest requestKind = iota
	// touchRequest only keeps the snapshot open.
	touchRequest
	// keysRequest has the reader's position and the end of a range. It is answered with saved keys.
	keysRequest
	// partRequest has a type, a stub and an index. It is answered with the elements from there on.
	partRequest
	closeRequest
)

// snapshotID comes with each request, so that another executor can open the same snapshot.
type snapshotID struct {
	id uint64
	// lastWrite is the journal's at the opening.
	lastWrite  uint64
	partitions int
	// prefix selects the keys, in any database.
	prefix []byte
}

func (id *snapshotID) request(kind requestKind) format.Encoder {
	var e format.Encoder
	e.Int(int(kind))
	e.Uint(id.id)
	e.Uint(id.lastWrite)
	e.Int(id.partitions)
	e.Bytes(id.prefix)
	return e
}

func decodeRequest(d *format.Decoder) (requestKind, snapshotID) {
	kind := requestKind(d.Int())
	return kind, snapshotID{id: d.Uint(), lastWrite: d.Uint(), partitions: d.Int(), prefix: d.Bytes()}
}

// position is a place in the order of a listing.
type position struct {
	partition int
	// key is a stored key.
	key []byte
}

func (id *snapshotID) positionOf(key []byte) position {
	return position{kv.Partition(key, id.partitions), key}
}

func (p position) before(other position) bool {
	return cmp.Or(cmp.Compare(p.partition, other.partition), bytes.Compare(p.key, other.key)) < 0
}

func (p position) clone() position { return position{p.partition, bytes.Clone(p.key)} }

func (p position) encode(e *format.Encoder) {
	e.Int(p.partition)
	e.Bytes(p.key)
}

func decodePosition(d *format.Decoder) position { return position{d.Int(), d.Bytes()} }
