package memcachekv

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// recordFormat is the version of the storage format that this package writes.
const recordFormat = 1

// An encoded record is padded to a power of two between minRecord and maxPadded bytes. Larger records
// are not padded.
const (
	minRecord = 4 << 10
	maxPadded = 64 << 10
)

// record describes a namespace and holds its metadata. It is stored as JSON on the first server.
type record struct {
	Format  int
	Holder  string            // the lease holder that wrote this record
	Number  uint64            // a sequence number that each change increments
	Servers []string          // the addresses of the servers, in order
	Marks   []string          // the mark (key prefix) of each server
	Facts   map[string][]byte // the data saved by SaveMeta, by name
}

// readRecord loads and validates the namespace's record from the first server. If there is none, it starts a
// new one, which abandons the namespace's entries on all servers.
func (st *Store) readRecord(ctx context.Context) error {
	found, err := st.servers[0].read(ctx, st.names.record)
	if err != nil {
		return err
	}
	r := record{Format: recordFormat, Servers: slices.Clone(st.addrs), Marks: make([]string, len(st.servers))}
	if found.cas != 0 {
		err = json.Unmarshal(found.value, &r)
	}
	switch where := fmt.Sprintf("item %s on %s", st.names.record, st.addrs[0]); {
	case err != nil:
		return fmt.Errorf("%s: invalid store record: %w", where, err)
	case r.Format != recordFormat:
		return fmt.Errorf("%s: the store has format %d, but this version supports only format %d", where, r.Format, recordFormat)
	case !slices.Equal(r.Servers, st.addrs):
		return st.errList(st.servers[0], strings.Join(r.Servers, ","))
	case len(r.Marks) != len(st.addrs):
		return fmt.Errorf("%s: %d markers for %d servers", where, len(r.Marks), len(st.addrs))
	}
	st.written.Store(r.Number)
	r.Holder = st.holder
	r.Number++
	st.record = r
	for i := range st.servers {
		st.servers[i].mark.Store(&r.Marks[i])
	}
	return nil
}

// changeRecord applies change to the record in memory, without writing it to the server. If the result would
// not fit in an item, it returns kv.ErrTooLarge and leaves the record unchanged.
func (st *Store) changeRecord(change func(r *record)) error {
	st.recordMu.Lock()
	defer st.recordMu.Unlock()
	next := st.record
	next.Marks = slices.Clone(next.Marks)
	next.Facts = maps.Clone(next.Facts)
	next.Number++
	change(&next)
	if len(next.encode()) > st.maxValue {
		return kv.ErrTooLarge
	}
	st.record = next
	return nil
}

// snapshot returns the current in-memory record.
func (st *Store) snapshot() record {
	st.recordMu.Lock()
	defer st.recordMu.Unlock()
	return st.record
}

// writeRecord saves the in-memory record on srv, which must be the first server. The store fails permanently
// if another process has written a newer record.
func (srv *server) writeRecord(c *conn) error {
	st := srv.store
	for range 10 {
		found, err := c.get(st.names.record)
		if err != nil {
			return err
		}
		r := st.snapshot() // Take it after the read, so that it cannot be older than the stored record.
		var there record
		_ = json.Unmarshal(found.value, &there) // A missing or malformed record is simply overwritten.
		switch {
		case there.Holder == st.holder && there.Number >= r.Number:
			return nil
		case there.Holder != st.holder && there.Number > st.written.Load():
			return st.lose(fmt.Sprintf("%s has used the namespace on %s meanwhile", there.Holder, srv.addr))
		}
		if err = srv.storeRecord(c, r.encode(), found.cas); err == nil {
			st.written.Store(r.Number)
		}
		if !errors.Is(err, errChanged) {
			return err
		}
	}
	return errors.New("too many concurrent updates of the store record")
}

// roomBackoff sets the delay between attempts to write an item into memory that the server is about to free.
var roomBackoff = sleep.Backoff{First: time.Millisecond, Max: 64 * time.Millisecond}

// storeRecord replaces the stored record, whose CAS token is cas, with data. Memcached allocates the new item
// before it frees the old one, which fails on a full server that does not evict. On such servers the store
// keeps a spare item of the record's size, and deletes it when it needs the space.
func (srv *server) storeRecord(c *conn, data []byte, cas uint64) error {
	names := srv.store.names
	stored := c.put(names.record, data, cas, 0)
	spareCannotHelp := stored != nil && !errors.Is(stored, kv.ErrFull)
	if srv.evicts || spareCannotHelp {
		return stored
	}
	spare, err := c.get(names.spare)
	if err != nil {
		return err
	}
	if stored != nil && spare.cas != 0 {
		if err := c.delete(names.spare, spare.cas); err != nil {
			return err
		}
		spare = item{}
		stored = c.putIntoRoom(names.record, data, cas)
	}
	if stored != nil || len(spare.value) == len(data) {
		return stored
	}
	if cas == 0 {
		err = c.put(names.spare, data, spare.cas, 0)
	} else {
		err = c.putIntoRoom(names.spare, data, spare.cas) // Reuse the memory freed by the previous record.
	}
	if errors.Is(err, kv.ErrFull) || errors.Is(err, errChanged) {
		return nil // The record is saved, although the next write may find no spare memory.
	}
	return err
}

// putIntoRoom stores an item in the memory of another item that was just deleted or replaced. The server
// frees that memory only once none of its threads uses the old item, so putIntoRoom retries for a third of
// the connection's timeout.
func (c *conn) putIntoRoom(key string, data []byte, cas uint64) (err error) {
	deadline := time.Now().Add(c.patience / 3)
	for range roomBackoff.Attempts(c.call) {
		err = c.put(key, data, cas, 0)
		if !errors.Is(err, kv.ErrFull) || time.Now().After(deadline) {
			break
		}
	}
	return err
}

// encode returns the record as JSON, padded with spaces so that small changes do not change the item's size.
func (r *record) encode() []byte {
	data, _ := json.Marshal(r) // Marshal cannot fail for these field types.
	size := minRecord
	for size < len(data) && size < maxPadded {
		size *= 2
	}
	return append(data, bytes.Repeat([]byte(" "), max(0, size-len(data)))...)
}

// keepRecord restores the record on the first server if it is missing. If the lease may have expired
// (lapsed), it also checks that no other process has written the record meanwhile.
func (srv *server) keepRecord(c *conn, lapsed bool) error {
	found, err := c.get(srv.store.names.record)
	if err != nil {
		return err
	}
	if found.cas != 0 && !lapsed {
		return nil
	}
	return srv.writeRecord(c)
}

// LoadMeta implements [kv.Metadata]. It reads a copy in memory, because only this store changes the metadata.
func (st *Store) LoadMeta(ctx context.Context, name string) ([]byte, error) {
	_, end, err := st.begin(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	data, ok := st.snapshot().Facts[name]
	if !ok {
		return nil, kv.ErrNotFound
	}
	return bytes.Clone(data), nil
}

// SaveMeta implements [kv.Metadata]. All of a node's metadata shares one item, so it can fail with
// [kv.ErrTooLarge]. A full server that does not evict can cause [kv.ErrFull]. After an error, the data may or
// may not have been saved, and a later SaveMeta may still write it.
func (st *Store) SaveMeta(ctx context.Context, name string, data []byte) error {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		return err
	}
	defer end()
	err = st.changeRecord(func(r *record) {
		if r.Facts == nil {
			r.Facts = make(map[string][]byte)
		}
		r.Facts[name] = bytes.Clone(data)
	})
	if err == nil {
		err = st.servers[0].do(ctx, st.servers[0].writeRecord)
	}
	if err != nil {
		return fmt.Errorf("save metadata %s: %w", name, err)
	}
	return nil
}
