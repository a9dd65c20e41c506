package resp

import (
	"bytes"
	"errors"
	"strconv"
	"testing"
)

// checkSame fails unless two replies are the same in all forms.
func checkSame(t *testing.T, name string, got, want Value) {
	t.Helper()
	if !bytes.Equal(got.Append(nil), want.Append(nil)) || got.Size() != want.Size() {
		t.Errorf("%s: the portable form differs", name)
	}
	for _, resp3 := range []bool{false, true} {
		var sent []byte
		w := Writer{RESP3: resp3, Send: func(b []byte) error { sent = append(sent, b...); return nil }}
		w.Value(got)
		w.Flush()
		if !bytes.Equal(sent, want.AppendAs(nil, resp3)) {
			t.Errorf("%s: the output differs with RESP3=%v", name, resp3)
		}
	}
}

func TestBuildMatchesValues(t *testing.T) {
	t.Parallel()
	for _, n := range []int{0, 1, 20_000} {
		var names, scored, nested []Value
		for i := range 2 * n {
			names = append(names, String(strconv.Itoa(i)))
		}
		for i := range n {
			scored = append(scored, names[i], Double(float64(i)/4))
			nested = append(nested, names[i], Array(Null()))
		}
		flat := func(start func(*Builder, int), count int) func(*Builder) {
			return func(b *Builder) {
				start(b, count)
				for _, name := range names {
					b.Value(name)
				}
			}
		}
		for name, c := range map[string]struct {
			want  Value
			write func(*Builder)
		}{
			"array": {Array(names...), flat((*Builder).Array, 2*n)},
			"set":   {Set(names...), flat((*Builder).Set, 2*n)},
			"map":   {Map(names...), flat((*Builder).Map, n)},
			"pairs": {Pairs(scored...), func(b *Builder) {
				b.Pairs(n)
				for i := range n {
					b.Array(2)
					b.Value(scored[2*i])
					b.Value(scored[2*i+1])
				}
			}},
			"nested map": {NestedMap(nested...), func(b *Builder) {
				b.NestedMap(n)
				for i := range n {
					b.NestedPair()
					b.Value(names[i])
					b.Array(1)
					b.Value(Null())
				}
			}},
		} {
			reserved := 0
			got, err := Build(0, func(bytes int) error { reserved = bytes; return nil }, c.write)
			if err != nil || got.DataSize() != c.want.DataSize() {
				t.Fatalf("%s of %d: %d bytes of data, want %d; %v", name, n, got.DataSize(), c.want.DataSize(), err)
			}
			checkSame(t, name, got, c.want)
			if held := cap(got.Portable()); got.Size() > 2*onePassBytes && (held != got.Size() || reserved != held) {
				t.Errorf("%s: a reply of %d bytes holds %d and has reserved %d", name, got.Size(), held, reserved)
			}
		}
	}
}

func TestBuildStopsOnceRefused(t *testing.T) {
	t.Parallel()
	refusal, element, read := errors.New("no memory"), make([]byte, 1000), 0
	_, err := Build(0, func(int) error { return refusal }, func(b *Builder) {
		for b.Array(1_000_000); read < 1_000_000 && !b.Stopped(); read++ {
			b.Bulk(element)
		}
	})
	if !errors.Is(err, refusal) || read*len(element) > 2*reserveStep {
		t.Errorf("got %v after %d elements", err, read)
	}
}
