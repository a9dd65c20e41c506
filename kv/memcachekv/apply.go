package memcachekv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// Apply implements [kv.Store]. If several entries have the same key, only the final winner is written. An
// entry that is too large or does not fit does not stop the others from being applied, and an unresponsive
// server does not affect the entries of other servers.
func (st *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if done == nil {
		done = make([]kv.Applied, len(entries))
	}
	clear(done)
	return st.change(ctx, batch{entries: entries, done: done})
}

// Purge implements [kv.Purger]. An unresponsive server does not affect the entries of other servers. If the
// reply to a removal is lost, the retry finds the entry already gone, and reports it as not purged.
func (st *Store) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	b := batch{entries: make([]kv.Entry, len(refs)), purge: true, done: make([]kv.Applied, len(refs))}
	for i, ref := range refs {
		b.entries[i] = kv.Entry{Key: ref.Key, Version: ref.Version}
	}
	err := st.change(ctx, b)
	for i := range purged {
		purged[i] = b.done[i] != kv.Applied{}
	}
	return err
}

// batch is the part of an Apply or Purge that runs on one server.
type batch struct {
	srv     *server
	entries []kv.Entry   // all entries of the call, including those for other servers
	purge   bool         // the entries name versions to remove, not values to store
	done    []kv.Applied // the result for each entry; zero if it was not considered
	refused error        // ErrTooLarge or ErrFull, if any entry was rejected
}

// change is a batch's read-modify-write of one key.
type change struct {
	key     []byte
	indices []int // the positions of this key's entries in batch.entries, in order

	name   string    // the item's Memcached key
	cas    uint64    // the stored item's CAS token, or 0 if there is no item
	newest *kv.Entry // the entry to write or purge, or nil to leave the item unchanged
}

// change runs a batch in parallel on all servers that own any of its keys. If several fail, ErrUnavailable
// takes precedence over other errors.
func (st *Store) change(ctx context.Context, all batch) error {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	errs := make([]error, len(st.servers))
	st.forEachServer(len(all.entries), func(i int) []byte { return all.entries[i].Key }, func(srv *server, indices []int) {
		b := all
		b.srv = srv
		var err error
		for flight := range slices.Chunk(b.changes(indices), maxFlight) {
			if err == nil {
				err = b.apply(ctx, flight)
			}
		}
		errs[srv.index] = cmp.Or(err, b.refused)
	})
	for _, failed := range errs {
		if err == nil || errors.Is(failed, kv.ErrUnavailable) {
			err = failed
		}
	}
	return err
}

// changes groups the entries at the given indices into one change per key.
func (b *batch) changes(indices []int) []*change {
	var changes []*change
	ofKey := make(map[string]*change, len(indices))
	for _, i := range indices {
		key := b.entries[i].Key
		ch, ok := ofKey[string(key)]
		if !ok {
			ch = &change{key: key}
			ofKey[string(key)] = ch
			changes = append(changes, ch)
		}
		ch.indices = append(ch.indices, i)
	}
	return changes
}

// raceBackoff limits the random pause after a change has lost a race.
var raceBackoff = sleep.Backoff{First: time.Millisecond, Max: 32 * time.Millisecond}

// apply pipelines the changes: it reads the stored items, and updates them with compare-and-swap. It retries
// the changes that lose a race until all have succeeded or ctx is done.
func (b *batch) apply(ctx context.Context, changes []*change) error {
	for round := 0; ; round++ {
		err := b.srv.do(ctx, func(c *conn) (err error) {
			changes, err = b.attempt(c, changes)
			return err
		})
		if err == nil && len(changes) > 0 {
			if sleep.For(ctx, rand.N(raceBackoff.Delay(round))) {
				continue
			}
			err = fmt.Errorf("%w: memcached %s: %d concurrent writes of one key: %w", kv.ErrUnavailable, b.srv.addr, round, ctx.Err())
		}
		for _, ch := range changes {
			b.forget(ch)
		}
		return err
	}
}

// attempt tries each change once, and returns those that must be retried.
func (b *batch) attempt(c *conn, changes []*change) (left []*change, err error) {
	for _, ch := range changes {
		ch.name = itemKey(*c.mark, ch.key)
		c.sendGet(ch.name)
	}
	var due []*change
	for _, ch := range changes {
		it, err := c.readItem()
		if err != nil {
			return changes, err
		}
		b.consider(ch, it)
		if ch.newest != nil {
			due = append(due, ch)
		}
	}
	for _, ch := range due {
		if b.purge {
			c.sendDelete(ch.name, ch.cas)
		} else {
			c.sendPut(ch.name, encodeItem(ch.name, ch.newest), ch.cas, 0)
		}
	}
	for _, ch := range due {
		err := c.readDone()
		if err == nil {
			continue
		}
		switch {
		case errors.Is(err, errChanged):
			left = append(left, ch)
		case final(err):
			b.refused = fmt.Errorf("%w: memcached %s", err, b.srv.addr)
			b.forget(ch)
		default:
			return changes, err
		}
	}
	return left, nil
}

// consider compares the entries of ch with it, the stored item. It records each entry's expected result in
// b.done, and sets ch.newest to the entry to write or purge.
func (b *batch) consider(ch *change, it item) {
	ch.cas = it.cas
	ch.newest = nil
	now := kv.Entry{}
	none := true
	if data, ok := decodeItem(ch.name, it.value, ch.key); ok {
		stored, err := kv.ParseEntry(data)
		now = stored
		none = err != nil // An unreadable item counts as absent, so a write replaces it.
	}
	for _, i := range ch.indices {
		e := &b.entries[i]
		switch {
		case b.purge && (none || e.Version != now.Version):
			b.done[i] = kv.Applied{}
		case b.purge:
			b.done[i] = kv.Applied{Was: now.Version}
			none = true
			ch.newest = e
		case !none && !e.Supersedes(&now):
			b.done[i] = kv.Applied{Held: now.Version, Was: now.Version}
		case len(e.Value) > b.srv.store.maxValue:
			b.done[i] = kv.Applied{}
			b.refused = fmt.Errorf("%w: a value of %d bytes, the limit is %d", kv.ErrTooLarge, len(e.Value), b.srv.store.maxValue)
		default:
			b.done[i] = kv.Applied{Held: e.Version, Was: now.Version}
			now = *e
			none = false
			ch.newest = e
		}
	}
}

// forget clears the results that consider recorded for ch, after its write failed or had an unknown outcome.
func (b *batch) forget(ch *change) {
	for _, i := range ch.indices {
		b.done[i] = kv.Applied{}
	}
}
