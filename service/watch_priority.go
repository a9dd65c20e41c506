package service

import (
	"errors"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn"
)

const (
	// After starvedAfter failed EXECs in a row, a connection asks for priority in its next priorityAttempts attempts.
	starvedAfter     = 4
	priorityAttempts = 16
	// maxPriorityKeys is the most keys that such an attempt may watch.
	maxPriorityKeys = 16
)

// watchRetries decides when a connection's WATCH asks for priority over other writers.
type watchRetries struct {
	failures int
	// keys has the stored keys of the last failure, and attempts is how often they may still get priority.
	keys     []string
	attempts int
	// journaled says that the last EXEC needed a journal.
	journaled bool
	// priority is that of the current attempt, or nil.
	priority *txn.Priority
}

// begin precedes the reads of a WATCH. It asks for all keys of the last failure, because further WATCHes may follow.
func (r *watchRetries) begin(s *Session, keys [][]byte) {
	if r.attempts == 0 || r.priority != nil || s.Grant.Check(auth.Write) != nil {
		return
	}
	if !slices.ContainsFunc(keys, func(key []byte) bool { return slices.Contains(r.keys, string(key)) }) {
		return
	}
	// Priority moves the keys into a journal, which must not make them depend on further nodes.
	if !r.journaled && !s.Transactions.JournalsShareAllReplicas() {
		return
	}
	r.attempts--
	r.priority = s.Transactions.Prioritize(s.ctx, r.keys)
	if r.priority == nil {
		*r = watchRetries{}
	}
}

// finish records the outcome of an EXEC with some watched keys, and whether it needed a journal.
func (r *watchRetries) finish(keys map[string]watched, journaled bool, err error) {
	if len(keys) == 0 {
		return
	}
	r.priority = nil
	r.journaled = journaled
	if !errors.Is(err, kv.ErrPrecondition) {
		r.failures = 0
		return
	}
	r.failures++
	if r.failures >= starvedAfter && len(keys) <= maxPriorityKeys {
		r.keys = slices.Sorted(maps.Keys(keys))
		r.attempts = priorityAttempts
	}
}

// abandon releases a priority that no EXEC has used. The connection gets another only after new failures.
func (r *watchRetries) abandon(s *Session) {
	if r.priority != nil {
		r.priority.Release(s.ctx)
		*r = watchRetries{}
	}
}
