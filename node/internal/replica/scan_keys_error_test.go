package replica

import (
	"context"
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

type unreadableIndex struct{}

func (unreadableIndex) ScanKeys(_ context.Context, _ kv.Ranges, _ derived.Direction, visit func([]byte) bool) error {
	visit([]byte("k"))
	return nil
}

func (unreadableIndex) Usable() bool { return true }

func (unreadableIndex) Lookup(context.Context, []byte, bool, func(*kv.Entry, int)) error {
	return kv.ErrCorrupt
}

func TestListingFailsIfAnIndexedKeyIsUnreadable(t *testing.T) {
	t.Parallel()
	c := collector{partitions: 1, keyIndex: unreadableIndex{}, located: &locatedKeys{byPartition: map[int][][]byte{0: {[]byte("k")}}}}
	if err := c.lookUpRange(t.Context(), 0, nil, nil, nil); !errors.Is(err, kv.ErrCorrupt) {
		t.Errorf("lookUpRange = %v, want %v", err, kv.ErrCorrupt)
	}
	if err := c.collectSorted(t.Context()); !errors.Is(err, kv.ErrCorrupt) {
		t.Errorf("collectSorted = %v, want %v", err, kv.ErrCorrupt)
	}
}
