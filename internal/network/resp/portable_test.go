package resp

import (
	"bytes"
	"math"
	"testing"
)

// A reply reads the same whether or not another node computed it, and damaged ones cause no panic.
func FuzzPortable(f *testing.F) {
	f.Add([]byte("&1\r\n*2\r\n$9\r\n"), 1.5)
	f.Add([]byte("=1\r\nx\r\n*-1\r\n"), math.Inf(-1))
	f.Fuzz(func(t *testing.T, text []byte, score float64) {
		name, number := Bulk(text), Double(score)
		v := Array(Pairs(name, number, name, Null()), Array(name, number), Pairs(), NullArray(), Map(name, Set(Int(1))),
			NestedMap(name, Array(Pairs(name, number), NestedMap()), name, NullArray()))
		for _, resp3 := range []bool{false, true} {
			Encoded(text).AppendAs(nil, resp3)
			if got, want := Encoded(v.Append(nil)).AppendAs(nil, resp3), v.AppendAs(nil, resp3); !bytes.Equal(got, want) {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}
