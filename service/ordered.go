package service

import (
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// This file keeps the Order of pipelined commands on the route PerKey, without a round trip for each.
//
//  1. Reads are sent together, and validated like those of an MGET. From the first key that has changed or that needs
//     an executor, the others follow the rules for writes.
//  2. Writes that would need many turns run as one transaction. Taking effect at once satisfies every order.
//     A write to a large value divides the transaction, and runs in turn; see copy_limit.go.
//  3. Other writes run in turn. So do those on a nearly full store, and those whose transaction has failed without
//     changing anything, whatever the cause. Each then depends only on its key; see outage.go.
//  4. On a single node in memory, a turn needs no round trip. So all commands run in turn there, until one needs an executor.

// minJointTurns is the number of turns from which one transaction is quicker.
const minJointTurns = 4

// worthTransaction reports whether pipelined commands that would take so many turns should run as one transaction.
func (s *Session) worthTransaction(turns int, writes bool) bool {
	if turns < minJointTurns {
		return false
	}
	return !writes || !s.Transactions.NearlyFull()
}

// OrderedResults performs the operations of pipelined commands in the session's Order, as its caller asks for them.
type OrderedResults struct {
	s *Session
	// ops has the operations that Next has not returned yet.
	ops []kv.Op
	// large marks those that have large values. It is nil until there is one.
	large []bool
	// The first of them either have their replies, or are the inTurn operations that are left of turn.
	replies []node.Reply
	turn    Results
	inTurn  int
	// These are set while rules 1, 2 and 4 apply.
	validates, transacts, immediate bool

	outage outage
}

// StartOrdered returns the results of planned commands that have one operation each, and that either all read or all
// write. It performs none yet.
func (s *Session) StartOrdered(ops []kv.Op) *OrderedResults {
	enabled := s.Transactions.Enabled() == nil
	return &OrderedResults{
		s:         s,
		ops:       ops,
		validates: enabled && ops[0].Verb == kv.Get,
		transacts: enabled,
		immediate: enabled && s.Transactions.Immediate(),
	}
}

// Exhausted reports whether Next will have to start further operations.
func (r *OrderedResults) Exhausted() bool { return len(r.replies) == 0 && r.inTurn == 0 }

// Next returns the next operation with its reply. It may free those that it returned before.
func (r *OrderedResults) Next() ([]kv.Op, []node.Reply) {
	for r.Exhausted() {
		r.replies = nil // The previous values must not stay in memory meanwhile.
		r.turn = Results{}
		r.s.Release()
		r.advance()
	}
	op := r.ops[:1]
	r.ops = r.ops[1:]
	if r.large != nil {
		r.large = r.large[1:]
	}
	if r.inTurn > 0 {
		return r.nextOfTurn()
	}
	reply := r.replies[:1]
	r.replies = r.replies[1:]
	return op, reply
}

func (r *OrderedResults) nextOfTurn() ([]kv.Op, []node.Reply) {
	r.inTurn--
	began := time.Now()
	op, reply := r.turn.Next(1)
	r.outage.note(op[0].Key, reply[0].Err, began)
	r.immediate = r.immediate && !r.s.Transactions.Expects(&op[0])
	return op, reply
}

// Abandon fails the remaining operations with an error reply. None of them may have started.
func (r *OrderedResults) Abandon(err error) { r.replies = failed(r.ops, err) }

// advance starts the first operations, or else rules out one way to do so.
func (r *OrderedResults) advance() {
	switch {
	case r.outage.began():
		r.advanceInOutage()
	case r.immediate:
		r.startTurn(1)
	default:
		r.advanceBy(r.s.Order.schedule(r.ops))
	}
}

// advanceBy applies rules 1 to 3, given the schedule of the remaining operations.
func (r *OrderedResults) advanceBy(all schedule) {
	s := r.s
	switch {
	case all.count == 1:
		r.startTurn(len(r.ops))
	case r.validates:
		r.readValidated(all.leads)
	case s.Order == WithinSlot && all.count < minJointTurns && !slices.ContainsFunc(r.ops, returnsData):
		r.replies = s.performTurns(r.ops, all)
	default:
		size := r.jointSize()
		if r.transacts && size > 0 && s.worthTransaction(slices.Max(all.turns[:size])+1, r.ops[0].Verb.IsWrite()) {
			r.transact(r.ops[:size])
		} else {
			r.startTurn(all.start())
		}
	}
}

func returnsData(op kv.Op) bool { return command.ReturnsData(&op) }

// startTurn sends the first operations to their keys.
func (r *OrderedResults) startTurn(n int) {
	r.turn = r.s.Start(r.ops[:n])
	r.inTurn = n
}

// advanceInOutage starts the first operation, or fails it if its key is unavailable.
func (r *OrderedResults) advanceInOutage() {
	if err := r.outage.check(r.s, r.ops); err != nil {
		r.replies = failed(r.ops[:1], err)
	} else {
		r.startTurn(1)
	}
}

// readValidated applies rule 1.
func (r *OrderedResults) readValidated(leads []bool) {
	s := r.s
	began := time.Now()
	replies := s.readStored(r.ops, 1, func(read int) int { return read })
	ctx := s.begin(false)
	final := s.Transactions.ValidateOrder(ctx, r.ops[:len(replies)], replies, leads)
	s.end(ctx)
	r.validates = final == len(replies)
	clear(replies[final:])
	r.replies = replies[:final]
	s.finishOperations(r.ops[:final], r.replies, began)
}

// jointSize returns how many of the first operations fit into a transaction.
func (r *OrderedResults) jointSize() int {
	if r.ops[0].Verb == kv.Get {
		return countFitting(r.ops[:r.s.partSize(r.ops)])
	}
	if first := slices.Index(r.large, true); first >= 0 {
		return countFitting(r.ops[:first])
	}
	return countFitting(r.ops)
}

// transact applies rule 2.
func (r *OrderedResults) transact(ops []kv.Op) {
	limit := limitOperations(ops, maxCopiedBytes)
	err := r.s.Guard(func() (err error) {
		r.replies, err = r.s.transactOperations(ops, limit.CopyLimit)
		return err
	})
	if err == nil {
		return
	}
	if large := limit.exceededBy(err); large != nil {
		r.markLarge(large)
		return
	}
	r.transacts = false
	if ops[0].Verb.IsWrite() && command.MayHaveCommitted(err) {
		r.replies = failed(ops, err)
	}
}

func (r *OrderedResults) markLarge(indexes []int) {
	if r.large == nil {
		r.large = make([]bool, len(r.ops))
	}
	for _, i := range indexes {
		r.large[i] = true
	}
}

// performTurns performs all turns of operations whose replies are small. The turns of different slots share their rounds.
func (s *Session) performTurns(ops []kv.Op, plan schedule) []node.Reply {
	replies := make([]node.Reply, len(ops))
	for turn := range plan.count {
		var indexes []int
		var together []kv.Op
		for i := range ops {
			if plan.turns[i] == turn {
				indexes = append(indexes, i)
				together = append(together, ops[i])
			}
		}
		for n, reply := range s.performAll(together) {
			replies[indexes[n]] = reply
		}
	}
	return replies
}
