package service

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/clientmem"
	"github.com/thunderdb/thunderdb/internal/base/httpconn"
	"github.com/thunderdb/thunderdb/internal/base/overload"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const (
	// maxCallOps limits the operations in one call to the node.
	maxCallOps = 10_000
	// firstReads is how many values are read at once before their size is known, and maxReads afterwards.
	firstReads, maxReads = 16, 256
	// ReusedBytes is the size up to which a session reads values into a buffer that it reuses.
	ReusedBytes = 64 << 10
	// maxMessages is how many messages are published together.
	maxMessages = 256
)

// fetch is what a session keeps between calls to the node.
type fetch struct {
	value   []byte        // an empty buffer for the next value
	op      [1]kv.Op      // a single operation
	single  [1]node.Reply // its result
	largest int           // of the last values, or 0 if they were small
	reads   int           // how many values to read at once
	// separate is set while each operation has its own reply, so that a read can fail alone.
	separate bool
	// quiet is set while reads are not a client's, so that they cause no keymiss events.
	quiet bool
	// stored is set during the first round of an atomic read; see txn.Layer.ReadStored.
	stored bool
}

// perform runs operations, and returns how many bytes the session holds for their values, beside the
// held bytes of earlier ones.
//
// The size of a value is known only once it is read. If there is no memory for it then, and nothing was
// written, it is dropped and read again when there is.
func (s *Session) perform(ops []kv.Op, held int) (replies []node.Reply, bytes int) {
	reading, writes := 0, false
	for i := range ops {
		if command.ReturnsData(&ops[i]) {
			reading++
		}
		writes = writes || ops[i].Verb.IsWrite()
	}
	// A session that has just read large values waits for its own memory, and so delays no other.
	expected := reading * s.fetch.largest
	err := s.holdValues(held+expected, true)
	defer s.endReading()
	if err == nil && expected == 0 {
		err = s.beginReading(int64(reading) * s.Memory.Largest.Load())
	}
	if err == nil && writes && s.memoryCameTooLate(s.timeout) {
		err = ErrMemory
	}
	if err != nil {
		return failed(ops, err), 0
	}
	replies = s.call(ops, writes)
	if bytes = s.measure(replies); bytes+expected == 0 || s.holdValues(held+bytes, false) == nil {
		return replies, bytes
	}
	if writes {
		return replies, s.keepWritten(ops, replies, bytes)
	}
	clear(replies)
	s.endReading()
	if err = s.holdValues(held+bytes, true); err == nil && expected == 0 {
		err = s.beginReading(int64(reading) * s.Memory.Largest.Load())
	}
	if err == nil {
		replies = s.call(ops, false)
		s.endReading() // it must not be held while waiting for memory
		bytes = s.measure(replies)
		err = s.holdValues(held+bytes, true)
	}
	if err != nil {
		return failed(ops, err), 0
	}
	return replies, bytes
}

// keepWritten handles replies that got no memory but cannot be read again, because some are of writes.
func (s *Session) keepWritten(ops []kv.Op, replies []node.Reply, bytes int) (held int) {
	if !s.fetch.separate {
		s.results().Keep(s.pool.Force(bytes))
		return bytes
	}
	for i := range replies {
		if ops[i].Verb == kv.Get {
			replies[i] = node.Reply{Result: kv.Result{Err: ErrMemory}}
		}
	}
	return 0
}

// measure returns the memory that replies need, and adapts how many values are read at once.
func (s *Session) measure(replies []node.Reply) (bytes int) {
	largest, encoding, size := 0, 0, int(s.Memory.Size())
	for i := range replies {
		n := len(replies[i].Entry.Value)
		if bytes, largest = bytes+n, max(largest, n); s.Copies > 0 {
			encoding = max(encoding, s.encodingBytes(&replies[i].Entry))
		}
	}
	s.fetch.reads = min(maxReads, 4*s.fetch.reads, max(1, size/8/max(1, largest)))
	switch s.fetch.largest = 0; {
	case largest <= clientmem.Small && (s.Copies == 0 || bytes+encoding <= clientmem.Small):
		return 0
	case s.usage.results != nil && bytes <= s.usage.results.Bytes(): // they came from the executor, with leases
		bytes = 0
	case largest > clientmem.Small:
		s.fetch.largest = min(largest, s.Value)
		s.Memory.Largest.Saw(s.fetch.largest)
	}
	return max(bytes, min(bytes+encoding, size/2))
}

// call sends operations to the node once the gate admits them. The results are valid until the next call.
func (s *Session) call(ops []kv.Op, writes bool) []node.Reply {
	kind := overload.Read
	if writes {
		kind = overload.Write
	}
	if err := s.admit(kind); err != nil {
		return failed(ops, err)
	}
	replies := s.callAdmitted(ops, writes)
	s.endCall(allServed(replies))
	return replies
}

func (s *Session) callAdmitted(ops []kv.Op, writes bool) (replies []node.Reply) {
	for i := 0; s.Needs != (Needs{}) && i < len(ops); i++ {
		if ops[i].Need = s.Needs.Read; ops[i].Verb.IsWrite() {
			ops[i].Need = s.Needs.Write
		}
	}
	s.noteOps(ops)
	if s.fetch.stored {
		ctx := s.begin(false)
		defer s.end(ctx)
		return s.Transactions.ReadStored(ctx, ops)
	}
	s.Notifications.Prepare(ops)
	ctx, f := s.begin(writes), &s.fetch
	err := s.Guard(func() error {
		if len(ops) > 1 {
			replies = s.node.DoAll(ctx, ops)
			return nil
		}
		f.single[0], replies = s.node.Do(ctx, &ops[0], f.value), f.single[:]
		if n := len(f.single[0].Entry.Value); n > cap(f.value) && n <= s.reused() {
			f.value = make([]byte, 0, min(s.reused(), 2*n)) // so that the next one fits
		}
		return nil
	})
	if s.end(ctx); err != nil {
		replies = failed(ops, err)
	}
	s.report(ops, replies)
	for i := range replies {
		txn.Inlined(&ops[i], &replies[i].Result, s.Now)
		s.Unrepeatable = s.Unrepeatable || writes && command.MayHaveWritten(&ops[i], &replies[i])
	}
	return replies
}

// reused returns the largest buffer that the session keeps. An idle connection should cost little.
func (s *Session) reused() int {
	if s.oneShot {
		return ReusedBytes
	}
	return clientmem.Small
}

func failed(ops []kv.Op, err error) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for i := range replies {
		replies[i].Err = err
	}
	return replies
}

// transact sends a request to the executor, and records whether it may have written.
func (s *Session) transact(req txn.Request) (txn.Answer, error) {
	answer, err := s.sendTransaction(req)
	s.Unrepeatable = s.Unrepeatable || command.MayHaveCommitted(err)
	s.trace.transaction(err)
	return answer, err
}

// sendTransaction sends a request to the executor. One on many keys gets more time, unless the session has a deadline.
func (s *Session) sendTransaction(req txn.Request) (txn.Answer, error) {
	s.results() // the answer stays accounted for until Release
	_, limited := s.ctx.Deadline()
	req.Extensible, s.request.called = !limited && !s.oneShot, true
	if req.Waiter != nil {
		req.Waiter = flyingWaiter{req.Waiter, &s.request.flight}
	}
	s.Top.Depart(&s.request.flight, &s.request.Request)
	defer s.Top.Arrive(&s.request.flight)
	for {
		timeout := s.timeout
		if !s.oneShot {
			timeout += req.Timeout() - new(txn.Request).Timeout()
		}
		if s.memoryCameTooLate(timeout) {
			return txn.Answer{}, ErrMemory
		}
		if req.Waiter != nil {
			s.EndTurn()
		} else if err := s.admit(overload.Transaction); err != nil {
			return txn.Answer{}, err
		}
		ctx := httpconn.NewTimeout(s.ctx, s.Arrival, timeout)
		answer, err := s.Transactions.DoInParts(ctx, req)
		s.endCall(served(err))
		if req.Waiter == nil {
			s.end(ctx)
		} else {
			ctx.End()
		}
		if keys, again := errors.AsType[txn.NeedsTimeError](err); again {
			req.Extensible, req.Keys = int(keys) > req.Keys, max(req.Keys, int(keys))
			continue
		}
		return answer, err
	}
}

// transactJoined is transact for a program that answers in one part.
func (s *Session) transactJoined(req txn.Request) ([]byte, error) {
	answer, err := s.transact(req)
	return answer.Join(), err
}

// Publish sends messages that CheckPublish has accepted, even if the client has left. It returns the
// number of receivers of each, unless all are keyspace events.
func (s *Session) Publish(messages []kv.Op) (receivers []int) {
	if !slices.ContainsFunc(messages, func(m kv.Op) bool { return !notify.HasEvents(&m) }) {
		s.Notifications.Send(messages)
		return nil
	}
	ctx := s.ctx
	if s.Unrepeatable = true; s.trace != nil { // its context may end with the client
		s.trace.wrote, ctx = true, context.WithoutCancel(ctx)
	}
	if s.optional.publisher == nil {
		return make([]int, len(messages))
	}
	for part := range slices.Chunk(messages, maxMessages) {
		receivers = append(receivers, s.optional.publisher.Publish(ctx, part)...)
	}
	return receivers
}

// CheckPublish returns an error reply unless the client may publish to a channel.
func (s *Session) CheckPublish(channel []byte) error {
	return command.CheckPublish(s.Grant, channel)
}
