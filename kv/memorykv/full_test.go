package memorykv

import (
	"errors"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestFullFollowsWhetherValuesAreRefused(t *testing.T) {
	t.Parallel()
	for _, size := range []int{100, 4 << 10, 60 << 10} {
		m := newMemory(t, Options{Partitions: 4, MaxBytes: 8 << 20})
		if err := m.Full(); err != nil {
			t.Errorf("Full of an empty store = %v; want nil", err)
		}
		taken := fillTo(t, m, size)
		if err := m.Full(); !errors.Is(err, kv.ErrFull) {
			t.Errorf("a store that refuses values of %d bytes: %v", size, err)
		}
		for _, i := range taken[:len(taken)/8] {
			put(t, m, kv.Entry{Key: nthKey(i), Version: kv.Version{Time: 2}, Deleted: true})
		}
		if err := m.Full(); err != nil {
			t.Errorf("after deleting an eighth of the values of %d bytes: %v", size, err)
		}
	}
}
