package server

import (
	"fmt"
	"testing"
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
