package service

import (
	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// A session holds two kinds of memory until its results are sent: readMemory for the values that it reads, and
// workMemory for what it computes.

// ErrMemory is the error after waiting for Config.Memory in vain.
var ErrMemory error = memoryError{}

type memoryError struct{}

func (memoryError) Error() string {
	return "requests in flight have reached the memory limit; retry later"
}

func (memoryError) Unwrap() []error {
	return []error{client.ErrOverloaded,
		resp.Error("OOM command not allowed: requests in flight use all of the node's request memory; retry later or send less at once")}
}

// workMemory holds a session's leases from the node's pool for handlers, scripts and the executor's replies.
// Its holders are nil until first used.
type workMemory struct {
	session *Session
	holder  *work.Holder
	batch   *work.Holder // It outlives Session.Release; see Session.ReserveBatch.
}

// newHolder returns a holder whose client is disconnected if it stalls while others wait for the pool.
func (m *workMemory) newHolder() *work.Holder {
	if conn := m.session.room.Conn; conn != nil {
		return &work.Holder{Client: conn}
	}
	return new(work.Holder)
}

// results returns the holder of the session's results, and adds it to the session's context. A single operation
// does without one, which saves it two allocations.
func (m *workMemory) results() *work.Holder {
	if m.holder == nil {
		s := m.session
		m.holder = m.newHolder()
		m.holder.Queued = s.reads.release // The executor accounts for the result from then on.
		s.ctx = work.WithHolder(s.ctx, m.holder)
	}
	return m.holder
}

// reserve takes temporary memory. Its users run one at a time, so they share it.
func (m *workMemory) reserve(bytes int) error {
	holder := m.results() // This may replace the session's context.
	return holder.Reserve(m.session.ctx, m.session.pool, bytes)
}

// covers reports whether the results have leases for that many bytes.
func (m *workMemory) covers(bytes int) bool { return m.holder != nil && bytes <= m.holder.Bytes() }

// limitReply makes the executor refuse a reply that would not fit into the pool with its copies.
func (m *workMemory) limitReply() {
	if copies := m.session.Copies; copies > 0 {
		m.results().MaxReply = m.session.pool.Capacity() / (1 + copies)
	}
}

// Hold makes the session hold n bytes of the client's room in all, and waits for them if necessary.
func (s *Session) Hold(n int) error { return s.reads.holdRoom(n) }

// Held returns how many bytes of the client's room the session holds.
func (s *Session) Held() int { return s.reads.inRoom }

// Release frees the memory of all results so far.
func (s *Session) Release() {
	s.fetch.single[0].Entry.Value = nil
	s.fetch.single[0].Entry.Key = nil // It may be a slice of a large request.
	if s.work.holder != nil {
		s.work.holder.Release()
	}
	s.reads.dropValues()
}

// ReserveBatch takes the memory for up to count operations and their results until the session is closed.
// Call it once, before decoding them: they take far more than their text. It refuses no batch for its size.
func (s *Session) ReserveBatch(count int) error {
	const freeOps, opBytes = 256, 1 << 10
	if count <= freeOps {
		return nil
	}
	s.work.batch = s.work.newHolder()
	return s.work.batch.Reserve(s.ctx, s.pool, min(count*opBytes, s.pool.Capacity()/2))
}

// reserveForHandler implements command.Keyspace.Reserve.
func (s *Session) reserveForHandler(bytes int) error {
	err := s.work.reserve(bytes)
	if err == nil {
		return nil
	}
	if s.trace != nil {
		s.trace.cause = err
	}
	return command.Rejection(err)
}
