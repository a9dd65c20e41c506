package pebblekv

import (
	"cmp"
	"sync"
)

// If CPUs are idle, a large piece is divided into shares, whose batches are built and inserted concurrently:
//
//  1. The piece decides what its size decides otherwise: whether it is a bulk write, a load or dense. Its shares together
//     take no more memory than its one batch would.
//  2. A share has whole partitions. So a key's entries stay in order, and an observer sees each partition change once.
//  3. The piece's writer locks all keys, and syncs the log once for all shares. No reader sees any of them before that.
//  4. A crash before the sync may keep any of the shares. Each is consistent, because it has its own counts and indexes.

// leastShare is the number of entries that is worth another CPU.
const leastShare = 48

// share is a part of a piece, with a batch of its own.
type share struct {
	*work
	err error // why its batch was not committed
}

// commitShared applies a large piece, in shares if CPUs are idle.
func (w *work) commitShared(places []place) error {
	sharers := w.enlistSharers(len(places)/leastShare - 1)
	if sharers == 0 {
		return w.commitPiece(places, (*work).applyKey)
	}
	w.lock(places)
	defer w.unlock()
	shares := w.divide(places, 1+sharers)
	inParallel(shares, func(s *share) { s.err = s.stageShare(len(places)) })
	release := w.sums.Hold()
	defer release()
	inParallel(shares, func(s *share) {
		if s.err == nil {
			s.err = s.sendShare()
		}
	})
	w.sharers.Release(int64(sharers))
	return w.settleShares(shares)
}

// divide returns at most count shares of about equal length. places are sorted.
func (w *work) divide(places []place, count int) []share {
	shares := make([]share, 0, count)
	for len(places) > 0 {
		n := max(1, len(places)/(count-len(shares)))
		for n < len(places) && places[n].partition == places[n-1].partition {
			n++
		}
		shares = append(shares, share{work: w.workFor(places[:n])})
		places = places[n:]
	}
	return shares
}

// workFor returns the state for a share of w's current piece.
func (w *work) workFor(places []place) *work {
	s := works.Get().(*work)
	s.engine = w.engine
	s.entries = w.entries
	s.done = w.done
	s.purpose = w.purpose
	s.caller = w.caller
	s.loading = w.loading
	s.dense = w.dense
	s.places = append(s.places[:0], places...)
	for i := range s.places {
		s.places[i].of = s
	}
	return s
}

// inParallel calls do for each share concurrently, and waits for all.
func inParallel(shares []share, do func(*share)) {
	var running sync.WaitGroup
	for i := 1; i < len(shares); i++ {
		running.Go(func() { do(&shares[i]) })
	}
	do(&shares[0])
	running.Wait()
}

// stageShare builds the batch of a share, whose piece has pieceLen entries.
func (s *share) stageShare(pieceLen int) error {
	s.begin(pieceLen)
	if err := s.reading(func() error { return s.eachKey(s.places, (*work).applyKey) }); err != nil {
		return err
	}
	return s.completeBatch()
}

// sendShare submits the batch of a share without a sync. Its piece holds the summaries.
func (s *share) sendShare() error {
	if err := s.sums.BeginHeld(s.batch, &s.summarized); err != nil {
		return s.mapError("write summaries", err)
	}
	return s.submit(false)
}

// settleShares makes the submitted shares durable, and releases all. It returns the worst of their errors.
func (w *work) settleShares(shares []share) (failure error) {
	syncErr := w.syncShares(shares)
	for _, s := range shares {
		err := cmp.Or(s.err, syncErr)
		if err == nil {
			err = s.settle(false)
		}
		s.closeBatch()
		failure = worse(failure, err)
		w.readErr = worse(w.readErr, s.readErr)
		w.full = cmp.Or(w.full, s.full)
		s.release()
	}
	return failure
}

// syncShares waits until the log is durable up to the batches of the shares, unless that is not needed.
func (w *work) syncShares(shares []share) error {
	anySent := false
	for _, s := range shares {
		if s.err == nil && s.sent {
			anySent = true
		}
	}
	if !w.syncs() || !anySent {
		return nil
	}
	w.begin(0)
	defer w.closeBatch()
	if err := w.batch.LogData(nil, nil); err != nil {
		return w.mapError("commit", err)
	}
	return w.commit(true)
}
