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

// Apply implements [kv.Store]. Where several entries have the same key only the
// last one that wins is written. An entry that is refused as too large, or that
// there is no room for, does not keep Apply from the others; neither does a
// server that does not answer from those of another one.
func (st *Store) Apply(ctx context.Context, entries []kv.Entry, done []kv.Applied) error {
	if done == nil {
		done = make([]kv.Applied, len(entries))
	}
	clear(done)
	return st.change(ctx, batch{entries: entries, done: done})
}

// Purge implements [kv.Purger]. A server that does not answer does not keep it
// from those of another one. Where the answer to a removal is lost, it is tried
// again, and then says that it did not purge what is gone already.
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

// batch is what an Apply or a Purge does on one server.
type batch struct {
	srv     *server
	entries []kv.Entry   // of all servers
	purge   bool         // each entry is the version to remove
	done    []kv.Applied // for each of entries; zero where it was not considered
	refused error        // ErrTooLarge or ErrFull, for some of entries
}

// change is what a batch does to one key.
type change struct {
	key     []byte
	indices []int // of its entries, in their order

	name   string    // of its item
	cas    uint64    // of what is there
	newest *kv.Entry // that takes its place, or that is to be removed; nil: it stays
}

// change does a batch on all servers that it concerns.
func (st *Store) change(ctx context.Context, all batch) error {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	errs := make([]error, len(st.servers))
	st.atEach(len(all.entries), func(i int) []byte { return all.entries[i].Key }, func(srv *server, indices []int) {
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

// changes returns the changes that some of the entries mean.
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

// apply makes changes, at once. It reads what is there, and writes what is newer where
// it is still so, until no change has lost that race.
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

// attempt makes changes, and returns those that it did not.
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
			c.sendPut(ch.name, sealItem(ch.name, ch.newest), ch.cas, 0)
		}
	}
	for _, ch := range due {
		err := c.readDone()
		switch {
		case err == nil:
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

// consider works out what each entry of a change finds and leaves where it is what
// the server holds.
func (b *batch) consider(ch *change, it item) {
	ch.cas, ch.newest = it.cas, nil
	now, none := kv.Entry{}, true
	if data, ok := openItem(ch.name, it.value, ch.key); ok {
		version, deleted, err := kv.Rank(data)
		now.Version, now.Deleted = version, deleted
		none = err != nil // what nobody can read is replaced
	}
	for _, i := range ch.indices {
		e := &b.entries[i]
		switch {
		case b.purge && (none || e.Version != now.Version):
			b.done[i] = kv.Applied{}
		case b.purge:
			b.done[i] = kv.Applied{Was: now.Version}
			none, ch.newest = true, e
		case !none && !e.Supersedes(&now):
			b.done[i] = kv.Applied{Held: now.Version, Was: now.Version}
		case len(e.Value) > b.srv.store.maxValue:
			b.done[i] = kv.Applied{}
			b.refused = fmt.Errorf("%w: a value of %d bytes, the limit is %d", kv.ErrTooLarge, len(e.Value), b.srv.store.maxValue)
		default:
			b.done[i] = kv.Applied{Held: e.Version, Was: now.Version}
			now, none, ch.newest = *e, false, e
		}
	}
}

// forget takes back what consider said, for nobody knows it any more.
func (b *batch) forget(ch *change) {
	for _, i := range ch.indices {
		b.done[i] = kv.Applied{}
	}
}
