package format

import (
	"bytes"
	"reflect"
	"testing"
	"time"
)

// Damaged messages and journals yield errors, never panics.
func FuzzDecode(f *testing.F) {
	f.Add((&Frame{Member: "n1", Acks: []uint64{1}, Requests: []Request{{Program: "p", Args: [][]byte{{1}}}}}).Encode(nil)[1:])
	f.Add((&Head{Epoch: 1, Spans: []Span{{Epoch: 1, First: 1, Count: 2}}, Tail: []byte{2, 1, byte(ResultItem)}}).Encode())
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = Decode(data).Reply()
		Decode(data).Item(2)
		Decode(data).Op()
		_, _ = DecodeTreeHeader(data)
		_, _ = DecodeRegistry(data)
		_, _ = DecodePart(data)
		if h, err := DecodeHead(data); err == nil {
			if again, err := DecodeHead(h.Encode()); err != nil || again.Epoch != h.Epoch || !bytes.Equal(again.Tail, h.Tail) {
				t.Errorf("the head %+v became %+v, %v", h, again, err)
			}
		}
		if f, err := DecodeFrame(data); err == nil {
			if again, err := DecodeFrame(f.Encode(nil)[1:]); err != nil || len(again.Requests) != len(f.Requests) {
				t.Errorf("the frame %+v became %+v, %v", f, again, err)
			}
		}
	})
}

func TestFrameIsDecodedAsItWasEncoded(t *testing.T) {
	t.Parallel()
	want := &Frame{
		Session: 7, Member: "n1", Token: 3, Number: 4, Acks: []uint64{5}, Cancels: []uint64{},
		Requests: []Request{{
			ID: 6, Left: 100 * time.Millisecond, Program: "p", Args: [][]byte{{'a'}}, Brief: true, MaxReply: 9, Group: 1<<63 | 5,
			LeavesNoClaims: true,
		}, {
			ID: 7, Program: "q", Args: [][]byte{{'b'}}, CopyLimit: CopyLimit{Keys: []LimitedKey{{"a", 0}, {"b", 300}}, Bytes: 1 << 20},
		}},
		Capacity: 1 << 30, Parts: []WantedPart{{2, 1 << 20}},
	}
	encoded := want.Encode(nil)
	if got, err := DecodeFrame(encoded[1:]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v from %v", got, err, encoded)
	}
}
