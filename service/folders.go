package service

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// One level of a tree is a series of sorted listings. When a listing ends inside a folder, the next one starts after
// that folder. Replicas know nothing of folders, so a folder exists exactly if a listing returns a key in it.

const (
	// levelPatience is the soft limit of a level's page.
	levelPatience = 500 * time.Millisecond
	// These are the fewest keys that one listing asks for. With a key index, each key costs a lookup. Without one, a
	// listing scans all partitions however few keys it returns.
	minIndexedKeys   = 16
	minIndexedValues = 1
	minScannedKeys   = 2000
	// levelCursorMark starts both parts of a level's cursor. It is in the alphabet of no other cursor.
	levelCursorMark = "."
)

// Level is a page of the keys and folders directly below a prefix. Each list is in the order of the listing.
type Level struct {
	node.Page
	Folders [][]byte // Each ends with a separator.
}

// DescribeLevel is a sorted [Session.Describe] in which a folder replaces all keys that have a separator after
// req.Prefix. Folders count toward req.Limit. No separator may be empty. Any req.Order but node.ByKeyDescending
// means node.ByKey.
func (s *Session) DescribeLevel(req node.ListRequest, separators [][]byte) (Level, error) {
	lister := levelLister{prefix: req.Prefix, separators: separators, limit: req.Limit}
	switch {
	case !s.HasKeyIndexes():
		lister.minKeys = minScannedKeys
	case req.Values:
		lister.minKeys = minIndexedValues
	default:
		lister.minKeys = minIndexedKeys
	}
	if !req.Order.Sorted() {
		req.Order = node.ByKey
	}
	req.Limit += lister.minKeys // This reserves memory for the keys that are listed and left out.
	page, err := s.describe(lister.page, req)

	level := Level{Page: page}
	level.Entries = page.Entries[:0]
	for _, e := range page.Entries {
		if lister.folderOf(e.Key) != nil {
			level.Folders = append(level.Folders, e.Key)
		} else {
			level.Entries = append(level.Entries, e)
		}
	}
	return level, err
}

// levelLister makes pages in which a folder is an entry with nothing but a key.
type levelLister struct {
	prefix         []byte
	separators     [][]byte
	limit, minKeys int
}

// folderOf returns the folder that replaces a key, or nil. Of separators that overlap, the one that ends first counts.
// So all keys that start with a folder's name are in that folder, and a listing can skip them.
func (l *levelLister) folderOf(key []byte) (folder []byte) {
	name := bytes.TrimPrefix(key, l.prefix)
	for _, separator := range l.separators {
		if at := bytes.Index(name, separator); at >= 0 {
			name = name[:at+len(separator)]
			folder = key[:len(l.prefix)+len(name)]
		}
	}
	return folder
}

// page implements [node.PageBuilder].
func (l *levelLister) page(ctx context.Context, req node.ListRequest, list node.PageSource) (page node.Page, err error) {
	if err := resumeLevel(&req); err != nil {
		return node.Page{}, err
	}
	direction := req.Order.Direction()
	size := 0
	req.Limit = l.minKeys
	ctx = timelimit.WithSoftLimit(ctx, levelPatience)
	for {
		listed, err := list(ctx, req)
		if err != nil {
			return node.Page{}, err
		}
		before := len(page.Entries)
		for _, e := range listed.Entries {
			if !direction.IsAfter(e.Key, boundOf(&req)) { // It is in the folder that was just added.
				continue
			}
			if len(page.Entries) == l.limit || size >= req.Bytes {
				page.Cursor = levelCursor(direction, direction.BoundBefore(e.Key), "")
				return page, nil
			}
			isLastFolder := false
			if folder := l.folderOf(e.Key); folder != nil {
				e = node.Listed{Entry: kv.Entry{Key: folder}, DB: e.DB}
				_, afterFolder := direction.Bounds(kv.PrefixRange(folder))
				isLastFolder = len(afterFolder) == 0
				skipTo(&req, afterFolder)
			}
			e.Key = bytes.Clone(e.Key) // Otherwise each entry could keep a replica's whole reply in memory.
			e.Value = bytes.Clone(e.Value)
			page.Entries = append(page.Entries, e)
			size += len(e.Key) + len(e.Value) + listedBytes
			if isLastFolder {
				page.Complete = true
				return page, nil
			}
		}
		if listed.Complete {
			page.Complete = true
			return page, nil
		}
		req.Cursor = listed.Cursor
		if listed.Truncated || timelimit.SoftLimitPassed(ctx) {
			page.Cursor = levelCursor(direction, boundOf(&req), req.Cursor)
			return page, nil
		}
		// Listings grow while they find mostly plain keys. One more entry than fits shows whether the page is the last.
		added := len(page.Entries) - before
		req.Limit = max(l.minKeys, min(4*added, l.limit-len(page.Entries)+1))
	}
}

// boundOf returns the bound at which a request's range begins, in the request's direction.
func boundOf(req *node.ListRequest) []byte {
	bound, _ := req.Order.Direction().Bounds(kv.Range{Start: req.Start, End: req.End})
	return bound
}

// skipTo removes the keys before a bound from a request's range. It never widens the range.
func skipTo(req *node.ListRequest, bound []byte) {
	rest := kv.Range{Start: req.Start, End: req.End}.Intersect(req.Order.Direction().From(bound))
	req.Start = rest.Start
	req.End = rest.End
}

// levelCursor encodes the bound before which all is listed, and the cursor of the last sorted listing, which may be further.
func levelCursor(direction derived.Direction, bound []byte, sortedCursor string) string {
	return levelCursorMark + direction.FormatBound(bound) + levelCursorMark + sortedCursor
}

// resumeLevel turns a request with a level's cursor into that of the next sorted listing.
func resumeLevel(req *node.ListRequest) error {
	if req.Cursor == "" {
		return nil
	}
	text, isLevel := strings.CutPrefix(req.Cursor, levelCursorMark)
	encoded, sortedCursor, hasBoth := strings.Cut(text, levelCursorMark)
	if !isLevel || !hasBoth {
		return fmt.Errorf("%q is not from a listing with a separator: %w", req.Cursor, node.ErrBadCursor)
	}
	bound, err := req.Order.Direction().ParseBound(encoded)
	if err != nil {
		return fmt.Errorf("%q: %w: %w", req.Cursor, node.ErrBadCursor, err)
	}
	skipTo(req, bound)
	req.Cursor = sortedCursor
	return nil
}
