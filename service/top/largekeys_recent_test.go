package top

import (
	"math"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func TestOtherWritesDoNotHideANewKey(t *testing.T) {
	t.Parallel()
	withEachSource(t, func(_ *testing.T, f *fixture, put func(...kv.Entry)) {
		larger := texts("gone", 3*classKeys, 100_000)
		put(larger...)
		for _, e := range larger {
			put(kv.Entry{Key: e.Key, Deleted: true})
		}
		put(text("new", 50_000), text("same class", 49_500))
		put(texts("smaller", 3*classKeys, 40_000)...)
		for range 3 * classKeys {
			put(text("same class", 49_500))
		}
		f.want("", 2, "new=50000", "same class=49500")
	})
}

func TestForgetSparesALaterWrite(t *testing.T) {
	t.Parallel()
	r, e := new(recentWrites), text("key", minLargeKeyBytes)
	r.add(&e)
	first := r.within("")[0]
	e.Version.Time++
	r.add(&e)
	r.forget(first)
	left := r.within("")
	if len(left) != 1 {
		t.Fatalf("got %v, want the second write", left)
	}
	r.forget(left[0])
	if len(r.within("")) != 0 {
		t.Error("the second write was not forgotten")
	}
}

func TestSizeClasses(t *testing.T) {
	t.Parallel()
	r := new(recentWrites)
	for size, want := range map[int64]int{minLargeKeyBytes: 0, 5119: 0, 5120: 1, 8191: 3, 8192: 4, 1 << 32: sizeClasses - 1, math.MaxInt64: sizeClasses - 1} {
		if r.class(size) != &r[want] {
			t.Errorf("%d bytes are not in class %d", size, want)
		}
	}
}
