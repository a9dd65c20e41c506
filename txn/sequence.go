package txn

import (
	"context"
	"encoding/binary"
	"maps"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
)

// A sequence is one request that holds several transactions, its parts. They run in order, each with its own
// limits, and share a commit. It stops before the first part that fails or does not fit into the batch, and
// answers for those before. Its caller sends the rest only once it has that answer. So no part can overtake
// another, and a takeover treats a sequence like any other request.
//
// Its first argument has the name of the parts' program and their argument counts. All their arguments follow.

// Sequence returns the request that runs a program once for each list of arguments. Its answer is for Answers.
// It does not wait for a journal that is down, because its parts may have other routes.
func Sequence(program string, parts [][][]byte) Request {
	var header Encoder
	header.Text(program)
	args := [][]byte{nil}
	for _, part := range parts {
		header.Int(len(part))
		args = append(args, part...)
	}
	args[0] = header
	return Request{Program: format.SequenceProgram, Args: args, Detour: origin.Fail}
}

// Answers returns the answers of the parts of a sequence that have run, which may be none. The others have
// changed nothing.
func Answers(answer []byte) (answers [][]byte) {
	for d := Decode(answer); d.More(); {
		answers = append(answers, d.Bytes())
	}
	return answers
}

// Spare reports whether a group's executor should be given work that does not need it: it is reachable and not
// busy, and its journal is safe from eviction. It may ask the executor.
func (l *Layer) Spare(ctx context.Context, g Group) bool {
	const (
		// busyCalls is the number of requests in progress from which a node adds no optional ones.
		busyCalls = 8
		// answeredFor is how long a reply shows that the executor is there.
		answeredFor  = time.Second
		probeTimeout = 200 * time.Millisecond
		// probeRoundTrips allows for a new session at a distant executor.
		probeRoundTrips = 4
	)
	o := l.client.For(g)
	load := o.Load()
	if load.Calls >= busyCalls || l.cfg.Lossy {
		return false
	}
	if time.Since(load.Exchanged) < answeredFor {
		return !load.Failed
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout+probeRoundTrips*l.node.Distance())
	defer cancel()
	_, err := o.Do(ctx, Sequence("", nil))
	return err == nil
}

// sequence is the progress of a sequence in one attempt.
type sequence struct {
	request *session.Request
	// outcome is the index of its outcome in the attempt.
	outcome int
	// parts has those that have not run.
	parts []session.Request
	// spent and keys count against one allowance for all parts.
	spent time.Duration
	keys  int
}

// startSequence decides a sequence with an empty answer, to which its parts then add.
func (b *batch) startSequence(r *session.Request) *sequence {
	q := &sequence{request: r, outcome: len(b.outcomes), parts: partsOf(r)}
	b.addOutcome(outcome{request: r, result: format.Result{ID: r.ID}})
	return q
}

func partsOf(r *session.Request) []session.Request {
	if len(r.Args) == 0 {
		return nil
	}
	var parts []session.Request
	header := Decode(r.Args[0])
	args := r.Args[1:]
	program := header.Text()
	for header.More() {
		n := header.Int()
		if n < 0 || n > len(args) {
			break
		}
		parts = append(parts, session.Request{
			Request:  format.Request{Program: program, Args: args[:n:n], Group: r.Group, LeavesNoClaims: r.LeavesNoClaims},
			Deadline: r.Deadline,
			Err:      r.Err,
		})
		args = args[n:]
	}
	return parts
}

// continueSequence runs a sequence's next parts. With mayMiss, it may report that it can go on after a shared fetch.
func (b *batch) continueSequence(ctx context.Context, q *sequence, mayMiss bool) (missed bool) {
	if err := b.checkCopyLimit(q.request, mayMiss); err != nil {
		if whole := &b.outcomes[q.outcome]; len(whole.result.Data) == 0 { // No part has run.
			*whole = failure(q.request, err)
		}
		return false
	}
	for len(q.parts) > 0 && b.hasSpaceFor(q) {
		began := time.Now()
		usedKeys := len(b.keys)
		announced := b.missed.Len()
		ev := b.evaluatePart(ctx, q)
		tx := ev.tx
		if tx.ending() == endMissed && mayMiss {
			b.exploreParts(ctx, tx, q.parts[1:])
			return true
		}
		if tx.ending() != endDone {
			tx.rollBack()
			b.missed.Truncate(announced)
			return false
		}
		b.includePart(q, &ev)
		q.spent += time.Since(began)
		q.keys += len(b.keys) - usedKeys
		q.parts = q.parts[1:]
		b.serveWaiters(ctx, b.appendWoken(nil, tx, q.request))
	}
	return false
}

func (b *batch) hasSpaceFor(q *sequence) bool {
	return q.spent < b.allowance.time && q.keys < b.allowance.keys && b.bytes <= batchBytes
}

// evaluatePart runs the next part, and adds its time and its groups to the sequence's.
func (b *batch) evaluatePart(ctx context.Context, q *sequence) evaluation {
	part := &q.parts[0]
	// The whole answer stays small, so it needs no lease.
	part.MaxAnswer = work.Free - binary.MaxVarintLen32 - len(b.outcomes[q.outcome].result.Data)
	ev := b.evaluate(ctx, part, guessAll)
	ev.result.Lease.Release()

	r := q.request
	if part.Groups != nil && r.Groups == nil {
		r.Groups = map[Group]bool{}
	}
	maps.Copy(r.Groups, part.Groups)
	r.Times.Running += part.Times.Running
	part.Times = work.Times{}
	return ev
}

// exploreParts finds the keys that the parts after a run will miss, so that one fetch gets them all.
func (b *batch) exploreParts(ctx context.Context, tx *Tx, rest []session.Request) {
	b.explore(ctx, tx, func(*Tx) *session.Request {
		if len(rest) == 0 {
			return nil
		}
		next := &rest[0]
		next.MaxAnswer = work.Free
		rest = rest[1:]
		return next
	})
}

// includePart adds a successful run of the next part to the sequence's outcome.
func (b *batch) includePart(q *sequence, ev *evaluation) {
	b.include(ev, &q.parts[0])
	b.includePublication(ev.tx, q.request)
	whole := &b.outcomes[q.outcome]
	answers := Encoder(whole.result.Data)
	if len(answers) > 0 {
		b.extraParts++
	}
	answers.Bytes(ev.result.Answer().Join())
	whole.result.Data = answers
	whole.attached = whole.attached || ev.tx.attached
	if ev.tx.wrote() {
		whole.wrote = true
		whole.writtenBytes += ev.tx.used.written
	}
}
