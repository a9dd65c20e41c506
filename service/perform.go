package service

import (
	"context"
	"errors"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

const (
	// maxCallOps limits the operations in one call to the node.
	maxCallOps = 10_000
	// ReusedBytes is the size up to which a session reads values into a buffer that it reuses.
	ReusedBytes = 64 << 10
)

// fetch is what a session keeps between calls to the node.
type fetch struct {
	value  []byte        // an empty buffer for the next value
	op     [1]kv.Op      // a single operation
	single [1]node.Reply // its result
	// separate is set while each operation has its own reply, so that a read can fail alone.
	separate bool
	// quiet is set while reads are not a client's, so that they cause no keymiss events.
	quiet bool
	// stored is set during the first round of an atomic read; see txn.Layer.ReadStored.
	stored bool
}

// perform runs operations, and returns how many bytes the session holds for their values, beside the
// held bytes of earlier ones.
func (s *Session) perform(ops []kv.Op, held int) (replies []node.Reply, bytes int) {
	need := s.reads.estimate(ops, held)
	if err := s.reads.reserve(need); err != nil {
		return failed(ops, err), 0
	}
	defer s.reads.release()

	replies = s.call(ops, need.writes)
	bytes = s.reads.measure(replies)
	if s.reads.settle(need, bytes) {
		return replies, bytes
	}

	// The values are larger than expected, and there is no memory for them now.
	if need.writes {
		return replies, s.keepWritten(ops, replies, bytes)
	}
	clear(replies)
	need.expected = bytes
	return s.readAgain(ops, need)
}

// readAgain replaces the reservation of reads whose values were dropped, and repeats them.
func (s *Session) readAgain(ops []kv.Op, need demand) (replies []node.Reply, bytes int) {
	s.reads.release()
	if err := s.reads.reserve(need); err != nil {
		return failed(ops, err), 0
	}
	replies = s.call(ops, false)
	s.reads.release()

	bytes = s.reads.measure(replies)
	if err := s.reads.keep(need.earlier + bytes); err != nil { // The values may have grown meanwhile.
		return failed(ops, err), 0
	}
	return replies, bytes
}

// keepWritten handles replies that got no memory but cannot be read again, because some are of writes.
func (s *Session) keepWritten(ops []kv.Op, replies []node.Reply, bytes int) (held int) {
	if !s.fetch.separate {
		s.work.results().Keep(s.pool.Force(bytes))
		return bytes
	}
	for i := range replies {
		if ops[i].Verb == kv.Get {
			replies[i] = node.Reply{Result: kv.Result{Err: ErrMemory}}
		}
	}
	return 0
}

// call sends operations to the node once the gate admits them. The results are valid until the next call.
func (s *Session) call(ops []kv.Op, writes bool) []node.Reply {
	s.countRequest()
	kind := overload.Read
	if writes {
		kind = overload.Write
	}
	if err := s.Admission.admit(kind); err != nil {
		return failed(ops, err)
	}
	replies := s.callAdmitted(ops, writes)
	s.Admission.endCall(allServed(replies))
	return replies
}

func (s *Session) callAdmitted(ops []kv.Op, writes bool) (replies []node.Reply) {
	s.Needs.apply(ops)
	s.request.noteOps(ops)
	if s.fetch.stored {
		ctx := s.begin(false)
		defer s.end(ctx)
		return s.Transactions.ReadStored(ctx, ops)
	}
	s.Notifications.Prepare(ops)
	ctx := s.begin(writes)
	err := s.Guard(func() error {
		replies = s.callNode(ctx, ops)
		return nil
	})
	s.end(ctx)
	if err != nil {
		replies = failed(ops, err)
	}
	s.report(ops, replies)
	for i := range replies {
		txn.Inlined(&ops[i], &replies[i].Result, s.Now)
		if writes && !s.Unrepeatable {
			s.Unrepeatable = command.MayHaveWritten(&ops[i], &replies[i])
		}
	}
	return replies
}

// callNode passes operations to the node. A single one uses the session's buffers, and so allocates nothing.
func (s *Session) callNode(ctx context.Context, ops []kv.Op) []node.Reply {
	if len(ops) > 1 {
		return s.node.DoAll(ctx, ops)
	}
	f := &s.fetch
	f.single[0] = s.node.Do(ctx, &ops[0], f.value)
	if n := len(f.single[0].Entry.Value); n > cap(f.value) && n <= s.reused() {
		f.value = make([]byte, 0, min(s.reused(), 2*n)) // The next value of this size will fit.
	}
	return f.single[:]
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
	s.work.results() // the answer stays accounted for until Release
	_, limited := s.ctx.Deadline()
	req.Extensible = !limited && !s.oneShot
	s.request.called = true
	s.countRequest()
	if req.Waiter != nil {
		req.Waiter = flyingWaiter{req.Waiter, &s.request.flight}
	}
	s.request.depart()
	defer s.request.arrive()
	if s.reads.cameTooLate(s.timeoutOf(&req)) {
		return txn.Answer{}, ErrMemory
	}
	if req.Waiter != nil {
		s.Admission.EndTurn()
	} else if err := s.Admission.admitWork(s.Transactions.WorkOf(&req)); err != nil {
		return txn.Answer{}, err
	}
	for {
		answer, keys, err := s.sendUntilDeadline(req)
		if keys == 0 {
			s.Admission.endCall(served(err))
			return answer, err
		}
		req.Keys = keys
	}
}

func (s *Session) timeoutOf(req *txn.Request) time.Duration {
	if s.oneShot {
		return s.timeout
	}
	return s.timeout + req.Timeout() - new(txn.Request).Timeout()
}

// sendUntilDeadline makes all attempts of a request under one deadline. If the request turns out to be larger than it
// has said, it changes nothing, and keys is its new size.
func (s *Session) sendUntilDeadline(req txn.Request) (answer txn.Answer, keys int, err error) {
	ctx := httpconn.NewTimeout(s.ctx, s.Arrival, s.timeoutOf(&req))
	if req.Waiter == nil {
		defer s.end(ctx)
	} else {
		defer ctx.End()
	}
	answer, err = s.Transactions.DoInParts(ctx, req)
	needed, wantsTime := errors.AsType[txn.NeedsTimeError](err)
	switch {
	case !wantsTime:
		return answer, 0, err
	case needed.Exceeds(req.Keys):
		return txn.Answer{}, int(needed), err
	}
	req.Extensible = false // It has only lost time, for example to a takeover.
	answer, err = s.Transactions.DoInParts(ctx, req)
	return answer, 0, err
}

// transactJoined is transact for a program that answers in one part.
func (s *Session) transactJoined(req txn.Request) ([]byte, error) {
	answer, err := s.transact(req)
	return answer.Join(), err
}
