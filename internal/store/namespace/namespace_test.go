package namespace

import (
	"bytes"
	"testing"
)

func FuzzMappingIsReversibleAndOrdered(f *testing.F) {
	keys := []string{"", "a", marker[:3], marker, marker + "\x00", marker + "\x01a", marker + "\x10a", "\xff\xff"}
	for _, a := range keys {
		for _, b := range keys {
			f.Add([]byte(a), []byte(b))
		}
	}
	start, end := Gap()
	f.Fuzz(func(t *testing.T, a, b []byte) {
		for id := range Internal + 1 {
			x, y := id.Key(a), id.Key(b)
			if got, key := Split(x); got != id || !bytes.Equal(key, a) {
				t.Errorf("%q of namespace %d came back as %q of %d", a, id, key, got)
			}
			if bytes.Compare(x, y) != bytes.Compare(a, b) || bytes.HasPrefix(x, y) != bytes.HasPrefix(a, b) {
				t.Errorf("namespace %d changes the relation of %q and %q", id, a, b)
			}
			if inGap := bytes.Compare(start, x) <= 0 && bytes.Compare(x, end) < 0; inGap != (id != 0) {
				t.Errorf("%q of namespace %d: in the gap = %t", a, id, inGap)
			}
		}
	})
}

func TestStoredFormat(t *testing.T) {
	t.Parallel()
	for id, want := range map[ID]string{0: "k", 3: "\xff\xfe\x9c\x17\xd3\x6b\xa5\x0e\x03k"} {
		if got := id.Key([]byte("k")); string(got) != want {
			t.Errorf("database %d stores %q, want %q", id, got, want)
		}
	}
}
