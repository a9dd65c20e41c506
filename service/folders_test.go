package service

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// treeSource lists sorted keys, and counts its work.
type treeSource struct {
	keys            []string
	delay           time.Duration
	truncates       bool
	calls, returned int
}

func newTreeSource(folders, keysEach int) *treeSource {
	s := new(treeSource)
	for i := range folders * keysEach {
		s.keys = append(s.keys, fmt.Sprintf("%04d/%06d", i/keysEach, i))
	}
	return s
}

func (s *treeSource) list(_ context.Context, req node.ListRequest) (page node.Page, _ error) {
	<-time.After(s.delay)
	first, _ := slices.BinarySearch(s.keys, max(string(req.Start), req.Cursor))
	end := min(first+req.Limit, len(s.keys))
	for _, key := range s.keys[first:end] {
		page.Entries = append(page.Entries, node.Listed{Entry: kv.Entry{Key: []byte(key)}})
	}
	page.Complete = end == len(s.keys)
	if !page.Complete {
		page.Cursor = s.keys[end]
		page.Truncated = s.truncates
	}
	s.calls++
	s.returned += len(page.Entries)
	return page, nil
}

// listLevel returns the number of folders in each page.
func (s *treeSource) listLevel(t *testing.T, minKeys, bytes int) (pages []int) {
	t.Helper()
	lister := levelLister{separators: [][]byte{[]byte("/")}, limit: PageKeys, minKeys: minKeys}
	synctest.Test(t, func(t *testing.T) {
		for page := (node.Page{}); !page.Complete; {
			var err error
			if page, err = lister.page(t.Context(), node.ListRequest{Cursor: page.Cursor, Bytes: bytes}, s.list); err != nil {
				t.Fatal(err)
			}
			pages = append(pages, len(page.Entries))
		}
	})
	return pages
}

func TestIndexedLevelCostsTheSameForLargerFolders(t *testing.T) {
	t.Parallel()
	for _, keysEach := range []int{50, 5000} {
		s := newTreeSource(5, keysEach)
		pages := s.listLevel(t, minIndexedKeys, pageBytes)
		if want := 5 * minIndexedKeys; !slices.Equal(pages, []int{5}) || s.returned > want {
			t.Errorf("5 folders of %d keys: the pages %v took %d keys, want at most %d", keysEach, pages, s.returned, want)
		}
	}
}

func TestScannedLevelUsesAllKeysOfAScan(t *testing.T) {
	t.Parallel()
	s := newTreeSource(100, 10)
	if pages := s.listLevel(t, minScannedKeys, pageBytes); !slices.Equal(pages, []int{100}) || s.calls != 1 {
		t.Errorf("100 small folders came in the pages %v after %d scans, want one of each", pages, s.calls)
	}
}

func TestSlowLevelEndsItsPagesEarly(t *testing.T) {
	t.Parallel()
	s := newTreeSource(5, 50)
	s.delay = levelPatience * 2 / 5
	if pages := s.listLevel(t, minIndexedKeys, pageBytes); !slices.Equal(pages, []int{3, 2}) {
		t.Errorf("the pages have %v folders, want 3 and 2", pages)
	}
}

func TestLevelEndsWithATruncatedListing(t *testing.T) {
	t.Parallel()
	s := newTreeSource(2, 50)
	s.truncates = true
	if pages := s.listLevel(t, minIndexedKeys, pageBytes); !slices.Equal(pages, []int{1, 1, 0}) {
		t.Errorf("the pages have %v folders, want 1, 1 and 0", pages)
	}
}

func TestFoldersCountTowardTheBytesOfAPage(t *testing.T) {
	t.Parallel()
	if pages := newTreeSource(5, 50).listLevel(t, minIndexedKeys, 3*listedBytes); !slices.Equal(pages, []int{3, 2}) {
		t.Errorf("the pages have %v folders, want 3 and 2", pages)
	}
}
