package kvtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// history records the version changes that Apply and Purge reported for each key. It is safe for concurrent use.
type history struct {
	mu    sync.Mutex // guards steps
	steps map[string][]kv.Applied
}

func (h *history) add(k []byte, done kv.Applied) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.steps == nil {
		h.steps = map[string][]kv.Applied{}
	}
	h.steps[string(k)] = append(h.steps[string(k)], done)
}

// check verifies that the recorded changes of k form one chain from the zero version to last. Apart from
// those two ends, each version must have been stored as often as it was replaced or purged. No call may have
// found a version that was never stored.
func (h *history) check(k []byte, last kv.Version) error {
	balance := map[kv.Version]int{{}: 1} // for each version, times stored minus times replaced
	stored := map[kv.Version]bool{{}: true}
	for _, step := range h.steps[string(k)] {
		balance[step.Was]--
		balance[step.Held]++
		stored[step.Held] = stored[step.Held] || step.Held != step.Was
	}
	balance[last]--
	for v, n := range balance {
		if n != 0 {
			return fmt.Errorf("%s: %v was come to %+d times more often than left; %v is held", k, v, n, last)
		}
	}
	for _, step := range h.steps[string(k)] {
		if !stored[step.Was] {
			return fmt.Errorf("%s: there was %v, which no call has left there", k, step.Was)
		}
	}
	return nil
}

// testChain checks that Apply is atomic per key. Concurrent writers apply the same versions in different
// orders, in batches that repeat keys. Each call must find the version that another one left, so that a key's
// changes form one ascending chain without gaps.
func (s *suite) testChain(t *testing.T) {
	const writers, keys = 4, 3
	rounds := s.effort(60, 15)
	store := s.opened(t)
	var h history
	inParallel(t, writers, func(w int) error { return writeChain(store, &h, uint64(w), rounds, keys) })
	for k := range keys {
		newest := write(key(k), rounds*chainRound)
		expect(t, store, &newest)
		if err := h.check(key(k), newest.Version); err != nil {
			t.Error(err)
		}
	}
}

// chainRound is the number of writes per key in each round of writeChain.
const chainRound = 6

// writeChain applies all versions of all keys in shuffled batches, and records the results in h.
func writeChain(store kv.Store, h *history, seed uint64, rounds, keys int) error {
	rnd := rand.New(rand.NewPCG(2, seed))
	for round := range rounds {
		entries := make([]kv.Entry, chainRound*keys)
		for i, n := range rnd.Perm(len(entries)) {
			entries[i] = write(key(n%keys), 1+round*chainRound+n/keys)
		}
		for batch := range slices.Chunk(entries, 1+rnd.IntN(len(entries))) {
			done := make([]kv.Applied, len(batch))
			if err := store.Apply(context.Background(), batch, done); err != nil {
				return err
			}
			for i := range done {
				d := done[i]
				holdsTooOld := d.Held.Compare(batch[i].Version) < 0 || d.Was.Compare(d.Held) > 0
				changedToOther := d.Was != d.Held && d.Held != batch[i].Version
				if holdsTooOld || changedToOther {
					return fmt.Errorf("%v after %v of %s was applied", d, batch[i].Version, batch[i].Key)
				}
				h.add(batch[i].Key, done[i])
			}
		}
	}
	return nil
}
