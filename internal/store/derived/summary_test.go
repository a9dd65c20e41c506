package derived

import (
	"testing"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

func TestExpiryChangesTheCountsButNotTheDigest(t *testing.T) {
	t.Parallel()
	e := (&claim.Claim{Entry: kv.Entry{Value: []byte("value")}}).Stored()
	e.Key = namespace.ID(3).Key([]byte("key"))
	e.Version = kv.Version{Time: 5, Node: 6}
	e.Expires = 7
	hash := xxhash.Sum64(e.Key)
	want := Summary{Entries: 1, Bytes: int64(len(e.Key) + len(e.Value)), Timed: 1, Claims: 1}
	want.Buckets[BucketOf(hash)] = DigestShare(hash, e.Version)
	want.Databases[3] = Tally{Keys: 1, Expiring: 1, Hash: uint32(hash >> 32)}
	var got Summary
	got.Add(&e, true)
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}

	tombstone := kv.Entry{Key: e.Key, Version: e.Version, Expires: e.Expires, Deleted: true}
	got.Apply(ChangeOf(e.Key, HeadOf(&e, true), HeadOf(&tombstone, false)))
	want = Summary{Buckets: want.Buckets, Entries: 1, LatestEnded: 7}
	if got != want || got.Tombstones() != 1 {
		t.Errorf("after the expiry got %+v, want %+v", got, want)
	}

	got.Remove(&tombstone, false)
	if empty := new(Summary); !got.Describes(empty) || empty.Describes(&got) {
		t.Errorf("after the purge got %+v, want only LatestEnded", got)
	}
}
