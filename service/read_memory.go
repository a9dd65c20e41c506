package service

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

const (
	// firstReads is how many values are read at once before their size is known.
	firstReads = 16
	// maxReads is the limit afterwards.
	maxReads = 256
)

// readMemory accounts for the values that a session reads, and chooses the budget that pays for them:
//
//   - Service.Reading, while the node reads values whose size is unknown.
//   - The client's room in Config.Memory, from then until they are sent.
//   - The node's pool instead of the room, if they exceed half of Config.Memory.
//
// A call to the node runs between reserve and release. Its values stay accounted for if it keeps them, until
// the next call or dropValues.
type readMemory struct {
	session *Session

	// These are the bytes that it holds of each budget.
	inReading int64
	inRoom    int
	inPool    int
	leases    *work.Holder // It holds inPool, and is nil until first used.

	largest int // It is the size of the last call's largest value, or 0 if that was small.
	atOnce  int // It is how many values the next call may read, or 0 before the first batch.
}

// demand is the memory that one call to the node needs.
type demand struct {
	earlier  int // The values of earlier calls still use this many bytes.
	expected int // The call's own values should have this many bytes.
	unsized  int // It returns this many values for which the session had no estimate.
	writes   bool
}

// estimate returns the demand of operations. A session that has just read large values expects more of them. It
// then waits for its own memory, and so delays no other.
func (m *readMemory) estimate(ops []kv.Op, earlier int) demand {
	d := demand{earlier: earlier}
	for i := range ops {
		d.writes = d.writes || ops[i].Verb.IsWrite()
		if !command.ReturnsData(&ops[i]) {
			continue
		}
		if m.largest > 0 {
			d.expected += m.largest
		} else {
			d.unsized++
		}
	}
	return d
}

// reserve waits for the memory of a call. Unless it fails, release must follow.
func (m *readMemory) reserve(d demand) error {
	if err := m.keep(d.earlier + d.expected); err != nil {
		return err
	}
	if err := m.reserveUnsized(int64(d.unsized) * m.session.Memory.Largest.Load()); err != nil {
		return err
	}
	if d.writes && m.cameTooLate(m.session.timeout) {
		m.release()
		return ErrMemory
	}
	return nil
}

// reserveUnsized waits until the node may read up to n bytes. Unless it fails, release must follow.
func (m *readMemory) reserveUnsized(n int64) error {
	s := m.session
	if n > 0 && !s.Reading.TryAcquire(n) {
		began := m.beginWait()
		defer m.endWait(began)
		ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
		defer cancel()
		if s.Reading.Acquire(ctx, n) != nil {
			return ErrMemory
		}
	}
	m.inReading = n
	return nil
}

// release frees the memory that a call needs only while it runs. A second release does nothing.
func (m *readMemory) release() {
	if m.inReading > 0 {
		m.session.Reading.Release(m.inReading)
		m.inReading = 0
	}
}

// settle replaces a call's estimate with the size of its values, and reports whether that was possible without waiting.
func (m *readMemory) settle(d demand, bytes int) bool {
	total := d.earlier + bytes
	switch {
	case bytes == 0 && d.expected == 0:
		return true
	case m.needsPool(total):
		return total <= m.inPool && m.holdPool(total) == nil
	}
	m.leavePool()
	return m.tryHoldRoom(total)
}

// keep waits until the session holds n bytes of values in all. It must not be called between reserve and release.
func (m *readMemory) keep(n int) error {
	if m.needsPool(n) {
		return m.holdPool(n)
	}
	m.leavePool()
	return m.holdRoom(n)
}

// dropValues frees the memory of all values.
func (m *readMemory) dropValues() {
	m.leavePool()
	m.tryHoldRoom(0)
}

func (m *readMemory) needsPool(n int) bool { return n > int(m.session.Memory.Size()/2) }

func (m *readMemory) holdPool(n int) error {
	s := m.session
	m.tryHoldRoom(0)
	if m.leases == nil {
		m.leases = s.work.newHolder()
	}
	s.work.results() // That holder learns how long this waits.
	if err := m.leases.Reserve(s.ctx, s.pool, n); err != nil {
		return err
	}
	m.inPool = n
	return nil
}

func (m *readMemory) leavePool() {
	if m.inPool > 0 {
		m.leases.Release()
		m.inPool = 0
	}
}

func (m *readMemory) holdRoom(n int) error {
	if m.tryHoldRoom(n) {
		return nil
	}
	s := m.session
	began := m.beginWait()
	defer m.endWait(began)
	if !s.Memory.Take(s.ctx, s.room, n-m.inRoom) {
		return ErrMemory
	}
	m.inRoom = n
	return nil
}

// tryHoldRoom sets inRoom to n unless that needs a wait. Lowering it always succeeds.
func (m *readMemory) tryHoldRoom(n int) bool {
	s := m.session
	switch more := n - m.inRoom; {
	case more < 0:
		s.Memory.Give(s.room, -more)
	case more > 0 && !s.Memory.TryTake(s.room, more):
		return false
	}
	m.inRoom = n
	return true
}

// beginWait starts a wait for memory, during which the request does not count as in flight.
func (m *readMemory) beginWait() time.Time {
	m.session.InFlight.Add(-1)
	m.session.Top.MemoryWaits.Add(1)
	return time.Now()
}

func (m *readMemory) endWait(began time.Time) {
	m.session.InFlight.Add(1)
	m.session.Top.MemoryWaits.Add(-1)
	m.session.work.results().Spend(work.Times{Memory: time.Since(began)})
}

// cameTooLate reports whether waiting for Config.Memory has delayed a write beyond its lastStart.
func (m *readMemory) cameTooLate(timeout time.Duration) bool {
	s := m.session
	return !s.Arrival.IsZero() && s.room.WaitedPast(lastStart(s.Arrival, timeout))
}

// measure returns the memory that replies need, and adapts the estimates for the next call.
func (m *readMemory) measure(replies []node.Reply) int {
	s := m.session
	var bytes, largest, encoding int
	for i := range replies {
		e := &replies[i].Entry
		bytes += len(e.Value)
		largest = max(largest, len(e.Value))
		if s.Copies > 0 {
			encoding = max(encoding, encodingBytes(e, s.Copies))
		}
	}
	size := int(s.Memory.Size())
	m.atOnce = min(maxReads, 4*m.atOnce, max(1, size/8/max(1, largest)))
	m.largest = 0
	switch {
	case largest <= clientmem.Small && (s.Copies == 0 || bytes+encoding <= clientmem.Small):
		return 0
	case s.work.covers(bytes): // They came from the executor, with leases.
		bytes = 0
	case largest > clientmem.Small:
		m.largest = min(largest, s.Value)
		s.Memory.Largest.Saw(m.largest)
	}
	return max(bytes, min(bytes+encoding, size/2))
}

// encodingBytes returns the memory that a front end needs to encode an entry, beside its value.
func encodingBytes(e *kv.Entry, copies int) int {
	size := len(e.Value)
	if collection.TypeOf(e.ContentType) != collection.String {
		size *= jsonvalue.Expansion
	}
	return copies*size - len(e.Value)
}

// maxValues returns how many values the next call may read.
func (m *readMemory) maxValues() int {
	if m.atOnce == 0 {
		m.atOnce = firstReads
	}
	if largest := m.session.Memory.Largest.Load(); largest > 0 {
		return min(m.atOnce, max(1, int(m.session.Reading.Size()/largest)))
	}
	return m.atOnce
}
