package resp

import (
	"math"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/shorten"
)

const (
	flushBytes = 64 << 10 // buffered replies that FlushIfFull sends
	keptBytes  = 16 << 10 // the largest buffer that is reused
)

// Writer buffers and sends replies.
type Writer struct {
	// Send receives the output. If anything is buffered, its next call gets exactly the buffer.
	// After an error it is not called again, and output is discarded.
	Send  func([]byte) error
	RESP3 bool
	Mute  bool // discard replies

	portable bool // write the form of portable.go
	buf      []byte
	err      error
}

// Buffered returns the number of bytes that wait for Flush.
func (w *Writer) Buffered() int { return len(w.buf) }

// AppendHeader appends a line of a type marker and a number, such as *3.
func AppendHeader(dst []byte, marker byte, n int64) []byte {
	dst = strconv.AppendInt(append(dst, marker), n, 10)
	return append(dst, '\r', '\n')
}

func (w *Writer) header(marker byte, n int64) {
	if !w.Mute {
		w.buf = AppendHeader(w.buf, marker, n)
	}
}

func (w *Writer) text(s string) {
	if !w.Mute {
		w.buf = append(w.buf, s...)
	}
}

// Value writes a reply.
func (w *Writer) Value(v Value) {
	if w.Mute {
		return
	}
	switch v.kind {
	case kindNull:
		w.Null()
	case kindInt:
		w.Int(v.n)
	case kindStatus:
		w.buf = append(append(append(w.buf, '+'), v.data...), '\r', '\n')
	case kindError:
		w.errorLine(string(v.data))
	case kindBulk:
		w.Bulk(v.data)
	case kindArray:
		w.Array(len(v.items))
	case kindMap:
		w.Map(len(v.items) / 2)
	case kindSet:
		w.Set(len(v.items))
	case kindNullArray:
		w.NullArray()
	case kindDouble:
		w.double(math.Float64frombits(uint64(v.n)))
	case kindPairs:
		w.pairs(v.items)
		return
	case kindNestedMap:
		w.nestedMap(v.items)
		return
	case kindEncoded, kindBuilt, kindStrings:
		w.encoded(&v)
		return
	}
	for i := range v.items {
		w.element(v.items[i])
	}
}

// element writes a part of a reply. A long reply is sent as it is written.
func (w *Writer) element(v Value) {
	w.Value(v)
	if w.Send != nil {
		w.FlushIfFull()
	}
}

func (w *Writer) double(f float64) {
	var space [32]byte
	text := AppendDouble(space[:0], f)
	if w.RESP3 {
		w.text(",")
	} else {
		w.header('$', int64(len(text)))
	}
	w.Raw(text)
	w.text("\r\n")
}

func (w *Writer) pairs(items []Value) {
	marker := byte('*')
	if w.portable {
		marker = pairsMarker
	}
	w.aggregate(marker, len(items)/2, len(items))
	for i := range items {
		if w.RESP3 && i%2 == 0 {
			w.Array(2)
		}
		w.element(items[i])
	}
}

func (w *Writer) nestedMap(items []Value) {
	w.nestedMapHeader(len(items) / 2)
	for i := range items {
		if i%2 == 0 {
			w.nestedPairHeader()
		}
		w.element(items[i])
	}
}

func (w *Writer) nestedMapHeader(n int) {
	marker := byte('%')
	if w.portable {
		marker = nestedMapMarker
	}
	w.aggregate(marker, n, n)
}

func (w *Writer) nestedPairHeader() {
	if w.portable {
		w.header(nestedPairMarker, 2)
	} else if !w.RESP3 {
		w.Array(2)
	}
}

// Raw writes bytes unchanged, even if the writer is muted.
func (w *Writer) Raw(b []byte) { w.buf = append(w.buf, b...) }

// OK writes the status OK.
func (w *Writer) OK() { w.text("+OK\r\n") }

// Status writes a simple string, which must not contain a line break.
func (w *Writer) Status(s string) { w.text("+" + s + "\r\n") }

// Int writes an integer.
func (w *Writer) Int(n int64) { w.header(':', n) }

// Fail writes an error, which it shortens.
func (w *Writer) Fail(err error) { w.errorLine(shorten.Error(err)) }

// errorLine writes an error, with line breaks replaced by spaces.
func (w *Writer) errorLine(text string) {
	line := []byte("-" + text)
	for i, c := range line {
		if c == '\r' || c == '\n' {
			line[i] = ' '
		}
	}
	w.text(string(line) + "\r\n")
}

// Null writes a null.
func (w *Writer) Null() {
	if w.RESP3 {
		w.text("_\r\n")
	} else {
		w.text("$-1\r\n")
	}
}

// NullArray writes a null in place of an array, which RESP2 encodes differently.
func (w *Writer) NullArray() {
	if w.RESP3 && !w.portable {
		w.Null()
	} else {
		w.Array(-1)
	}
}

// Array starts an array of n elements.
func (w *Writer) Array(n int) { w.header('*', int64(n)) }

// Map starts a map of n pairs.
func (w *Writer) Map(n int) { w.aggregate('%', n, 2*n) }

// Set starts a set of n members.
func (w *Writer) Set(n int) { w.aggregate('~', n, n) }

// Push starts an out-of-band message of n elements.
func (w *Writer) Push(n int) { w.aggregate('>', n, n) }

// aggregate starts a RESP3 aggregate type, or the equivalent array in RESP2.
func (w *Writer) aggregate(marker byte, n, elements int) {
	if w.RESP3 {
		w.header(marker, int64(n))
	} else {
		w.Array(elements)
	}
}

// String writes a bulk string.
func (w *Writer) String(s string) {
	w.header('$', int64(len(s)))
	w.text(s)
	w.text("\r\n")
}

// Verbatim writes text that clients show without quoting.
func (w *Writer) Verbatim(s string) {
	if !w.RESP3 {
		w.String(s)
		return
	}
	w.header('=', int64(len("txt:")+len(s)))
	w.text("txt:" + s + "\r\n")
}

// Bulk writes a bulk string. A large one is sent immediately, without a copy.
func (w *Writer) Bulk(b []byte) {
	w.header('$', int64(len(b)))
	if !w.Mute {
		w.data(b)
	}
	w.text("\r\n")
}

func (w *Writer) data(b []byte) {
	if len(b) < flushBytes || w.Send == nil {
		w.Raw(b)
		return
	}
	w.Flush()
	w.send(b)
}

// FlushIfFull sends the buffer if it is large.
func (w *Writer) FlushIfFull() {
	if len(w.buf) >= flushBytes {
		w.Flush()
	}
}

// Flush sends the buffer.
func (w *Writer) Flush() {
	if len(w.buf) > 0 {
		w.send(w.buf)
	}
	w.buf = w.buf[:0]
	if cap(w.buf) > keptBytes {
		w.buf = nil
	}
}

func (w *Writer) send(b []byte) {
	if w.err == nil {
		w.err = w.Send(b)
	}
}
