package format

import (
	"bytes"
	"testing"
)

func TestAnswerInPartsTravelsAsOne(t *testing.T) {
	t.Parallel()
	long := bytes.Repeat([]byte("0123456789"), 300)
	parts := Result{ID: 7, Data: []byte("head"), Tail: [][]byte{long, []byte("x"), long[1:]}}
	whole := Result{ID: 7, Data: bytes.Join(append([][]byte{parts.Data}, parts.Tail...), nil)}
	var got, want Encoder
	got.result(&parts)
	want.result(&whole)
	if !bytes.Equal(got, want) {
		t.Error("the wire format differs")
	}
	var gotLog, wantLog Rope
	gotLog.ResultItem(&LoggedResult{1, parts})
	wantLog.ResultItem(&LoggedResult{1, whole})
	if !bytes.Equal(gotLog.Take(gotLog.Len()), wantLog.Take(wantLog.Len())) {
		t.Error("the journal's format differs")
	}
	for _, offset := range []int{0, 3, 4, 3003, 3004, 3005, 6003, 6004, 7000} {
		for _, n := range []int{0, 1, 2, 3001, 9000} {
			d := Decode(parts.Part(false, offset, n).Data)
			size, _, from, data := d.Int(), d.Bool(), d.Int(), d.Bytes()
			if size != len(whole.Data) || from != min(offset, size) || !bytes.Equal(data, whole.Data[from:min(from+n, size)]) {
				t.Errorf("the download of %d bytes from %d differs", n, offset)
			}
		}
	}
}

func TestDecoderReadsAcrossParts(t *testing.T) {
	t.Parallel()
	d := Answer{Head: []byte{3}, Tail: [][]byte{[]byte("a"), []byte("bc\x02d"), []byte("e"), {9, 1}}}.Decode()
	if first := d.Parts(); len(first.Tail) != 1 || string(first.Join()) != "abc" {
		t.Errorf("got %q, want abc in two parts", first)
	}
	if second, number := d.Text(), d.Int(); second != "de" || number != 9 || d.Err() != nil {
		t.Errorf("got %q, %d, %v", second, number, d.Err())
	}
	d.Bytes()
	if d.Err() == nil {
		t.Error("a string beyond the last part was accepted")
	}
}
