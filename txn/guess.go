package txn

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/txn/cache"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// Scripts compute keys from what they read, and fetching those one by one costs a round trip each. So a
// run that misses a computed key guesses that it is absent, and goes on to find further keys. Its writes
// and its answer are discarded, and it runs again once all those keys are fetched. A wrong guess costs
// only time, so safety depends on nothing in this file.

// maxIdleYields ends a run that has stopped finding keys, which a wrong guess may have sent into a loop.
const maxIdleYields = 256

// guessMode says which missing keys a run guesses about.
type guessMode uint8

const (
	guessNone guessMode = iota
	// guessComputed becomes guessAll at the first key that nobody has announced.
	guessComputed
	guessAll
)

// guesses is what a run has guessed.
type guesses struct {
	mode guessMode
	made bool
	// whole is set if the program has run to its end, so that the trees which it wrote are consistent.
	whole bool
	// idleYields counts the yields since the run last found a new key.
	idleYields int
	// written has the guessed keys that a run in a batch has tried to write.
	written []string
}

// Guessed reports whether the run has assumed that a key is absent, so that it will be repeated.
func (tx *Tx) Guessed() bool { return tx.guesses.made }

// guess reports whether the run goes on without a key that is not cached.
func (tx *Tx) guess(key []byte) bool {
	g := &tx.guesses
	if g.mode == guessNone || tx.err != nil || tx.w.failed[string(key)] != nil {
		return false
	}
	announced := tx.w.missed.Has(key)
	if g.mode == guessComputed && announced {
		return false
	}
	g.mode = guessAll
	g.made = true
	if !announced {
		g.idleYields = 0
		tx.announce(key, storage.Key)
	}
	return true
}

// wroteGuessed notes a write that was dropped, because its key is not cached.
func (tx *Tx) wroteGuessed(key []byte) {
	if tx.guesses.made && !tx.InBackground() {
		tx.guesses.written = append(tx.guesses.written, string(key))
	}
}

// yield returns an error once the run has guessed, and has found nothing new for long.
func (g *guesses) yield() error {
	g.idleYields++
	if g.made && g.idleYields > maxIdleYields {
		return errMissed
	}
	return nil
}

// explore runs requests on the uncommitted writes of first, only to find the keys that they miss. It stops
// when next, which gets the previous run, returns nil. Then it rolls back all the runs, including first.
func (b *batch) explore(ctx context.Context, first *Tx, next func(previous *Tx) *session.Request) {
	began := time.Now()
	announced := b.missed.Len()
	runs := []*Tx{first}
	for time.Since(began) < b.allowance.time && b.missed.Len()-announced < b.allowance.keys {
		previous := runs[len(runs)-1]
		if previous.err != nil && !previous.guesses.whole {
			previous.rollBack()
		}
		r := next(previous)
		if r == nil {
			break
		}
		trial := *r // the request itself must not change
		ev := b.evaluate(ctx, &trial, guessAll)
		ev.result.Lease.Release()
		runs = append(runs, ev.tx)
	}
	for _, tx := range slices.Backward(runs) {
		tx.rollBack()
	}
}

// predict finds the keys that a request would write if it ran again and again, as a dequeue does, so that the
// batch claims them ahead. tx is its run, which has guessed.
func (b *batch) predict(ctx context.Context, r *session.Request, tx *Tx) {
	if len(tx.keyWrites) == 0 || !tx.guesses.whole || len(tx.guesses.written) == 0 {
		return
	}
	k := tx.keyWrites[0].key
	if k.Readahead == nil {
		k.Readahead = new(cache.Readahead)
	}
	left := k.Readahead.Next(b.cache)
	announced := 0
	b.explore(ctx, tx, func(previous *Tx) *session.Request {
		if !previous.guesses.whole || b.missed.Len() <= announced {
			return nil
		}
		announced = b.missed.Len()
		if written := previous.guesses.written; previous != tx && len(written) > 0 {
			b.predicted = append(b.predicted, written...)
			k.Readahead.Last = written[0]
		}
		if left == 0 {
			return nil
		}
		left--
		return r
	})
}

// claimPredicted makes the attempt claim the predicted keys, which have just been fetched.
func (b *batch) claimPredicted() {
	for _, name := range b.predicted {
		if k := b.cache.Keys[name]; k != nil && !k.Leaving() && b.failed[name] == nil {
			k.WantClaim = true
			k.Pinned = true
			b.touch(k)
		}
	}
	b.predicted = nil
}
