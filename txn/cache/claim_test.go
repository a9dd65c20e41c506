package cache

import (
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/storage"
)

func TestWriteBackDoesWhatTheClaimsStateSays(t *testing.T) {
	t.Parallel()
	id := claim.ID{Epoch: 5, Number: 1}
	for name, c := range map[string]struct {
		change func(*Key)
		want   claim.ID
	}{
		"held":             {func(*Key) {}, id},
		"releasing":        {(*Key).Release, claim.ID{}},
		"handing off":      {func(k *Key) { k.HandOff(3) }, claim.ID{Number: claim.Journal(3).Mark(1)}},
		"handoff given up": {func(k *Key) { k.HandOff(3); k.Release() }, claim.ID{}},
	} {
		k := &Key{Slot: Slot{Entry: kv.Entry{Key: []byte("k"), Value: []byte("new")}}}
		k.Hold(id, 9)
		c.change(k)
		change := k.WriteBackOp().Change
		old := (&claim.Claim{ID: id}).Stored()
		next, _, err := storage.Functions()[change.Func](&old, change.Args, 0)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if stored, _ := claim.Parse(next); stored.ID != c.want || string(next.Value) != "new" {
			t.Errorf("%s: the key has the claim %+v and the value %q", name, stored.ID, next.Value)
		}
	}
}
