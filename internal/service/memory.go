package service

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/clientmem"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/data/jsonvalue"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// The values that a session has read count against its client's share of Config.Memory until they are
// sent. Beyond half of that budget they come from the node's pool, as does the memory of handlers,
// scripts and the executor's replies.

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

// usage is the memory that a session holds, in bytes.
type usage struct {
	room    *clientmem.Room
	held    int   // of room
	reading int64 // of Service.Reading
	pooled  int   // of values

	// These hold leases from the pool, and are nil until first used.
	results *work.Holder // for handlers, scripts and the executor's replies
	values  *work.Holder // instead of room
	batch   *work.Holder // see ReserveBatch
}

func (s *Session) newHolder() *work.Holder {
	if conn := s.usage.room.Conn; conn != nil {
		return &work.Holder{Client: conn}
	}
	return new(work.Holder)
}

// results returns the holder of usage.results, and adds it to the session's context. A single operation
// does without one, which saves it two allocations.
func (s *Session) results() *work.Holder {
	if s.usage.results == nil {
		s.usage.results = s.newHolder()
		s.usage.results.Queued = s.endReading // the executor accounts for the result from then on
		s.ctx = work.WithHolder(s.ctx, s.usage.results)
	}
	return s.usage.results
}

// Held returns how many bytes of the client's room the session holds.
func (s *Session) Held() int { return s.usage.held }

// Release frees the memory of all results so far.
func (s *Session) Release() {
	s.fetch.single[0].Entry.Value = nil
	s.fetch.single[0].Entry.Key = nil // it may be a slice of a large request
	if s.usage.results != nil {
		s.usage.results.Release()
	}
	_ = s.holdValues(0, false) // releasing cannot fail
}

// reserve takes temporary memory from the node's pool. Its users run one at a time, so they share it.
func (s *Session) reserve(bytes int) error { return s.results().Reserve(s.ctx, s.pool, bytes) }

// ReserveBatch takes the memory for up to count operations and their results until the session is closed.
// Call it once, before decoding them: they take far more than their text. It refuses no batch for its size.
func (s *Session) ReserveBatch(count int) error {
	const freeOps, opBytes = 256, 1 << 10
	if count <= freeOps {
		return nil
	}
	s.usage.batch = s.newHolder()
	return s.usage.batch.Reserve(s.ctx, s.pool, min(count*opBytes, s.pool.Capacity()/2))
}

// reserveForHandler implements command.Keyspace.Reserve.
func (s *Session) reserveForHandler(bytes int) error {
	err := s.reserve(bytes)
	if err == nil {
		return nil
	}
	if s.trace != nil {
		s.trace.cause = err
	}
	return command.Rejection(err)
}

// Hold makes the session hold n bytes of the client's room in all, and waits for them if necessary.
func (s *Session) Hold(n int) error {
	if s.tryHold(n) {
		return nil
	}
	defer s.waitsForMemory()()
	if !s.Memory.Take(s.ctx, s.usage.room, n-s.usage.held) {
		return ErrMemory
	}
	s.usage.held = n
	return nil
}

// memoryCameTooLate reports whether waiting for Config.Memory has left a write less than a tenth of its timeout.
// If it started, it would probably fail as though the cluster were down, or have an unknown outcome.
func (s *Session) memoryCameTooLate(timeout time.Duration) bool {
	if s.Arrival.IsZero() {
		return false
	}
	lastStart := s.Arrival.Add(timeout - timeout/10)
	return s.usage.room.WaitedPast(lastStart)
}

func (s *Session) tryHold(n int) bool {
	more := n - s.usage.held
	if more > 0 && !s.Memory.TryTake(s.usage.room, more) {
		return false
	}
	s.Memory.Give(s.usage.room, -more)
	s.usage.held = n
	return true
}

// holdValues makes the session hold n bytes of values in all.
func (s *Session) holdValues(n int, wait bool) error {
	u := &s.usage
	if n > int(s.Memory.Size()/2) {
		if !wait && n > u.pooled {
			return ErrMemory
		}
		s.tryHold(0)
		if u.values == nil {
			u.values = s.newHolder()
		}
		s.results() // learns how long this waits
		if err := u.values.Reserve(s.ctx, s.pool, n); err != nil {
			return err
		}
		u.pooled = n
		return nil
	}
	if u.pooled > 0 {
		u.values.Release()
		u.pooled = 0
	}
	switch {
	case wait:
		return s.Hold(n)
	case !s.tryHold(n):
		return ErrMemory
	}
	return nil
}

// beginReading waits until the node may read n bytes for the session.
func (s *Session) beginReading(n int64) error {
	if n == 0 {
		return nil
	}
	if !s.Reading.TryAcquire(n) {
		defer s.waitsForMemory()()
		ctx, cancel := context.WithTimeout(s.ctx, s.timeout)
		defer cancel()
		if s.Reading.Acquire(ctx, n) != nil {
			return ErrMemory
		}
	}
	s.usage.reading = n
	return nil
}

func (s *Session) endReading() {
	if s.usage.reading > 0 {
		s.Reading.Release(s.usage.reading)
		s.usage.reading = 0
	}
}

// encodingBytes returns the memory that the front end needs to encode an entry, beside its value.
func (s *Session) encodingBytes(e *kv.Entry) int {
	size := len(e.Value)
	if collection.TypeOf(e.ContentType) != collection.String {
		size *= jsonvalue.Expansion
	}
	return s.Copies*size - len(e.Value)
}

// limitReply makes the executor refuse a reply that would not fit into the pool with its copies.
func (s *Session) limitReply() {
	if s.Copies > 0 {
		s.results().MaxReply = s.pool.Capacity() / (1 + s.Copies)
	}
}
