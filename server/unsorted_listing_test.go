package server

import (
	"encoding/base64"
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// eventKeys returns count keys that rise with their numbers.
func eventKeys(first, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("event/%06d", first+i))
	}
	return keys
}

func TestUnsortedListingEndsBesideAWriterOfRisingKeys(t *testing.T) {
	t.Parallel()
	const stored, pageKeys, maxPages = 100, 20, 40
	db := startStores(t, "disk")[0]
	mustBatch(t, db, eventKeys(0, stored), putEmpty)
	cursor := ""
	for i := range maxPages {
		page, err := db.KeyPage(t.Context(), "event/", cursor, pageKeys)
		if err != nil {
			t.Fatal(err)
		}
		if page.Complete {
			return
		}
		cursor = page.Cursor
		mustBatch(t, db, eventKeys(stored+i*pageKeys, pageKeys), putEmpty)
	}
	t.Errorf("the listing has not ended after %d pages", maxPages)
}

// Release 0.10.0 issues such cursors.
func TestUnsortedListingContinuesFromACursorInKeyOrder(t *testing.T) {
	t.Parallel()
	keys := eventKeys(0, 10)
	db := startStores(t, "disk")[0]
	mustBatch(t, db, keys, putEmpty)
	cursor := namespace.SortedCursor + base64.RawURLEncoding.EncodeToString([]byte(keys[3]))
	var got []string
	for cursor != "" {
		page, err := db.KeyPage(t.Context(), "event/", cursor, 2)
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range page.Keys {
			got = append(got, k.Key)
		}
		cursor = page.Cursor
	}
	if !slices.Equal(got, keys[3:]) {
		t.Errorf("the rest of the listing is %q, want %q", got, keys[3:])
	}
}
