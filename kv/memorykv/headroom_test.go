package memorykv

import (
	"context"
	"fmt"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/kv"
)

func TestOnlyJoinsUseTheHeadroom(t *testing.T) {
	t.Parallel()
	m, err := New(Options{Partitions: 1, MaxBytes: 4 << 20})
	if err != nil {
		t.Fatal(err)
	}
	write := func(ctx context.Context, prefix string, count int) (taken int) {
		for i := range count {
			e := kv.Entry{Key: fmt.Append(nil, prefix, i), Value: make([]byte, 10_000), Version: kv.Version{Time: 1}}
			if m.Apply(ctx, []kv.Entry{e}, nil) == nil {
				taken++
			}
		}
		return taken
	}
	capacity, join := write(t.Context(), "a", 1000), sizing.AllowHeadroom(t.Context())
	extra := write(join, "b", 1)
	if n := write(t.Context(), "c", 10); n > 0 {
		t.Errorf("a client wrote %d values into the headroom", n)
	}
	extra += write(join, "d", 1000)
	if extra < capacity/10 || extra > capacity/7 {
		t.Errorf("a join added %d values to %d, want an eighth", extra, capacity)
	}
}
