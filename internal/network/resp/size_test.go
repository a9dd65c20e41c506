package resp

import (
	"bytes"
	"errors"
	"math"
	"slices"
	"testing"
)

func TestSizeIsThatOfTheEncoding(t *testing.T) {
	t.Parallel()
	scalars := []Value{
		Null(), NullArray(), OK(), Fail(errors.New("ERR two\r\nlines")), String(""), String("0123456789"), Encoded([]byte(":1\r\n")),
		Int(0), Int(-9), Int(10), Int(int64(math.MinInt64)), Double(0.1), Double(math.Inf(-1)),
	}
	all := slices.Clone(scalars)
	for _, aggregate := range []func(...Value) Value{Array, Set, Map, Pairs, NestedMap} {
		all = append(all, aggregate(), aggregate(slices.Concat(scalars, scalars)...))
	}
	for _, v := range append(all, Array(all...)) {
		if encoded := v.Append(nil); v.Size() != len(encoded) {
			t.Errorf("%q has the size %d", encoded, v.Size())
		}
	}
}

func TestLongRepliesAreSentInParts(t *testing.T) {
	t.Parallel()
	items := slices.Repeat([]Value{String("element")}, 100_000)
	for i, v := range []Value{Array(items...), Pairs(items...), NestedMap(items...), Array(Bulk(make([]byte, 1<<20)))} {
		for _, form := range []Value{v, Encoded(v.Append(nil))} {
			for _, resp3 := range []bool{false, true} {
				var sent []byte
				w := Writer{RESP3: resp3}
				w.Send = func(b []byte) error {
					sent = append(sent, b...)
					if w.Buffered() > 2*flushBytes {
						t.Errorf("reply %d buffers %d bytes", i, w.Buffered())
					}
					return nil
				}
				w.Value(form)
				w.Flush()
				if !bytes.Equal(sent, v.AppendAs(nil, resp3)) {
					t.Errorf("reply %d was changed", i)
				}
			}
		}
	}
}
