package txn

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

func FuzzDelta(f *testing.F) {
	f.Add([]byte("the quick brown fox jumps over the lazy dog"), []byte("a quick brown fox jumps over the very lazy dog"))
	f.Add([]byte{}, []byte("new"))
	f.Add(make([]byte, 100), make([]byte, 300))
	f.Fuzz(func(t *testing.T, old, next []byte) {
		var r rope
		r.delta(old, next)
		e := r.take(r.len())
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
		var r rope
		r.delta(old, next)
		e := r.take(r.len())
		if got, _ := Decode(e).patch(old); !bytes.Equal(got, next) || len(e) > 256 {
			t.Fatalf("a delta of %d bytes, equal: %t", len(e), bytes.Equal(got, next))
		}
	}
}

// Damaged messages and journals yield errors, never panics.
func FuzzDecode(f *testing.F) {
	f.Add((&frame{member: "n1", acks: []uint64{1}, requests: []wireRequest{{program: "p", args: [][]byte{{1}}}}}).encode(nil)[1:])
	f.Add((&head{epoch: 1, spans: []span{{epoch: 1, first: 1, count: 2}}, tail: []byte{2, 1, resultItem}}).encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = Decode(data).reply()
		_, _ = (&logReader{tail: data}).next(t.Context())
		Decode(data).op()
		_, _ = decodeHeader(data)
		_, _, _ = updateRegistry(&kv.Entry{Value: data}, [][]byte{data}, 0)
		if h, err := decodeHead(data); err == nil {
			if again, err := decodeHead(h.encode()); err != nil || again.epoch != h.epoch || !bytes.Equal(again.tail, h.tail) {
				t.Errorf("the head %+v became %+v, %v", h, again, err)
			}
		}
		if f, err := decodeFrame(data); err == nil {
			if again, err := decodeFrame(f.encode(nil)[1:]); err != nil || len(again.requests) != len(f.requests) {
				t.Errorf("the frame %+v became %+v, %v", f, again, err)
			}
		}
	})
}
