package command

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/redis/keyscan"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// A script that lists keys runs in the executor's background. It lists the cluster as a client would, once
// for all its runs, and corrects the result with the keys that it has used. If a key that it uses later
// contradicts a listing, it runs again. The commit validates the keys used, but not the others.

const listingPageBytes = 256 << 10

// fetchedListings is what a request has read from the cluster.
type fetchedListings struct {
	bySelection map[Selection]*listing
	scanned     keyscan.Place // It is the end of the last page of SCAN.
	counts      []node.KeyCount
	counted     bool
	bytes       int
}

// listing is immutable.
type listing struct {
	Selection
	keys [][]byte // sorted
	span keyscan.Span
}

// listings is the state of one run.
type listings struct {
	// shown has, for each listing that the script got, how many keys it had used by then.
	shown map[*listing]int
	// byPartition has the numbers of the first indexed keys that it has used; see txn.Tx.UsedKey.
	byPartition   map[int][]int
	indexed       int
	pages, random int // calls of SCAN and RANDOMKEY
}

// fetch returns a selection as the cluster had it at some time during the request.
func (h *host) fetch(s Selection) (*listing, error) {
	tx, cluster := h.view.tx, h.engine.cluster.Keys
	all, err := txn.Kept[fetchedListings](tx)
	if err != nil {
		return nil, err
	}
	if l := all.bySelection[s]; l != nil {
		return l, nil
	}
	const listingBytes, pageCopies = 256, 3
	l, size := &listing{Selection: s}, 0
	if err := tx.Use(work.Scratch, pageCopies*listingPageBytes); err != nil {
		return nil, err
	}
	if err := h.wait(func(ctx context.Context) (err error) {
		list := func(req node.ListRequest) (node.Page, error) {
			req.Bytes = listingPageBytes
			return cluster.List(ctx, req)
		}
		reserve := func(bytes int) error {
			size = listingBytes + len(s.Pattern) + bytes
			return tx.Use(work.Listings, all.bytes+size)
		}
		pager := keyscan.Pager{List: list, Ring: cluster.Ring, Bookmarks: h.engine.cluster.Bookmarks}
		lister := Lister{Pager: pager, Previous: &all.scanned, Reserve: reserve}
		l.keys, l.span, err = lister.Read(ctx, s)
		slices.SortFunc(l.keys, bytes.Compare)
		return err
	}); err != nil {
		return nil, err
	}
	if all.bySelection == nil {
		all.bySelection = map[Selection]*listing{}
	}
	all.bySelection[s], all.bytes = l, all.bytes+size
	return l, nil
}

// differences returns the keys about which a listing is wrong, among those used from the given one on:
// as the run found them, or as they are now. The value says whether a key belongs in the listing.
func (h *host) differences(l *listing, from int, now bool) map[string]bool {
	tx, r, x := h.view.tx, h.engine.cluster.Keys.Ring(), &h.listings
	if x.byPartition == nil {
		x.byPartition = map[int][]int{}
	}
	for ; x.indexed < tx.UsedKeys(); x.indexed++ {
		stored, _, _ := tx.UsedKey(x.indexed)
		x.byPartition[r.Partition(stored)] = append(x.byPartition[r.Partition(stored)], x.indexed)
	}
	last := l.span.Next.Partition
	if l.span.Next.IsZero() {
		last = r.Partitions() - 1
	}
	wrong := map[string]bool{}
	for partition := l.span.First.Partition; partition <= last; partition++ {
		for _, i := range x.byPartition[partition] {
			stored, e, current := tx.UsedKey(i)
			if now {
				e = current
			}
			db, key := namespace.Split(stored)
			if i < from || db != l.DB || !l.span.Contains(partition, stored) {
				continue
			}
			if _, listed := slices.BinarySearchFunc(l.keys, key, bytes.Compare); listed != (e != nil && l.matches(key, e.ContentType)) {
				wrong[string(key)] = !listed
			}
		}
	}
	return wrong
}

// read returns a selection as the script must see it.
func (h *host) read(s Selection) ([][]byte, keyscan.Cursor, error) {
	l, err := h.fetch(s)
	if err != nil {
		return nil, keyscan.Cursor{}, err
	}
	if h.listings.shown == nil {
		h.listings.shown = map[*listing]int{}
	}
	if _, again := h.listings.shown[l]; !again {
		h.listings.shown[l] = h.view.tx.UsedKeys()
	}
	wrong := h.differences(l, 0, true)
	keys := slices.DeleteFunc(slices.Clone(l.keys), func(key []byte) bool {
		_, gone := wrong[string(key)]
		return gone
	})
	listed := len(keys)
	for key, belongs := range wrong {
		if belongs {
			keys = append(keys, []byte(key))
		}
	}
	slices.SortFunc(keys[listed:], bytes.Compare)
	return keys, l.span.Next.Cursor, nil
}

// contradicted reports whether the run has used a key that differs from what a listing had shown.
func (h *host) contradicted() bool {
	for l, used := range h.listings.shown {
		if _, err := h.view.tx.Yield(); err != nil || h.view.tx.Guessed() {
			return false // it runs again, or fails
		}
		if len(h.differences(l, used, false)) > 0 {
			return true
		}
	}
	return false
}

func (h *host) keys(args [][]byte) (resp.Value, error) {
	return h.list(Selection{DB: h.db, Pattern: string(args[1]), Scope: h.scope()})
}

func (h *host) scan(args [][]byte) (resp.Value, error) {
	s, err := ParseScan(h.db, h.scope(), args)
	if err != nil {
		return resp.Fail(err), nil
	}
	if h.listings.pages++; h.listings.pages > 1 { // the script iterates, and each page costs a round trip
		s.Count = maxScanKeys
	}
	return h.list(s)
}

func (h *host) list(s Selection) (resp.Value, error) {
	if err := h.job.Grant.CheckListing(glob.Prefix([]byte(s.Pattern))); err != nil {
		return resp.Fail(Rejection(err)), nil
	}
	keys, next, err := h.read(s)
	return s.Reply(keys, next), err
}

func (h *host) randomKey([][]byte) (resp.Value, error) {
	if err := h.job.Grant.CheckListing(nil); err != nil {
		return resp.Fail(Rejection(err)), nil
	}
	h.listings.random++
	random := rand.New(rand.NewPCG(uint64(h.job.Seed), uint64(h.listings.random))) // each run must choose the same
	return RandomKey(h.db, h.scope(), h.engine.cluster.Keys.Ring(), random, h.read)
}

func (h *host) dbSize([][]byte) (resp.Value, error) {
	if err := h.job.Grant.CheckListing(nil); err != nil {
		return resp.Fail(Rejection(err)), nil
	}
	tx := h.view.tx
	all, err := txn.Kept[fetchedListings](tx)
	if err == nil && !all.counted {
		err = h.wait(func(ctx context.Context) (err error) {
			all.counts, err = h.engine.cluster.Keys.Count(ctx)
			if all.counted = err == nil || errors.Is(err, node.ErrCounting); all.counted {
				return nil
			}
			return err
		})
	}
	if err != nil {
		return resp.Value{}, err
	}
	scope := h.scope()
	exact := all.counts != nil && all.counts[h.db].Agreed && scope.slots.IsZero()
	if all.counts == nil || !exact && all.counts[h.db].Keys <= MaxRecount {
		keys, _, err := h.read(Selection{DB: h.db, Pattern: "*", Scope: scope})
		return resp.Int(len(keys)), err
	}
	size := scope.slots.Share(all.counts[h.db].Keys)
	for i := range tx.UsedKeys() {
		if stored, found, current := tx.UsedKey(i); namespace.Of(stored) == h.db {
			size += countOf(current) - countOf(found)
		}
	}
	return resp.Int(max(size, 0)), nil
}

func countOf(e *kv.Entry) int64 {
	if e == nil {
		return 0
	}
	return 1
}
