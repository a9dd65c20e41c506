package keyspace

import (
	"bytes"
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/replica"
)

// Below feature level 1 there are no namespaces, and members scan only by prefix and in partition order.

// newListing translates a request for the cluster's feature level.
func (ls *Lister) newListing(req ListRequest, internal bool) (l listing, err error) {
	if err := ls.AwaitUpgrade(); err != nil {
		return l, err
	}
	err = ls.Self.CheckLevel(feature.KeyRanges, "listing keys")
	if err != nil && !errors.Is(err, feature.ErrDisabled) {
		return l, err // The level is unknown, so other databases may have keys.
	}
	l = listing{ListRequest: req, ranged: err == nil}
	l.raw = !l.ranged
	if l.ranged { // namespaces have the same level
		l.order = req.Order
	}
	l.ranges, err = storedRanges(&req, l.raw, internal)
	return l, err
}

// split returns the namespace and the client's form of a stored key. raw is as in listing.
func split(stored []byte, raw bool) (namespace.ID, []byte) {
	if raw {
		return 0, stored
	}
	return namespace.Split(stored)
}

// RawKeys returns the stored keys in ranges, including tombstones, for moving legacy keys.
// All members must support feature.KeyRanges.
func (ls *Lister) RawKeys(ctx context.Context, ranges kv.Ranges) (keys []kv.Ref, err error) {
	l := listing{ListRequest: ListRequest{Limit: replica.ScanMax, Bytes: maxBytes, Since: 1}, ranges: ranges, ranged: true, raw: true}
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
