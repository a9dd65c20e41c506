// Package export makes a listing of the whole cluster contain each transaction entirely or not at all.
//
// A snapshot is the state that the commits before one batch of journal 0 have left. While it is open, the other
// journals are paused. The executor saves each key and page before its first change, and frees no tree ([Saved]). It
// forwards the keys to the reader's node ([Inboxes]). Both spill to temporary files. The reader lists the stores as
// usual, and replaces the entries that were saved ([Snapshot]).
// Writes that bypass the executor are not part of the snapshot.
package export

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
)

// requestKind starts a request of format.SnapshotProgram. The answer starts with why the snapshot is lost, or "".
type requestKind int

const (
	// openRequest has the name of the reader's node. It is answered with the journal's last write and the executor's
	// epoch.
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
	// lastWrite lets an executor that lacks the snapshot open it, if that is the journal's last write.
	lastWrite  uint64
	partitions int
	// prefix selects the keys, in any database.
	prefix []byte
}

// noReopening is a lastWrite that no journal has.
const noReopening = math.MaxUint64

func (id *snapshotID) encode(e *format.Encoder) {
	e.Uint(id.id)
	e.Uint(id.lastWrite)
	e.Int(id.partitions)
	e.Bytes(id.prefix)
}

func decodeSnapshotID(d *format.Decoder) snapshotID {
	return snapshotID{id: d.Uint(), lastWrite: d.Uint(), partitions: d.Int(), prefix: d.Bytes()}
}

func (id *snapshotID) valid() bool { return id.partitions >= 1 && id.partitions <= ring.MaxPartitions }

// position is a place in the order of a listing: a big-endian partition, followed by a stored key.
type position []byte

const partitionBytes = 4

func newPosition(partition int, key []byte) position {
	p := binary.BigEndian.AppendUint32(make([]byte, 0, partitionBytes+len(key)), uint32(partition))
	return append(p, key...)
}

// endOfTable follows every position of a listing.
func endOfTable() position { return newPosition(ring.MaxPartitions+1, nil) }

func (id *snapshotID) positionOf(key []byte) position {
	return newPosition(kv.Partition(key, id.partitions), key)
}

func (p position) key() []byte { return p[partitionBytes:] }

func (p position) before(other position) bool { return bytes.Compare(p, other) < 0 }

// next returns the lowest position after p.
func (p position) next() position { return append(slices.Clip(p), 0) }

func (p position) encode(e *format.Encoder) {
	e.Uint(uint64(binary.BigEndian.Uint32(p)))
	e.Bytes(p.key())
}

func decodePosition(d *format.Decoder) position { return newPosition(d.Int(), d.Bytes()) }

// coverage says that an inbox has all saved keys, and that no page has changed, if the journal's last write is one
// of two.
type coverage struct {
	committed uint64
	// attempted is at most one above the executor's last commit. A takeover skips that number, so it cannot stand for
	// a successor's write.
	attempted uint64
}

func (c *coverage) includes(lastWrite uint64) bool {
	return lastWrite == c.committed || lastWrite == c.attempted
}

// raise keeps the later of two coverages.
func (c *coverage) raise(other coverage) {
	if other.attempted > c.attempted {
		*c = other
	}
}

// delivery is a format.SavedMessage.
type delivery struct {
	snapshot, epoch uint64
	covers          coverage
	records         []record
}

func (m *delivery) encode() []byte {
	e := format.Encoder{format.SavedMessage}
	e.Uint(m.snapshot)
	e.Uint(m.epoch)
	e.Uint(m.covers.committed)
	e.Uint(m.covers.attempted)
	for _, r := range m.records {
		r.at.encode(&e)
		e.Bytes(r.entry)
	}
	return e
}

// decodeDelivery reads what follows the message's kind. The entries refer to the message.
func decodeDelivery(d *format.Decoder) delivery {
	m := delivery{snapshot: d.Uint(), epoch: d.Uint(), covers: coverage{d.Uint(), d.Uint()}}
	for d.More() {
		m.records = append(m.records, record{decodePosition(d), d.Bytes()})
	}
	return m
}
