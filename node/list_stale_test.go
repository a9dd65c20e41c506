package node

import (
	"fmt"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// One replica has missed the writes that removed some TTLs. The others omit those keys, because they are unchanged.
func TestExpiringListingOmitsReplacedEntries(t *testing.T) {
	t.Parallel()
	c := newReplicated(t, 3, 3)
	stale := c.node("n1")
	now := stale.Now().UnixMilli()
	version := func(age int64) kv.Version { return kv.Version{Time: kv.Reading(now - age), Node: 7} }
	give := func(name string, e kv.Entry) {
		if err := c.give(c.node(name), e); err != nil {
			t.Fatal(err)
		}
	}
	for _, values := range []bool{false, true} {
		for _, expires := range []int64{now - 1, now + time.Hour.Milliseconds()} {
			for _, deleted := range []bool{false, true} {
				key := fmt.Append(nil, values, expires, deleted)
				give("n1", kv.Entry{Key: key, Version: version(300), Expires: expires})
				give("n2", kv.Entry{Key: key, Version: version(200), Deleted: deleted})
				give("n3", kv.Entry{Key: key, Version: version(200), Deleted: deleted})
			}
		}
		page, err := stale.List(t.Context(), ListRequest{Since: now - 100, Expiring: true, Values: values, Limit: 100})
		if err != nil || len(page.Entries) > 0 {
			t.Errorf("with values %t: got %d entries, %v", values, len(page.Entries), err)
		}
	}
}
