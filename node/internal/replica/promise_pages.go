package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/kv"
)

// promisePages lists the metadata keys under which release 0.3.0 saved promises. A page is a format byte
// followed by, for each promise, its version (16 bytes), the key's length (uvarint) and the key.
var promisePages = [...]string{"promisesA", "promisesB", "promisesC", "promisesD", "promisesE", "promisesF", "promisesG", "promisesH"}

const pageFormat = 1

// loadPages returns the promises in all pages.
func loadPages(ctx context.Context, meta kv.Metadata) (saved []savedPromise, err error) {
	for _, name := range promisePages {
		data, err := meta.LoadMeta(ctx, name)
		if errors.Is(err, kv.ErrNotFound) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("load the promises: %w", err)
		}
		data, valid := bytes.CutPrefix(data, []byte{pageFormat})
		for valid && len(data) > 0 {
			size, n := binary.Uvarint(data[min(16, len(data)):])
			valid = n > 0 && size <= uint64(len(data)-16-n)
			if valid {
				rest := data[16+n:]
				saved = append(saved, savedPromise{Key: rest[:size], Time: binary.BigEndian.Uint64(data), Node: binary.BigEndian.Uint64(data[8:])})
				data = rest[size:]
			}
		}
		if !valid {
			return nil, fmt.Errorf("load the promises: %w: page %s is malformed", kv.ErrCorrupt, name)
		}
	}
	return saved, nil
}

// clearPages empties all pages.
func clearPages(ctx context.Context, meta kv.Metadata) (err error) {
	for _, name := range promisePages {
		err = errors.Join(err, meta.SaveMeta(ctx, name, []byte{pageFormat}))
	}
	return err
}
