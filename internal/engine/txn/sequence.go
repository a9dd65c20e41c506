package txn

import (
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// A sequence is one request that holds several transactions, its parts. They run in order, each with its own
// limits, and share a commit. It stops before the first part that fails or does not fit into the batch, and
// answers for those before. Its caller sends the rest only once it has that answer. So no part can overtake
// another, and a takeover treats a sequence like any other request.

// sequenceProgram takes the name of its parts' program with their argument counts, and then all arguments.
// It answers with the answers of its first parts.
const sequenceProgram = "sequence"

// Sequence returns the request that runs a program once for each list of arguments. Its answer is for Answers.
func Sequence(program string, parts [][][]byte) Request {
	var header Encoder
	header.Text(program)
	args := [][]byte{nil}
	for _, part := range parts {
		header.Int(len(part))
		args = append(args, part...)
	}
	args[0] = header
	return Request{Program: sequenceProgram, Args: args}
}

// Answers returns the answers of the parts of a sequence that have run, which may be none. The others have
// changed nothing.
func Answers(answer []byte) (answers [][]byte) {
	for d := Decode(answer); d.More(); {
		answers = append(answers, d.Bytes())
	}
	return answers
}

// sequence is the progress of a sequence in one attempt.
type sequence struct {
	attempt uint64
	parts   []request // those that have not run
	outcome int       // its index in the attempt
	// It has one allowance for all parts:
	spent time.Duration
	keys  int
}

func (b *batch) startSequence(r *request) *sequence {
	q := &sequence{attempt: b.cache.attempt, outcome: len(b.outcomes)}
	if len(r.args) > 0 {
		header, args := Decode(r.args[0]), r.args[1:]
		for program := header.Text(); header.More(); {
			n := header.Int()
			if n < 0 || n > len(args) {
				break
			}
			q.parts = append(q.parts, request{wireRequest: wireRequest{program: program, args: args[:n:n], group: r.group}, deadline: r.deadline, err: r.err})
			args = args[n:]
		}
	}
	r.settled, b.outcomes = b.cache.attempt, append(b.outcomes, outcome{request: r, result: result{id: r.id}})
	return q
}

// runSequence runs a sequence's next parts, and reports whether it can go on after a fetch. mayMiss says
// that there will be one.
func (b *batch) runSequence(ctx context.Context, r *request, mayMiss bool) (missed bool) {
	if r.sequence == nil || r.sequence.attempt != b.cache.attempt {
		r.sequence = b.startSequence(r)
	}
	q := r.sequence
	for ; len(q.parts) > 0 && q.spent < b.allowance.time && q.keys < b.allowance.keys && b.bytes <= batchBytes; q.parts = q.parts[1:] {
		part, began, keys, announced := &q.parts[0], time.Now(), len(b.keys), b.missed.len()
		// The whole answer stays small, so it needs no lease.
		part.maxAnswer = work.Free - binary.MaxVarintLen32 - len(b.outcomes[q.outcome].result.data)
		tx, o, growth := b.evaluate(ctx, part, guessAll)
		if part.groups != nil && r.groups == nil {
			r.groups = map[Group]bool{}
		}
		maps.Copy(r.groups, part.groups)
		r.times.Running, part.times = r.times.Running+part.times.Running, work.Times{}
		o.result.lease.Release()
		if errors.Is(tx.err, errMissed) && mayMiss {
			rest := q.parts
			b.explore(ctx, tx, func(*Tx) *request {
				if rest = rest[1:]; len(rest) == 0 {
					return nil
				}
				rest[0].maxAnswer = work.Free
				return &rest[0]
			})
			return true
		}
		if tx.err != nil || tx.block != nil {
			tx.rollBack()
			b.missed.truncate(announced)
			break
		}
		o.wrote = len(tx.undo) > 0
		b.add(tx, &o, growth)
		whole := &b.outcomes[q.outcome]
		b.parts += min(1, len(whole.result.data))
		(*Encoder)(&whole.result.data).Bytes(o.result.answer().Join())
		whole.wrote = whole.wrote || o.wrote
		q.spent, q.keys = q.spent+time.Since(began), q.keys+len(b.keys)-keys
		b.serveWaiters(ctx, b.awaited(nil, tx, r))
	}
	return false
}

const (
	// busyCalls is the number of requests in progress from which a node adds no optional ones.
	busyCalls = 8
	// A reply shows for answeredFor that the executor is there. A probe may take probeTimeout.
	answeredFor, probeTimeout = time.Second, 200 * time.Millisecond
)

// RunsSequences reports whether all members can run a sequence.
func (l *Layer) RunsSequences() bool { return l.running() && l.cfg.Upgraded() }

// Spare reports whether a group's executor should be given work that does not need it: it is reachable and not
// busy, and its journal is safe from eviction. It may ask the executor.
func (l *Layer) Spare(ctx context.Context, g Group) bool {
	o := l.home(g).origin
	o.mu.Lock()
	calls := 0
	for at := range l.endpoints.all() {
		calls += len(at.origin.calls)
	}
	busy := calls-int(l.stats.blocked.Load()) >= busyCalls
	recent, failed := time.Since(o.exchanged) < answeredFor, o.lastErr != nil
	o.mu.Unlock()
	if busy || l.cfg.Lossy || recent {
		return !busy && !l.cfg.Lossy && !failed
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	_, err := o.at.do(ctx, Sequence("", nil))
	return err == nil
}
