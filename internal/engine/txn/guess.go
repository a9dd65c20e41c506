package txn

import (
	"context"
	"slices"
	"time"
)

// Scripts compute keys from what they read, and fetching those one by one costs a round trip each. So a
// run that misses a computed key guesses that it is absent, and goes on to find further keys. Its writes
// and its answer are discarded, and it runs again once all those keys are fetched. A wrong guess costs
// only time, so safety depends on nothing in this file.

const (
	// maxIdleYields ends a run that has stopped finding keys, which a wrong guess may have sent into a loop.
	maxIdleYields = 256
	// firstGuess is how many keys a background run fetches one by one before it starts to guess.
	firstGuess = 8
	// maxAhead is how many later runs of a request a batch claims keys for.
	maxAhead = 32
)

type guessMode uint8

const (
	guessNone     guessMode = iota
	guessComputed           // from the first key that nobody has announced
	guessAll
)

// guesses is what a run has guessed.
type guesses struct {
	mode       guessMode
	made       bool
	whole      bool // the program has run to its end, so the trees that it wrote are consistent
	idleYields int
	written    []string // the guessed keys that it tried to write
}

// guess reports whether the run goes on without a key that is not cached.
func (tx *Tx) guess(key []byte) bool {
	g, w := &tx.guesses, tx.w
	known := w.missed.kinds[string(key)] != 0
	if g.mode == guessNone || g.mode == guessComputed && known || tx.err != nil || w.failed[string(key)] != nil {
		return false
	}
	if g.mode, g.made = guessAll, true; !known {
		g.idleYields = 0
		tx.announce(key, missedKey)
	}
	return true
}

// wroteGuessed notes a write that was dropped, because its key is not cached.
func (tx *Tx) wroteGuessed(key []byte) {
	if tx.guesses.made && tx.b != nil {
		tx.guesses.written = append(tx.guesses.written, string(key))
	}
}

func (g *guesses) yield() error {
	if g.idleYields++; g.made && g.idleYields > maxIdleYields {
		return errMissed
	}
	return nil
}

// explore runs requests on the uncommitted writes of first, only to find the keys that they miss. It stops
// when next, which gets the previous run, returns nil. Then it rolls back all the runs, including first.
func (b *batch) explore(ctx context.Context, first *Tx, next func(previous *Tx) *request) {
	runs, began, announced := []*Tx{first}, time.Now(), b.missed.len()
	for previous := first; time.Since(began) < b.allowance.time && b.missed.len()-announced < b.allowance.keys; {
		if previous.err != nil && !previous.guesses.whole {
			previous.rollBack()
		}
		r := next(previous)
		if r == nil {
			break
		}
		trial := *r // the request itself must not change
		var o outcome
		previous, o, _ = b.evaluate(ctx, &trial, guessAll)
		o.result.lease.Release()
		runs = append(runs, previous)
	}
	for _, tx := range slices.Backward(runs) {
		tx.rollBack()
	}
}

// readahead predicts the keys of the requests that write one key, such as a queue's list. Like a file system's,
// it doubles while its predictions are used, and backs off when they are not.
type readahead struct {
	depth      int
	last       string // the last key that it predicted
	missed     time.Time
	skip, wait int // misses until the next try, and after a further failure
}

// next returns for how many later runs to predict keys, after a run has missed one.
func (a *readahead) next(c *cache) int {
	previous, last := a.missed, c.keys[a.last]
	switch a.missed = time.Now(); {
	case a.missed.Sub(previous) > maintainEvery: // unused claims would be released meanwhile
		*a = readahead{missed: a.missed}
	case a.depth > 0 && last != nil && (last.next != nil || last.seq != 0):
		a.depth, a.wait = min(2*a.depth, maxAhead), 0
	case a.depth > 0:
		a.wait = min(2*a.wait+1, maxAhead)
		a.depth, a.skip = 0, a.wait
	case a.skip > 0:
		a.skip--
	default:
		a.depth = 1
	}
	a.last = ""
	return a.depth
}

// predict finds the keys that a request would write if it ran again and again, as a dequeue does, so that
// the batch claims them ahead. tx is its run, which has guessed. predict rolls that back.
func (b *batch) predict(ctx context.Context, r *request, tx *Tx) {
	at := slices.IndexFunc(tx.undo, func(u undo) bool { return !u.slot.page })
	if at < 0 || !tx.guesses.whole || len(tx.guesses.written) == 0 {
		return
	}
	s := tx.undo[at].slot
	if s.readahead == nil {
		s.readahead = new(readahead)
	}
	left, announced := s.readahead.next(b.cache), 0
	b.explore(ctx, tx, func(previous *Tx) *request {
		found := previous.guesses.whole && b.missed.len() > announced
		if written := previous.guesses.written; found && previous != tx && len(written) > 0 {
			b.ahead, s.readahead.last = append(b.ahead, written...), written[0]
		}
		if announced, left = b.missed.len(), left-1; !found || left < 0 {
			return nil
		}
		return r
	})
}

// claimAhead makes the attempt claim the predicted keys, which have just been fetched.
func (b *batch) claimAhead() {
	for _, key := range b.ahead {
		if s := b.cache.keys[key]; s != nil && !s.releasing && b.failed[key] == nil {
			s.wantClaim, s.pinned = true, true
			b.touch(s)
		}
	}
	b.ahead = nil
}

// execute runs the request of a background run until a run has not guessed.
func (g *background) execute() (*Tx, Answer) {
	r, w := &g.template, g.w
	for g.guessAfter = firstGuess; ; {
		tx := &Tx{ctx: g.ctx, w: w, background: g, scope: scope{group: r.group}, id: w.cache.run, meter: backgroundMeter{g.task, g}, woken: r.ticket != 0}
		g.fetches = 0
		answer := tx.execute(r.program, w.l.cfg.Programs[r.program], r.args, r.maxAnswer)
		if !tx.guesses.made {
			return tx, answer
		}
		tx.Reset()
		w.cache.attempt, w.keys, tx.err, tx.guesses = w.cache.attempt+1, nil, nil, guesses{}
		if w.missed.len() <= g.guessAfter { // each key seems to depend on the one before
			g.guessAfter *= 4
		}
		_, _ = tx.Yield() // these two abort the run if its task has failed
		tx.chargeData()
		for isKey := func(key string) bool { return w.missed.kinds[key] == missedKey }; tx.err == nil; {
			at := slices.IndexFunc(w.missed.order, isKey)
			if at < 0 {
				break
			}
			tx.Abort(g.fetch(tx, w.missed.order[at]))
		}
		if tx.err != nil {
			return tx, Answer{}
		}
	}
}
