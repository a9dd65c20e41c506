package service

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// This file runs the route AllKeys. Its commands have the same operations and replies as on the route PerKey, so
// keyspace events, client tracking and statistics need not know the difference.
//
//  1. Reads are validated, and go to the executor only after a conflict. Writes always go there.
//  2. Consecutive commands of a pipeline run as one group. If a group is too large, replaces large values or meets an
//     outage, its commands run one by one.
//  3. A command that cannot be atomic fails, and changes nothing. Only a deletion runs per key instead, because a refusal
//     would keep its client from freeing space. So does any command on Memcached, which may drop any key anyway.
//  4. That needs a transaction that has certainly changed nothing: it was too large, the stores had no space for it, or
//     no journal could run it although its keys are available.

const (
	// maxLossyKeys is the most keys that a command uses atomically on Memcached.
	maxLossyKeys = 8192
	// A group of several commands stays within what the executor runs in a batch.
	maxGroupKeys  = txn.GroupKeys
	maxGroupBytes = 256 << 10
	// maxSegmentTries is how often a group is sent if the journal cannot store its record.
	maxSegmentTries = 6
)

// needsAllKeys reports whether a command takes the route AllKeys.
func (s *Session) needsAllKeys(cmd *command.Command, args [][]byte) bool {
	keys := cmd.Operations(args)
	if keys < 2 {
		return false
	}
	need := s.Needs.Write
	if cmd.Access == command.Read {
		need = s.Needs.Read
	}
	if s.PerKeyCommands || need != 0 {
		return false
	}
	return keys <= maxLossyKeys || !s.Transactions.Lossy()
}

// AtomicResults performs the operations of commands on the route AllKeys, as its caller asks for them.
type AtomicResults struct {
	s *Session
	// ops has the operations that Next has not returned yet, and replies has the results of the first of them.
	ops     []kv.Op
	replies []node.Reply
	// counts has the number of operations of each command in ops.
	counts []int
	// ungrouped is set once rule 2 has divided a group.
	ungrouped bool
}

// StartAtomic returns the results of planned commands whose operations all have the same verb. counts has the number
// of operations of each command, which is not 0. It performs none yet.
func (s *Session) StartAtomic(ops []kv.Op, counts []int) *AtomicResults {
	return &AtomicResults{s: s, ops: ops, counts: counts}
}

// Next returns the operations of the next command with their replies. It may free those that it returned before.
func (r *AtomicResults) Next() ([]kv.Op, []node.Reply) {
	if len(r.replies) == 0 {
		r.replies = nil // The previous values must not stay in memory meanwhile.
		r.replies = r.performGroup()
	}
	n := r.counts[0]
	ops := r.ops[:n]
	replies := r.replies[:n]
	r.counts = r.counts[1:]
	r.ops = r.ops[n:]
	r.replies = r.replies[n:]
	return ops, replies
}

// performGroup performs at least one whole command.
func (r *AtomicResults) performGroup() []node.Reply {
	s := r.s
	s.Release()
	ops := r.ops[:r.groupSize()]
	var replies []node.Reply
	err := s.Guard(func() (err error) {
		replies, err = r.attempt(ops)
		return err
	})
	if err == nil {
		return replies
	}
	mayRunPerKey := ops[0].Verb == kv.Delete || s.Transactions.Lossy()
	if len(ops) == r.counts[0] && !mayRunPerKey {
		return failed(ops, err)
	}
	switch obstacle := r.findObstacle(ops, err); {
	case obstacle == txn.NoObstacle && !exceedsTransaction(err):
		return failed(ops, err)
	case len(ops) > r.counts[0]:
		r.ungrouped = true
		return r.performGroup()
	case obstacle == txn.KeyDown:
		return failed(ops, err)
	case obstacle == txn.JournalDown:
		s.Transactions.CountPerKey("their transaction journal has no quorum")
	case errors.Is(err, kv.ErrFull):
		s.Transactions.CountPerKey("the stores have no space for their transactions")
	}
	perKey := s.Start(ops)
	_, replies = perKey.Next(len(ops))
	return replies
}

func (r *AtomicResults) findObstacle(ops []kv.Op, err error) txn.Obstacle {
	ctx := r.s.begin(false)
	defer r.s.end(ctx)
	return r.s.Transactions.FindObstacle(ctx, ops, err)
}

// exceedsTransaction reports whether a transaction has changed nothing because of its size, the size of the values that it
// replaces, or for lack of space.
func exceedsTransaction(err error) bool {
	tooLarge := errors.Is(err, kv.ErrTooLarge) || errors.Is(err, work.ErrTooLarge) || errors.Is(err, kv.ErrFull)
	_, copiesTooMuch := errors.AsType[txn.LargeValuesError](err)
	return (tooLarge || copiesTooMuch) && !command.MayHaveCommitted(err)
}

// groupSize returns how many operations the next group has.
func (r *AtomicResults) groupSize() int {
	if r.ungrouped {
		return r.counts[0]
	}
	return r.wholeCommands(countFitting(r.ops[:r.s.partSize(r.ops)]))
}

// countFitting returns how many of the first operations are within the limits of a group.
func countFitting(ops []kv.Op) int {
	limit := min(maxGroupKeys, len(ops))
	bytes := 0
	for i := range limit {
		bytes += txn.OperandBytes(&ops[i])
		if bytes > maxGroupBytes {
			return i
		}
	}
	return limit
}

// wholeCommands returns the number of operations of the next command, and of the following ones that fit into limit.
func (r *AtomicResults) wholeCommands(limit int) int {
	total := r.counts[0]
	for _, count := range r.counts[1:] {
		if total+count > limit {
			break
		}
		total += count
	}
	return total
}

// attempt performs a group atomically, or only its first commands if they read large values.
func (r *AtomicResults) attempt(ops []kv.Op) ([]node.Reply, error) {
	s := r.s
	if err := s.Transactions.Enabled(); err != nil {
		return nil, err
	}
	if !ops[0].Verb.IsWrite() {
		began := time.Now()
		replies := s.readStored(ops, r.counts[0], r.wholeCommands)
		ops = ops[:len(replies)]
		if r.validate(ops, replies) {
			s.finishOperations(ops, replies, began)
			return replies, nil
		}
		s.Release()
	}
	var limit txn.CopyLimit
	if len(ops) > r.counts[0] {
		limit = limitOperations(ops, maxGroupCopiedBytes).CopyLimit
	}
	return s.transactOperations(ops, limit)
}

// transactOperations performs operations that either all read or all write as one transaction.
func (s *Session) transactOperations(ops []kv.Op, limit txn.CopyLimit) ([]node.Reply, error) {
	began := time.Now()
	writes := ops[0].Verb.IsWrite()
	if writes {
		s.request.noteOps(ops)
		s.Notifications.Prepare(ops)
	}
	answer, err := s.sendOperations(ops, limit)
	if writes && command.MayHaveCommitted(err) {
		s.Unrepeatable = true
	}
	if err != nil {
		return nil, err
	}
	replies := txn.MultiKeyReplies(ops, answer)
	s.finishOperations(ops, replies, began)
	return replies, nil
}

// finishOperations counts operations that have not passed the node's entry for clients, and sends their keyspace events.
func (s *Session) finishOperations(ops []kv.Op, replies []node.Reply, began time.Time) {
	s.Transactions.CountRequests(len(ops), began)
	s.report(ops, replies)
}

// sendOperations returns the answer to the transaction of some operations.
func (s *Session) sendOperations(ops []kv.Op, limit txn.CopyLimit) (txn.Answer, error) {
	req := txn.MultiKeyRequest(ops)
	if wait := s.Admission.tryWeighed(s.Transactions.WorkOf(&req)); wait != nil {
		s.Admission.await(*wait)
		if s.Admission.Replan != nil {
			s.Admission.Replan()
		}
		req = txn.MultiKeyRequest(ops) // A waiter keeps no copy of its values, and they may have new expiries.
	}
	req.CopyLimit = limit
	began := time.Now()
	for tries := 1; ; tries++ {
		answer, err := s.sendTransaction(req)
		mayRetry := tries < maxSegmentTries && time.Since(began) < s.timeout/4 // Its fallback needs time too.
		if !mayRetry || !txn.SegmentFailed(err) {
			return answer, err
		}
	}
}

// readStored is the first round of a validated read. It reads the first keys, and the following ones whose values arrive
// with those. Given that number, keep returns how many of the replies to keep.
func (s *Session) readStored(ops []kv.Op, first int, keep func(read int) int) []node.Reply {
	s.fetch.stored = true
	defer func() { s.fetch.stored = false }()
	results := s.Start(ops)
	results.Next(first)
	replies := results.replies[:keep(len(results.replies))]
	s.repeat(ops, replies, results.held)
	return replies
}

// validate reports whether the replies of readStored are final. Like the first round, it reads many keys in parts, each
// of which has its own timeout.
func (r *AtomicResults) validate(ops []kv.Op, replies []node.Reply) bool {
	failsAnyway := func(replies []node.Reply) bool {
		return len(ops) == r.counts[0] && slices.ContainsFunc(replies, readFailed)
	}
	if failsAnyway(replies) {
		return true
	}
	for from := 0; from < len(ops); from += maxCallOps {
		to := min(from+maxCallOps, len(ops))
		if !r.validatePart(ops[from:to], replies[from:to]) {
			return false
		}
		if failsAnyway(replies[from:to]) {
			break
		}
	}
	return true
}

func (r *AtomicResults) validatePart(ops []kv.Op, replies []node.Reply) bool {
	ctx := r.s.begin(false)
	defer r.s.end(ctx)
	return r.s.Transactions.ValidateReads(ctx, ops, replies)
}

func readFailed(r node.Reply) bool { return r.Err != nil && !errors.Is(r.Err, kv.ErrNotFound) }
