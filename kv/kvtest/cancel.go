package kvtest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// A call with a canceled context may either complete or fail. If it fails, its error must not suggest a
// problem with the key or the store's contents. The store must keep working afterward.

// isMisleading reports whether err is one that cancellation must never cause, such as ErrNotFound.
func isMisleading(err error) bool {
	return slices.ContainsFunc([]error{kv.ErrNotFound, kv.ErrFull, kv.ErrTooLarge, kv.ErrClosed, kv.ErrCorrupt}, func(other error) bool {
		return errors.Is(err, other)
	})
}

// testCancelled calls the store's methods with a context that is already canceled.
func (s *suite) testCancelled(t *testing.T) {
	store := s.opened(t)
	before := write(key(1), 1)
	apply(t, store, before)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()

	e, err := store.Get(ctx, key(1), nil)
	if isMisleading(err) || (err == nil && !same(&e, &before)) {
		t.Errorf("Get = %s, %v", describe(&e), err)
	}
	expect(t, store, &before)
	for _, n := range []int{1, 100} {
		var batch []kv.Entry
		for i := range n {
			batch = append(batch, write(key(i+2), n))
		}
		done := make([]kv.Applied, n)
		err := store.Apply(ctx, batch, done)
		if isMisleading(err) {
			t.Errorf("Apply: %v", err)
		}
		checkDone(t, store, batch, done, err)
		applyAll(t, store, batch) // A retry must succeed.
		expectEach(t, store, batch)
	}
	expect(t, store, &before)
	cancelledAbilities(ctx, t, store)
	expect(t, store, &before)
}

// cancelledAbilities calls the methods of the optional interfaces with the canceled ctx. The store must
// already contain write(key(1), 1).
func cancelledAbilities(ctx context.Context, t *testing.T, store kv.Store) {
	t.Helper()
	if getter, ok := store.(kv.BatchGetter); ok {
		found, errs := getBatch(ctx, getter, [][]byte{key(1), key(1)})
		want := write(key(1), 1)
		for i, err := range errs {
			isWrongEntry := err == nil && !same(&found[i], &want)
			if isMisleading(err) || errors.Is(err, errStale) || isWrongEntry {
				t.Errorf("GetBatch = %s, %v", describe(&found[i]), err)
			}
		}
		checkBatch(t, getter, [][]byte{key(1)}, model{string(key(1)): want})
	}
	if purger, ok := store.(kv.Purger); ok {
		cancelledPurge(ctx, t, store, purger)
	}
	if expirer, ok := store.(kv.Expirer); ok {
		if _, err := expirer.Expire(ctx, start, 100); isMisleading(err) {
			t.Errorf("Expire: %v", err)
		}
	}
	meta, ok := store.(kv.Metadata)
	if !ok {
		return
	}
	save(t, meta, "fact", []byte("before"))
	if data, err := meta.LoadMeta(ctx, "fact"); isMisleading(err) || (err == nil && string(data) != "before") {
		t.Errorf("LoadMeta = %q, %v", data, err)
	}
	err := meta.SaveMeta(ctx, "fact", []byte("after"))
	data, lerr := meta.LoadMeta(context.Background(), "fact")
	failedCleanly := err != nil && string(data) == "before"
	isConsistent := string(data) == "after" || failedCleanly
	if isMisleading(err) || lerr != nil || !isConsistent {
		t.Errorf("SaveMeta: %v, and then LoadMeta = %q, %v", err, data, lerr)
	}
}

// cancelledPurge purges many keys with a canceled context, and checks that every entry reported as purged is
// really gone.
func cancelledPurge(ctx context.Context, t *testing.T, store kv.Store, purger kv.Purger) {
	t.Helper()
	entries := make([]kv.Entry, 100)
	refs := make([]kv.Ref, 100)
	for i := range entries {
		entries[i] = write(key(1000+i), 1)
		refs[i] = refOf(&entries[i])
	}
	applyAll(t, store, entries)
	purged := make([]bool, len(refs))
	err := purger.Purge(ctx, refs, purged)
	if isMisleading(err) {
		t.Errorf("Purge: %v", err)
	}
	for i := range refs {
		_, gerr := store.Get(context.Background(), refs[i].Key, nil)
		survivedPurge := purged[i] && !errors.Is(gerr, kv.ErrNotFound)
		skippedSilently := err == nil && !purged[i]
		if survivedPurge || skippedSilently {
			t.Fatalf("purged[%d] is %v after %v, and then Get: %v", i, purged[i], err, gerr)
		}
	}
	purge(t, store, refs...) // A retry must succeed.
	for i := range refs {
		expectNone(t, store, refs[i].Key)
	}
}

// checkDone checks Apply's results against the store. Even after an error, each version reported as held, or a
// newer one, must be stored. If err is nil, every entry must have a result. The keys in batch must be distinct.
func checkDone(t tester, store kv.Store, batch []kv.Entry, done []kv.Applied, err error) {
	t.Helper()
	for i := range done {
		v := done[i].Held
		switch {
		case v.IsZero() && !done[i].Was.IsZero():
			t.Fatalf("done[%d] is %v after %v", i, done[i], err)
		case !v.IsZero():
			e := get(t, store, batch[i].Key)
			isAltered := e.Version == batch[i].Version && !same(&e, &batch[i])
			if e.Version.Compare(v) < 0 || isAltered {
				t.Fatalf("done[%d].Held was %v after %v, but there is %s", i, v, err, describe(&e))
			}
		case err == nil:
			t.Fatalf("done[%d] is zero, and Apply returned nil", i)
		}
	}
}

// testCancelledMidway cancels calls while they are in progress. Acknowledged writes must survive, and no
// later call may receive the reply to a canceled one.
func (s *suite) testCancelledMidway(t *testing.T) {
	store := s.opened(t)
	inParallel(t, 4, func(w int) error { return cancelOften(store, [2][]byte{key(w), key(w + 100)}, s.effort(300, 100)) })
}

// cancelOften makes the given number of random reads and writes of two keys, each with a very short random
// timeout. It checks both keys after each call.
func cancelOften(store kv.Store, keys [2][]byte, times int) error {
	rnd := rand.New(rand.NewPCG(1, uint64(len(keys[0]))))
	var acknowledged [2]int
	first := []kv.Entry{write(keys[0], 0), write(keys[1], 0)}
	if err := store.Apply(context.Background(), first, nil); err != nil {
		return err
	}
	for n := 1; n <= times; n++ {
		k := rnd.IntN(2)
		moment := time.Duration(rnd.IntN(1<<rnd.IntN(9))) * time.Microsecond
		ctx, cancel := context.WithTimeout(context.Background(), moment)
		var err error
		if rnd.IntN(2) == 0 {
			if err = store.Apply(ctx, []kv.Entry{write(keys[k], n)}, nil); err == nil {
				acknowledged[k] = n
			}
		} else {
			err = readSince(ctx, store, keys[k], acknowledged[k])
		}
		cancel()
		if isMisleading(err) || errors.Is(err, errMisread) {
			return err
		}
		for _, k := range []int{1 - k, k} { // Read the other key first, to catch a leftover reply.
			if err := readSince(context.Background(), store, keys[k], acknowledged[k]); err != nil {
				return err
			}
		}
	}
	return nil
}

var errMisread = errors.New("misread")

// readSince reads k, and returns Get's error. It returns errMisread if the entry was never written, or if its
// version is older than at(number).
func readSince(ctx context.Context, store kv.Store, k []byte, number int) error {
	e, err := store.Get(ctx, k, nil)
	if err == nil && (e.Version.Compare(at(number)) < 0 || !written(&e)) {
		return fmt.Errorf("%w: %s, after write %d", errMisread, describe(&e), number)
	}
	return err
}
