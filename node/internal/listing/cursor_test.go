package listing

import (
	"errors"
	"testing"
)

func FuzzCursor(f *testing.F) {
	f.Add(place{3, []byte("key")}.cursor())
	f.Add("gICAgICAgICAAQ")
	f.Fuzz(func(t *testing.T, text string) {
		const partitions = 8
		at, err := parseCursor(text, partitions)
		if err != nil {
			if !errors.Is(err, ErrBadCursor) {
				t.Error(err)
			}
			return
		}
		again, err := parseCursor(at.cursor(), partitions)
		if err != nil || again.compare(at) != 0 || at.partition < 0 || at.partition > partitions {
			t.Errorf("%q is %+v, and then %+v, %v", text, at, again, err)
		}
	})
}
