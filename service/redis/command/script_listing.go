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
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
	"github.com/thunderdb/thunderdb/txn"
)

// A script or MULTI that lists keys runs in the executor's background. It lists the cluster as a client would, once
// for all its runs, and corrects the result with the keys that it has used. If a key that it uses later
// contradicts a listing, it runs again. The commit validates the keys used, but not the others.

const (
	listingPageBytes  = 256 << 10
	listingPageCopies = 3
)

// fetchedListings is what a request has read from the cluster.
type fetchedListings struct {
	bySelection map[Selection]*listing
	scanned     keyscan.Place // It is the end of the last page of SCAN.
	bytes       int
}

// listing is immutable.
type listing struct {
	Selection
	keys [][]byte // sorted
	span keyscan.Span
}

// emptyListing returns a selection as it is after a flush, up to the end of its database.
func emptyListing(s Selection) *listing {
	return &listing{Selection: s, span: keyscan.Span{First: keyscan.Place{Cursor: s.First}}}
}

// listings is the state of one run.
type listings struct {
	// shown has, for each listing that the script got, how many keys it had used by then.
	shown map[*listing]int
	// byPartition has the numbers of the first indexed keys that it has used; see txn.Tx.UsedKey.
	byPartition   map[int][]int
	indexed       int
	pages, random int // calls of SCAN and RANDOMKEY
	flushed       [namespace.Databases]bool
	// counts is valid if counted is set. Each run counts again, because it corrects them with the keys as it has found them.
	counts  []node.KeyCount
	counted bool
}

// fetch returns a selection as the cluster had it at some time during the request, or as the run's flush has left it.
func (h *host) fetch(s Selection) (*listing, error) {
	if h.hasFlushed(s.DB, s.Scope) {
		return emptyListing(s), nil
	}
	tx := h.view.tx
	cluster := h.engine.cluster.Keys
	all, err := txn.Kept[fetchedListings](tx)
	if err != nil {
		return nil, err
	}
	if l := all.bySelection[s]; l != nil {
		return l, nil
	}
	const listingBytes = 256
	l := &listing{Selection: s}
	size := 0
	if err := tx.Use(work.Scratch, listingPageCopies*listingPageBytes); err != nil {
		return nil, err
	}
	tx.AllowReads()
	if err := h.wait(func(ctx context.Context) (err error) {
		listFrom := func(source node.PageSource, req node.ListRequest) (node.Page, error) {
			req.Bytes = listingPageBytes
			return source(ctx, req)
		}
		list := func(req node.ListRequest) (node.Page, error) { return listFrom(cluster.List, req) }
		reserve := func(bytes int) error {
			size = listingBytes + len(s.Pattern) + bytes
			return tx.Use(work.Listings, all.bytes+size)
		}
		pager := keyscan.Pager{List: list, Ring: cluster.Ring, Bookmarks: h.engine.cluster.Bookmarks}
		lister := Lister{Pager: pager, Atomic: cluster.Atomic, ListFrom: listFrom, InTransaction: true, Previous: &all.scanned, Reserve: reserve}
		l.keys, l.span, err = lister.Read(ctx, s)
		slices.SortFunc(l.keys, bytes.Compare)
		return err
	}); err != nil {
		return nil, err
	}
	if all.bySelection == nil {
		all.bySelection = map[Selection]*listing{}
	}
	all.bySelection[s] = l
	all.bytes += size
	return l, nil
}

// differences returns the keys about which a listing is wrong, among those used from the given one on:
// as the run found them, or as they are now. The value says whether a key belongs in the listing.
func (h *host) differences(l *listing, from int, now bool) map[string]bool {
	tx := h.view.tx
	r := h.engine.cluster.Keys.Ring()
	x := &h.listings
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
	if !h.hasFlushed(s.DB, s.Scope) { // Otherwise the commit validates all of it.
		h.show(l)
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

// show records that the run depends on a listing for the keys that it has not used yet.
func (h *host) show(l *listing) {
	if h.listings.shown == nil {
		h.listings.shown = map[*listing]int{}
	}
	if _, again := h.listings.shown[l]; !again {
		h.listings.shown[l] = h.view.tx.UsedKeys()
	}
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
	if h.kind == StepCommand {
		return h.list(s)
	}
	h.listings.pages++
	if h.listings.pages > 1 { // the script iterates, and each page costs a round trip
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
	scope := h.scope()
	if h.hasFlushed(h.db, scope) {
		return h.countListed(scope)
	}
	counts, err := h.counts()
	if err != nil {
		return resp.Value{}, err
	}
	exact := counts != nil && counts[h.db].Agreed && scope.slots.IsZero()
	if counts == nil || (!exact && counts[h.db].Keys <= MaxRecount) {
		return h.countListed(scope)
	}
	size := scope.slots.Share(counts[h.db].Keys)
	for i := range tx.UsedKeys() {
		if stored, found, current := tx.UsedKey(i); namespace.Of(stored) == h.db {
			size += countOf(current) - countOf(found)
		}
	}
	return resp.Int(max(size, 0)), nil
}

func (h *host) countListed(scope Scope) (resp.Value, error) {
	keys, _, err := h.read(Selection{DB: h.db, Pattern: "*", Scope: scope})
	return resp.Int(len(keys)), err
}

// counts returns the size of each database, or nil if the cluster has no counts. It reads the declared keys first, so
// that the commit fails unless those were counted as the run has found them.
func (h *host) counts() ([]node.KeyCount, error) {
	x := &h.listings
	if x.counted {
		return x.counts, nil
	}
	if h.view.tx.InBackground() { // Otherwise the wait starts the run again.
		for stored := range h.declared {
			h.view.tx.Get(stored)
		}
	}
	err := h.wait(func(ctx context.Context) (err error) {
		x.counts, err = h.engine.cluster.Keys.Count(ctx)
		if errors.Is(err, node.ErrCounting) {
			return nil
		}
		return err
	})
	x.counted = err == nil
	return x.counts, err
}

func countOf(e *kv.Entry) int64 {
	if e == nil {
		return 0
	}
	return 1
}
