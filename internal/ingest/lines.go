// Package ingest splits import files into lines and table rows, in memory that does not grow
// with the input. The server and the client share it, so both read a file the same way.
//
// It also detects a file's format, and converts other dialects of JSON. A [KeyLog] remembers the keys of the latest lines.
package ingest

import (
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// BufferSize is the size that a reader of lines begins with, in bytes.
const BufferSize = 128 << 10

// Lines cuts an input into lines, in memory that does not grow with it.
type Lines struct {
	from   io.Reader
	room   func(bytes int) error // is asked for more memory than BufferSize; nil is no bound
	most   int                   // about how many bytes the longest line has that is kept whole
	number int64                 // of the line last returned, from 1

	buf        []byte
	begin, end int   // of what buf holds that was not returned yet
	within     bool  // what was returned last did not end its line
	marked     bool  // what was returned last began with a byte order mark, and so a file
	holding    bool  // what is returned is kept too, for rewind
	held       int   // how many bytes before begin are
	err        error // why from gives no more
}

// NewLines returns a reader for lines of up to about most bytes. If reserve is not nil, it is
// called before the buffer grows, and with a negative number when the buffer shrinks.
func NewLines(from io.Reader, reserve func(bytes int) error, most int) *Lines {
	return &Lines{from: from, room: reserve, most: most, buf: make([]byte, BufferSize)}
}

// Number returns the number of the last line read, from 1.
func (l *Lines) Number() int64 { return l.number }

// Ready reports whether a complete line is buffered, so that reading it will not block.
func (l *Lines) Ready() bool { return bytes.IndexByte(l.buf[l.begin:l.end], '\n') >= 0 }

// failure returns the input's read error, or nil if it had none or only ended.
func (l *Lines) failure() error {
	if errors.Is(l.err, io.EOF) {
		return nil
	}
	return l.err
}

// lineCopies is how often a long line is in memory: as it came, and as a record.
const lineCopies = 2

// resize gives the buffer another size. What it holds stays.
func (l *Lines) resize(size int) error {
	if l.room != nil {
		if err := l.room(lineCopies * (size - len(l.buf))); err != nil {
			return err
		}
	}
	buf := make([]byte, size)
	copy(buf, l.buf[:l.end])
	l.buf = buf
	return nil
}

// Reuse empties a scratch buffer, or releases it if a long line made it large.
func Reuse(space []byte) []byte {
	if cap(space) > BufferSize {
		return nil
	}
	return space[:0]
}

// piece returns the next line with its end or, where it is above the limit,
// some of it, and then the rest in one or more pieces; ends says that the line
// ends with it. A piece is valid until the next call. The error is
// io.EOF at the input's end, or the input's.
//
// A byte order mark is left out. It may stand within the input, too, where files were put
// together; but not where a line is held, as part of a value.
func (l *Lines) piece() (piece []byte, ends bool, err error) {
	begins := !l.within && !l.holding
	piece, ends, err = l.next()
	if begins {
		text := bytes.TrimLeft(piece, charset.Mark) // some programs put one before another
		l.marked, piece = len(text) < len(piece), text
	}
	return piece, ends, err
}

// next is piece with the marks.
func (l *Lines) next() (piece []byte, ends bool, err error) {
	if !l.within {
		l.number++
	}
	for scanned := 0; ; {
		if i := bytes.IndexByte(l.buf[l.begin+scanned:l.end], '\n'); i >= 0 {
			return l.cut(scanned + i + 1), true, nil
		}
		scanned = l.end - l.begin
		switch {
		case errors.Is(l.err, io.EOF) && scanned > 0:
			return l.cut(scanned), true, nil
		case l.err != nil: // what came last may be half a line
			return nil, false, l.err
		case scanned > l.most:
			piece = l.cut(scanned)
			l.within = true
			return piece, false, nil
		}
		l.fill()
	}
}

// cut returns the next n bytes, which end a line.
func (l *Lines) cut(n int) []byte {
	piece := l.buf[l.begin : l.begin+n]
	l.begin += n
	if l.holding {
		l.held += n
	}
	l.within = false
	return piece
}

// hold keeps what comes from here on until rewind or release is called.
func (l *Lines) hold() { l.holding, l.held = true, 0 }

// release ends hold.
func (l *Lines) release() { l.holding, l.held = false, 0 }

// rewind ends hold and goes back to where it began, after line number.
func (l *Lines) rewind(number int64) {
	l.begin -= l.held
	l.number, l.within = number, false
	l.release()
}

// fill reads more of the input.
func (l *Lines) fill() {
	if first := l.begin - l.held; first > 0 {
		l.end = copy(l.buf, l.buf[first:l.end])
		l.begin = l.held
	}
	switch {
	case l.end == len(l.buf):
		if l.err = l.resize(2 * len(l.buf)); l.err != nil {
			return
		}
	case len(l.buf) > BufferSize && l.end < BufferSize/2: // the long line is over
		_ = l.resize(BufferSize) // less is always there
	}
	n, err := l.from.Read(l.buf[l.end:])
	l.end += n
	l.err = err
}

type badLine struct{ error }

// BadLine marks err as affecting only one line, so reading can continue. It returns nil for nil.
func BadLine(err error) error {
	if err == nil {
		return nil
	}
	return badLine{err}
}

func (b badLine) Unwrap() error { return b.error }

// IsBadLine reports whether err affects only one line.
func IsBadLine(err error) bool {
	var bad badLine
	return errors.As(err, &bad)
}

// Errors that reject one line in any format.
var (
	ErrCharset  = BadLine(errors.New("the record is not UTF-8 text; save the file as UTF-8, or import binary data as NDJSON with key_b64 or value_b64"))
	ErrReturn   = BadLine(errors.New("carriage return inside a line; use LF or CRLF line endings"))
	ErrLongLine = BadLine(errors.New("the line exceeds the maximum record size"))
)

// checkText returns an error for what is no text, such as a file in another character set.
// Text in UTF-16 without a byte order mark may be valid UTF-8, but has zeros.
func checkText(b []byte) error {
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return ErrCharset
	}
	return nil
}

// checkLine is checkText for a line without its end.
func checkLine(line []byte) error {
	if bytes.IndexByte(line, '\r') >= 0 {
		return ErrReturn
	}
	return checkText(line)
}

// Line returns the next line without its end; ErrLongLine, having skipped it,
// where it is above the limit.
func (l *Lines) Line() ([]byte, error) {
	piece, ends, err := l.piece()
	if err != nil {
		return nil, err
	}
	if ends {
		return trimEnd(piece), nil
	}
	return nil, l.skip()
}

// skip reads on to the end of a line, and returns ErrLongLine for it.
func (l *Lines) skip() error {
	for {
		_, ends, err := l.piece()
		switch {
		case ends, errors.Is(err, io.EOF):
			return ErrLongLine
		case err != nil:
			return err
		}
	}
}

// trimEnd returns a line without its end, which is \n or \r\n, or has more \r where that
// was put in twice.
func trimEnd(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\n' {
		line = line[:n-1]
	}
	for len(line) > 0 && line[len(line)-1] == '\r' {
		line = line[:len(line)-1]
	}
	return line
}

// Blank reports whether a line has nothing but white space, or the Ctrl-Z that ends a
// file of DOS.
func Blank(line []byte) bool {
	for _, c := range line {
		if c != ' ' && c != '\t' && c != '\r' && c != '\n' && c != 0x1a {
			return false
		}
	}
	return true
}
