package listing

import (
	"bytes"
	"context"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// RawKeys returns the stored keys in ranges, including tombstones, for moving legacy keys.
func (ls *Lister) RawKeys(ctx context.Context, ranges kv.Ranges) (keys []kv.Ref, err error) {
	l := listing{ListRequest: ListRequest{Limit: replica.ScanMax, Bytes: maxBytes, Since: 1}, ranges: ranges, raw: true}
	for page := (Page{}); !page.Complete; l.Cursor = page.Cursor {
		s, err := ls.Self.State()
		if err == nil {
			ctx, cancel := context.WithTimeout(ctx, ls.Self.Timeout)
			page, err = ls.unsortedPage(ctx, s, &l)
			cancel()
		}
		if err != nil {
			return nil, err
		}
		for _, e := range page.Entries {
			keys = append(keys, kv.Ref{Key: bytes.Clone(e.Key), Version: e.Version})
		}
	}
	return keys, nil
}
