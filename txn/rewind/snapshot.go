package rewind

import (
	"cmp"
	"context"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
)

// A stamp is what an executor's hybrid logical clock reads as a transaction takes effect. Messages carry those clocks,
// so the stamps of a key's transactions never fall, even if the key moves between journals. A snapshot shows the
// transactions up to one stamp, its cut.

const (
	// channel keeps the messages from waiting behind transactions and exports, which use the lower channels.
	channel = claim.Journals + 1
	// answerTimeout is how long a listing waits for an executor. Without the answer, it relies on the journal's head.
	answerTimeout = time.Second
)

var errNoExecutor = errors.New("the journal has another executor, or none")

// snapshot is the listing node's side of a snapshot. It can be opened again after it was closed.
type snapshot struct {
	reader                *Reader
	lister                node.Lister
	span                  node.Span
	withValues, onlyNames bool

	id uint64
	// asked has the executors that may have opened it, and saving those that have saved all keys so far.
	asked, saving []executor
}

// send returns the executors that have answered a request, and their answers.
func (s *snapshot) send(ctx context.Context, to []executor, req request) (answered []executor, answers []answer) {
	self := s.reader.Node.Name()
	options := ask.Options[executor]{
		Timeout: timelimit.Of(answerTimeout),
		Inline:  func(e executor) bool { return e.member == self },
	}
	req.snapshot = s.id
	replies := ask.All(ctx, to, options, func(ctx context.Context, e executor) (answer, error) {
		var data []byte
		var err error
		switch message := req.encode(e); e.member {
		case "":
			err = errNoExecutor
		case self:
			data, err = s.reader.Receive(ctx, message)
		default:
			data, err = s.reader.Node.SendOn(ctx, e.member, channel, message)
		}
		if err != nil {
			return answer{}, err
		}
		return decodeAnswer(data)
	})
	for _, reply := range replies {
		if reply.Err == nil {
			answered = append(answered, reply.Member)
			answers = append(answers, reply.Answer)
		}
	}
	return answered, answers
}

// probe returns the executors that respond. wereQuiet says that none has committed a key of the span since a time.
func (s *snapshot) probe(ctx context.Context, executors []executor, since time.Time) (responsive []executor, wereQuiet bool) {
	responsive, answers := s.send(ctx, executors, request{action: probe, span: s.span})
	elapsed := time.Since(since)
	hasWritten := func(a answer) bool { return a.quietFor <= elapsed }
	allHaveAnswered := len(responsive) == len(executors)
	return responsive, allHaveAnswered && !slices.ContainsFunc(answers, hasWritten)
}

// open makes executors save keys. Each transaction up to the cut has claimed all its keys by the time that it returns.
func (s *snapshot) open(ctx context.Context, executors []executor) {
	s.id = rand.Uint64()
	s.asked = executors
	req := request{action: open, span: s.span, withValues: s.withValues, onlyNames: s.onlyNames, lifetime: format.RequestTimeout}
	if deadline, ok := ctx.Deadline(); ok {
		req.lifetime = max(0, time.Until(deadline))
	}
	if s.hasOneJournal() {
		req.action = openAndCut
		s.saving, _ = s.send(ctx, executors, req)
		return
	}
	opened, answers := s.send(ctx, executors, req)
	var highest uint64
	for _, a := range answers {
		highest = max(highest, a.stamp)
	}
	s.saving, _ = s.send(ctx, opened, request{action: cut, stamp: highest})
}

// hasOneJournal reports whether the order of commits is known without comparing stamps.
func (s *snapshot) hasOneJournal() bool { return len(s.asked) == 1 }

func (s *snapshot) close(ctx context.Context) {
	s.send(context.WithoutCancel(ctx), s.asked, request{action: forget})
}

// list implements [node.PageSource].
func (s *snapshot) list(ctx context.Context, req node.ListRequest) (node.Page, error) {
	req.Rewind = s.rewind
	return s.lister.List(ctx, req)
}

// rewind returns the keys of a span that was just scanned, as they were before the transactions after the cut.
//
// It leaves out the transactions that the scan cannot have seen. One of those could have saved a key with the write of
// another journal's transaction, which had not committed yet when that journal answered.
func (s *snapshot) rewind(ctx context.Context, scanned node.Span) node.Past {
	req := request{action: collect, span: scanned, stamp: math.MaxUint64}
	if !s.hasOneJournal() {
		req.stamp = s.reader.Node.AdvanceClock(0)
	}
	var answers []answer
	s.saving, answers = s.send(ctx, s.saving, req)

	var past node.Past
	var saved []savedKey
	for _, a := range answers {
		past.End = scanned.Order.Direction().Earlier(past.End, a.end)
		saved = append(saved, a.keys...)
	}
	slices.SortFunc(saved, func(a, b savedKey) int { return cmp.Or(cmp.Compare(a.stamp, b.stamp), a.Version.Compare(b.Version)) })
	isTaken := make(map[string]bool, len(saved))
	for _, k := range saved {
		if !isTaken[string(k.Key)] {
			isTaken[string(k.Key)] = true
			past.Entries = append(past.Entries, k.ScanEntry)
		}
	}
	return past
}

// covers reports whether each journal has either saved its keys under one executor, or has written none.
func (s *snapshot) covers(before, after heads) bool {
	for _, h := range after {
		if h.mayHaveWritten(before.of(h.journal)) && !slices.Contains(s.saving, h.executor) {
			return false
		}
	}
	return true
}
