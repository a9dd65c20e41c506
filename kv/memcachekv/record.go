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

// recordFormat is the version of what this package writes.
const recordFormat = 1

// Records are padded to a power of two, from the one to the other.
const (
	minRecord = 4 << 10
	maxPadded = 64 << 10
)

// record is what the first server holds about a namespace, as JSON.
type record struct {
	Format  int
	Holder  string            // who wrote it, as in the lease
	Number  uint64            // rises with each change
	Servers []string          // where the entries are, in order
	Marks   []string          // of the servers
	Facts   map[string][]byte // see kv.Metadata
}

// readRecord makes what the first server says about the namespace this store's
// own. Where there is nothing, all that any server holds of it is given up.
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
	r.Holder, r.Number = st.holder, r.Number+1
	st.record = r
	for i := range st.servers {
		st.servers[i].mark.Store(&r.Marks[i])
	}
	return nil
}

// changeRecord has change make the record that is written next, unless that were
// too large.
func (st *Store) changeRecord(change func(r *record)) error {
	st.recordMu.Lock()
	defer st.recordMu.Unlock()
	next := st.record
	next.Marks, next.Facts = slices.Clone(next.Marks), maps.Clone(next.Facts)
	next.Number++
	change(&next)
	if len(next.encode()) > st.maxValue {
		return kv.ErrTooLarge
	}
	st.record = next
	return nil
}

// snapshot returns the record as it is now.
func (st *Store) snapshot() record {
	st.recordMu.Lock()
	defer st.recordMu.Unlock()
	return st.record
}

// writeRecord stores the record as it is now. It is for the first server.
func (srv *server) writeRecord(c *conn) error {
	st := srv.store
	for range 10 {
		found, err := c.get(st.names.record)
		if err != nil {
			return err
		}
		r := st.snapshot() // after that, so that it is no older than what is there
		var there record
		_ = json.Unmarshal(found.value, &there) // what is no record of ours is replaced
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

// roomBackoff is the pause before a write is repeated while it waits for memory that will soon be free.
var roomBackoff = sleep.Backoff{First: time.Millisecond, Max: 64 * time.Millisecond}

// storeRecord stores a record in place of the one with that cas. A server that
// evicts nothing and is full has no room for it beside the one it replaces, so a
// spare item as large as that is kept there, which makes way for it.
func (srv *server) storeRecord(c *conn, data []byte, cas uint64) error {
	names := srv.store.names
	stored := c.put(names.record, data, cas, 0)
	if srv.evicts || stored != nil && !errors.Is(stored, kv.ErrFull) {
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
		err = c.putIntoRoom(names.spare, data, spare.cas) // that of the record before
	}
	if errors.Is(err, kv.ErrFull) || errors.Is(err, errChanged) {
		return nil // there is no room next time
	}
	return err
}

// putIntoRoom stores an item in the memory that another one has just freed. The server keeps that memory while any
// of its threads uses the other item, so the write is repeated for a third of the time that the server may take to answer.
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

// encode returns a record as JSON, with spaces behind it so that records of
// similar size are of the same.
func (r *record) encode() []byte {
	data, _ := json.Marshal(r) // which takes all that a record may have
	size := minRecord
	for size < len(data) && size < maxPadded {
		size *= 2
	}
	return append(data, bytes.Repeat([]byte(" "), max(0, size-len(data)))...)
}

// keepRecord sees to it that the first server has the record, and where the lease
// may have lapsed that nobody else has written it.
func (srv *server) keepRecord(c *conn, lapsed bool) error {
	found, err := c.get(srv.store.names.record)
	if err != nil || found.cas != 0 && !lapsed {
		return err
	}
	return srv.writeRecord(c)
}

// LoadMeta implements [kv.Metadata]. It answers from memory, for nobody else
// changes what there is.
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

// SaveMeta implements [kv.Metadata]. All metadata of a node are one item, so
// ErrTooLarge is possible; so is ErrFull, see the package. Data that it failed
// to save may be there or not, and may be written by a later SaveMeta.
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
