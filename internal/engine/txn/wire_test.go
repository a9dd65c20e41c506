package txn

import (
	"bytes"
	"reflect"
	"testing"
	"time"
)

// Release 85f0f7e ends a frame after its requests, and ignores what follows them.
func TestFrameExtendsThatOfLevel1(t *testing.T) {
	t.Parallel()
	level1 := []byte{frameMessage, 7, 2, 'n', '1', 3, 4, 1, 5, 0, 1, 6, 0, 100, 1, 'p', 1, 1, 'a'}
	want := &frame{
		session: 7, member: "n1", token: 3, number: 4, acks: []uint64{5}, cancels: []uint64{},
		requests: []wireRequest{{id: 6, left: 100 * time.Millisecond, program: "p", args: [][]byte{{'a'}}}},
	}
	if got, err := decodeFrame(level1[1:]); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	want.capacity, want.parts, want.requests[0].brief, want.requests[0].maxReply = 1<<30, []wantedPart{{2, 1 << 20}}, true, 9
	want.requests[0].group = 1<<63 | 5
	encoded := want.encode(nil)
	if got, err := decodeFrame(encoded[1:]); err != nil || !reflect.DeepEqual(got, want) || !bytes.HasPrefix(encoded, level1) {
		t.Errorf("got %+v, %v from %v", got, err, encoded)
	}
}

func TestOriginOfLevel1GetsWholeResults(t *testing.T) {
	t.Parallel()
	kept := keptResult{result: result{id: 1, data: make([]byte, 2*replyBytes)}}
	for capacity, want := range map[int]status{0: statusDone, 1 << 30: statusPart} {
		s := &session{capacity: capacity, results: map[uint64]keptResult{1: kept}}
		if got := s.reply("n1", &exchange{frame: new(frame)}).results; len(got) != 1 || got[0].status != want {
			t.Errorf("an origin with the capacity %d got %d results, want one of status %d", capacity, len(got), want)
		}
	}
}
