package export

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/spill"
)

// sealed is the epoch of an inbox that accepts nothing from any executor.
const sealed = math.MaxUint64

// Inboxes keeps the saved keys that executors have forwarded to a node's exports. It is safe for concurrent use.
type Inboxes struct {
	Storage Storage
	Memory  *work.Pool

	// receiving keeps concurrent deliveries from exceeding the memory limit.
	receiving sync.Mutex

	mu   sync.Mutex // guards open and the fields of its inboxes; it is never held during I/O
	open map[uint64]*inbox
}

// inbox belongs to one Snapshot.
type inbox struct {
	snapshotID
	keys  *spill.Table
	lease *work.Lease
	// epoch is that of the only executor whose deliveries are accepted.
	epoch  uint64
	covers coverage
}

func (all *Inboxes) add(id snapshotID, epoch uint64) *inbox {
	in := &inbox{
		snapshotID: id,
		keys:       all.Storage.newTable(),
		lease:      all.Memory.Empty(work.Large),
		epoch:      epoch,
		covers:     coverage{id.lastWrite, id.lastWrite},
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open == nil {
		all.open = map[uint64]*inbox{}
	}
	all.open[id.id] = in
	return in
}

// remove may be called more than once.
func (all *Inboxes) remove(in *inbox) {
	in.keys.Close()
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.open[in.id] == in {
		delete(all.open, in.id)
		in.lease.Release()
	}
}

// seal makes an inbox refuse all further deliveries, and returns its coverage.
func (all *Inboxes) seal(in *inbox) coverage {
	all.mu.Lock()
	defer all.mu.Unlock()
	in.epoch = sealed
	return in.covers
}

// Attach answers a format.SnapshotsMessage at the node with the given name.
func (all *Inboxes) Attach(d *format.Decoder, name string) (answer format.Encoder) {
	epoch := d.Uint()
	lastWrite := d.Uint()
	if d.Err() != nil {
		return nil
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, in := range all.open {
		if epoch >= in.epoch && in.covers.includes(lastWrite) {
			in.epoch = epoch
			in.encode(&answer)
			answer.Text(name)
		}
	}
	return answer
}

// Receive reports whether it has accepted a format.SavedMessage. If not, the executor keeps the entries.
func (all *Inboxes) Receive(d *format.Decoder) bool {
	message := decodeDelivery(d)
	in := all.recipient(&message)
	// If a successor attaches from here on, the entries are still valid: they were read before its first commit.
	if d.Err() != nil || in == nil || !all.store(in, message.records) {
		return false
	}
	all.mu.Lock()
	defer all.mu.Unlock()
	in.covers.raise(message.covers)
	return true
}

// recipient returns the inbox that accepts a delivery, or nil.
func (all *Inboxes) recipient(message *delivery) *inbox {
	all.mu.Lock()
	defer all.mu.Unlock()
	if in := all.open[message.snapshot]; in != nil && in.epoch == message.epoch {
		return in
	}
	return nil
}

func (all *Inboxes) store(in *inbox, records []record) bool {
	all.receiving.Lock()
	defer all.receiving.Unlock()
	defer all.account()
	var tables []*spill.Table
	for _, other := range all.list() {
		tables = append(tables, other.keys)
	}
	var spillErr error
	for _, r := range records {
		if spillErr == nil {
			spillErr = all.Storage.trim(tables)
		}
		if spillErr != nil && memoryOf(tables) > all.Storage.Limit/4 {
			return false
		}
		if in.keys.Add(r.at, bytes.Clone(r.entry)) != nil {
			return false
		}
	}
	return true
}

func (all *Inboxes) list() []*inbox {
	all.mu.Lock()
	defer all.mu.Unlock()
	return slices.Collect(maps.Values(all.open))
}

// account charges the pool for the memory of the inboxes.
func (all *Inboxes) account() {
	for _, in := range all.list() {
		memory := in.keys.Memory()
		all.mu.Lock()
		if all.open[in.id] == in {
			in.lease.Set(memory)
		}
		all.mu.Unlock()
	}
}
