package service

import (
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// Results performs operations on stored keys in parts that fit into memory, as its caller asks for them.
// The operations on one key take effect in order.
type Results struct {
	s       *Session
	ops     []kv.Op      // not yet released
	unsent  []kv.Op      // the end of ops
	replies []node.Reply // of the other ops
	held    int          // bytes of their values
	read    int          // bytes of all values so far, during Command
	taken   int          // how many of ops the last Next has returned
	leases  int          // how many of the session's leases outlive those
}

// Start returns the results of operations whose permissions have been checked. It performs none yet.
func (s *Session) Start(ops []kv.Op) Results { return Results{s: s, ops: ops, unsent: ops} }

// Next returns the next n operations with their replies, and frees those that it returned before.
func (r *Results) Next(n int) ([]kv.Op, []node.Reply) {
	s := r.s
	if r.taken > 0 {
		clear(r.replies[:r.taken])
		r.ops = r.ops[r.taken:]
		r.replies = r.replies[r.taken:]
		if len(r.replies) == 0 {
			r.held = 0
			r.leases = 0
		}
		s.work.results().Truncate(r.leases)
	}
	for n > len(r.replies) {
		more, size := s.performPart(r.unsent, r.held)
		more = failRest(r.withinLimit(more), r.unsent[:n-len(r.replies)])
		r.unsent = r.unsent[len(more):]
		if len(more) < n {
			s.fetch.value = nil // it may hold one of the values
		}
		if len(r.replies) == 0 && len(more) >= n {
			r.replies = more
		} else {
			r.replies = append(r.replies, more...)
			clear(more)
		}
		r.held += size
	}
	r.taken = n
	r.leases = s.work.results().Len()
	s.repeat(r.ops, r.replies[:n], r.held)
	return r.ops[:n], r.replies[:n]
}

// withinLimit returns the replies for a part, or fails all remaining reads once a Command whose reply
// must be encoded has read too much.
func (r *Results) withinLimit(part []node.Reply) []node.Reply {
	if r.s.trace == nil || r.s.Copies == 0 || r.unsent[0].Verb != kv.Get {
		return part
	}
	for i := range part {
		r.read += len(part[i].Entry.Value)
	}
	if r.read > r.s.Reply {
		return failed(r.unsent, validate.Errorf(client.ErrTooLarge,
			"the command reads more than the limit of %d bytes; name fewer keys, or use a batch", r.s.Reply))
	}
	return part
}

// performAll performs operations on stored keys. Its results stay valid until Release.
func (s *Session) performAll(ops []kv.Op) []node.Reply {
	if len(ops) == 0 {
		return nil
	}
	results := s.Start(ops)
	if ops[0].Verb != kv.Get && ops[0].Verb != kv.Update {
		results.held = s.Held() // the values that were read for these writes
	}
	_, replies := results.Next(len(ops))
	s.fetch.value = nil
	if len(ops) == 1 {
		replies = slices.Clone(replies)
	}
	s.trace.operations(ops, replies)
	return replies
}

// partSize returns how many of ops are performed at once.
func (s *Session) partSize(ops []kv.Op) int {
	most := s.reads.maxValues()
	// Reads beside a write cannot be repeated, so they must fit however large they are.
	if s.fetch.separate && slices.ContainsFunc(ops[:min(len(ops), most)], func(op kv.Op) bool { return op.Verb.IsWrite() }) {
		most = min(most, max(1, int(s.Memory.Size()/2)/s.Value))
	}
	n := 0
	for i := range ops {
		if command.ReturnsData(&ops[i]) {
			n++
		}
		if n == most || i+1 == maxCallOps {
			return i + 1
		}
	}
	return len(ops)
}

var errUndone = errors.New("the operation must run alone")

// performPart performs the first part of ops. If it has several of one kind, those that need much time or
// memory at the executor are left undone, for repeat. They could otherwise wait for each other's memory.
func (s *Session) performPart(ops []kv.Op, held int) (replies []node.Reply, bytes int) {
	part := ops[:s.partSize(ops)]
	h := s.work.results()
	h.Brief = len(part) > 1 && allReturnData(part, part[0].Verb)
	// Many clients can start to read large values before the first of them has seen one.
	if h.Brief && part[0].Verb == kv.Get {
		if capacity := s.pool.Capacity(); len(part)*s.Value > capacity/16 {
			h.MaxRead = capacity / 128
		}
	}
	replies, bytes = s.perform(part, held)
	anyUndone := false
	for i := 0; h.Brief && i < len(replies); i++ {
		switch err := replies[i].Err; {
		case err == nil, err == kv.ErrNotFound: //nolint:errorlint // fast path
		case i > 0 && errors.Is(err, peer.ErrLater):
			clear(replies[i:])
			replies = replies[:i]
			s.reads.atOnce = min(s.reads.atOnce, 2*i)
		case errors.Is(err, work.ErrBusy), errors.Is(err, peer.ErrLater):
			replies[i].Err = errUndone
			anyUndone = true
		}
	}
	if anyUndone && part[0].Verb == kv.Get {
		undoLaterReads(part, replies)
	}
	h.Brief = false
	h.MaxRead = 0
	return replies, bytes
}

// undoLaterReads drops the replies of the reads that follow an undone one on their key. That one will be
// repeated, and may then get a newer value.
func undoLaterReads(reads []kv.Op, replies []node.Reply) {
	undoneKeys := map[string]bool{}
	for i := range replies {
		switch key := reads[i].Key; {
		case undoneKeys[string(key)]:
			replies[i] = node.Reply{Result: kv.Result{Err: errUndone}}
		case errors.Is(replies[i].Err, errUndone):
			undoneKeys[string(key)] = true
		}
	}
}

// allReturnData reports whether all operations have the given verb and return data.
func allReturnData(ops []kv.Op, verb kv.Verb) bool {
	for i := range ops {
		if ops[i].Verb != verb || !command.ReturnsData(&ops[i]) {
			return false
		}
	}
	return true
}

// repeat runs the operations of one command that performPart has left undone.
func (s *Session) repeat(ops []kv.Op, replies []node.Reply, held int) {
	var refused error
	for i := range replies {
		switch {
		case replies[i].Err != errUndone: //nolint:errorlint // it is never wrapped
		case refused != nil:
			replies[i].Err = refused
		default:
			s.fetch.value = nil // it may hold another reply's value
			alone, _ := s.perform(ops[i:i+1], held)
			replies[i] = alone[0]
			s.fetch.value = nil
			refused = memoryRefusal(alone)
			clear(alone)
		}
	}
}

// memoryRefusal returns the error of the last reply, if that is for lack of memory.
func memoryRefusal(replies []node.Reply) error {
	err := replies[len(replies)-1].Err
	if err != nil && (errors.Is(err, ErrMemory) || errors.Is(err, work.ErrBusy) || errors.Is(err, work.ErrTooLarge)) {
		return err
	}
	return nil
}

// failRest fails a command's remaining operations once a part of them got no memory, so that it does
// not wait again for each further part. ops starts with that part.
func failRest(part []node.Reply, ops []kv.Op) []node.Reply {
	if len(part) < len(ops) {
		if err := memoryRefusal(part); err != nil {
			return append(part, failed(ops[len(part):], err)...)
		}
	}
	return part
}
