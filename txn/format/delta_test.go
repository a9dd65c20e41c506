package format

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

func FuzzDelta(f *testing.F) {
	f.Add([]byte("the quick brown fox jumps over the lazy dog"), []byte("a quick brown fox jumps over the very lazy dog"))
	f.Add([]byte{}, []byte("new"))
	f.Add(make([]byte, 100), make([]byte, 300))
	f.Fuzz(func(t *testing.T, old, next []byte) {
		var r Rope
		r.delta(old, next)
		e := r.Take(r.Len())
		d := Decode(e)
		if got, ok := d.patch(old); !ok || d.More() || d.Err() != nil || !bytes.Equal(got, next) {
			t.Errorf("got %q, want %q", got, next)
		}
	})
}

func TestDeltaOfSmallEditsIsSmall(t *testing.T) {
	t.Parallel()
	dice := rand.New(rand.NewPCG(1, 2))
	random := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte(dice.Uint32())
		}
		return b
	}
	for range 200 {
		old := random(4096)
		next := slices.Clone(old)
		for range 3 {
			at := dice.IntN(len(next) - 40)
			next = slices.Replace(next, at, at+dice.IntN(40), random(dice.IntN(40))...)
		}
		var r Rope
		r.delta(old, next)
		e := r.Take(r.Len())
		if got, _ := Decode(e).patch(old); !bytes.Equal(got, next) || len(e) > 256 {
			t.Fatalf("a delta of %d bytes, equal: %t", len(e), bytes.Equal(got, next))
		}
	}
}
