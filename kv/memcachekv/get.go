package memcachekv

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// maxFlight is the maximum number of keys that are read or written in one pipeline.
const maxFlight = 128

// Get implements [kv.Store]. It returns [kv.ErrUnavailable] if the key's server does not respond, and
// [kv.ErrCorrupt] if the item is not a valid entry. The next Apply of the key replaces such an item.
func (st *Store) Get(ctx context.Context, key, dst []byte) (kv.Entry, error) {
	var found [1]kv.Entry
	var errs [1]error
	st.get(ctx, [][]byte{key}, dst, found[:], errs[:])
	return found[0], errs[0]
}

// GetBatch implements [kv.BatchGetter]. Once a server fails to respond, its remaining keys get the same error
// without being requested.
func (st *Store) GetBatch(ctx context.Context, keys [][]byte, found []kv.Entry, errs []error) {
	st.get(ctx, keys, nil, found, errs)
}

// get reads keys from their servers into found and errs. Each value is appended to dst[:0], so dst must be
// nil if there are several keys.
func (st *Store) get(ctx context.Context, keys [][]byte, dst []byte, found []kv.Entry, errs []error) {
	ctx, end, err := st.begin(ctx)
	if err != nil {
		for i := range keys {
			found[i] = kv.Entry{}
			errs[i] = err
		}
		return
	}
	defer end()
	st.forEachServer(len(keys), func(i int) []byte { return keys[i] }, func(srv *server, indices []int) {
		var err error
		for flight := range slices.Chunk(indices, maxFlight) {
			if err == nil {
				err = srv.do(ctx, func(c *conn) error { return c.getFlight(keys, flight, dst, found, errs) })
			}
			if err != nil {
				for _, i := range flight {
					found[i] = kv.Entry{}
					errs[i] = err
				}
			}
		}
	})
}

// getFlight reads the keys at the given indices in one pipeline.
func (c *conn) getFlight(keys [][]byte, indices []int, dst []byte, found []kv.Entry, errs []error) error {
	names := make([]string, len(indices))
	for n, i := range indices {
		names[n] = itemKey(*c.mark, keys[i])
		c.sendGet(names[n])
	}
	for n, i := range indices {
		it, err := c.readItem()
		if err != nil {
			return err
		}
		found[i], errs[i] = entryOf(names[n], it, keys[i], dst)
	}
	return nil
}

// entryOf decodes key's entry from the item that was read under name. The value is appended to dst[:0].
func entryOf(name string, it item, key, dst []byte) (kv.Entry, error) {
	data, ok := decodeItem(name, it.value, key)
	if it.cas == 0 || !ok {
		return kv.Entry{}, kv.ErrNotFound
	}
	e, err := kv.ParseEntry(data)
	if err != nil {
		return kv.Entry{}, err
	}
	e.Key = key
	e.Value = append(dst[:0], e.Value...)
	return e, nil
}
