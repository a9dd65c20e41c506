// Package ingest reads the lines, text and tables of import files, in memory that does not grow
// with the input. The server and the client share it, so both read a file the same way.
//
// A [Selection] converts what it reads to NDJSON records. A [KeyLog] remembers the keys of the latest lines.
package ingest

import (
	"bytes"
	"errors"
	"io"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// BufferSize is the initial size of the buffer of a Lines, in bytes.
const BufferSize = 128 << 10

// Lines splits an input into lines, using memory that is independent of the input's size.
type Lines struct {
	from    io.Reader
	reserve func(bytes int) error // reserves memory beyond BufferSize; may be nil
	most    int                   // the approximate maximum line length in bytes
	number  int64                 // the number of the last line returned, counting from 1
	endAtCR bool                  // whether a CR ends a line too

	buf        []byte
	begin, end int   // buf[begin:end] has been read but not yet returned
	within     bool  // whether the last piece stopped in the middle of a line
	holding    bool  // whether returned lines are kept for rewind
	held       int   // the number of bytes kept before begin
	err        error // the error that stopped reading, including io.EOF
}

// NewLines returns a reader for lines of up to about most bytes. If reserve is not nil, it is
// called before the buffer grows, and with a negative number when the buffer shrinks.
func NewLines(from io.Reader, reserve func(bytes int) error, most int) *Lines {
	return &Lines{from: from, reserve: reserve, most: most, buf: make([]byte, BufferSize)}
}

// Number returns the number of the last line read, from 1.
func (l *Lines) Number() int64 { return l.number }

// Ready reports whether a complete line is buffered, so that reading it will not block.
func (l *Lines) Ready() bool { return l.lineLength(0) > 0 }

// lineLength returns the length of the next line with its ending, or 0 if it is incomplete. Its first scanned bytes are
// known to have no ending.
func (l *Lines) lineLength(scanned int) int {
	text := l.buf[l.begin+scanned : l.end]
	var end int
	if l.endAtCR {
		end = bytes.IndexAny(text, "\r\n")
	} else {
		end = bytes.IndexByte(text, '\n')
	}
	switch {
	case end < 0, text[end] == '\r' && end+1 == len(text): // An LF may follow.
		return 0
	case text[end] == '\r' && text[end+1] == '\n':
		end++
	}
	return scanned + end + 1
}

// failure returns the input's read error, or nil if it had none or only ended.
func (l *Lines) failure() error {
	if errors.Is(l.err, io.EOF) {
		return nil
	}
	return l.err
}

// lineCopies is the number of copies of a long line in memory: the raw line and the parsed record.
const lineCopies = 2

// resize changes the size of the buffer and its memory reservation, keeping the contents.
func (l *Lines) resize(size int) error {
	if l.reserve != nil {
		if err := l.reserve(lineCopies * (size - len(l.buf))); err != nil {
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

// piece returns the next line, including its line ending. A line over the limit is returned in several pieces,
// and ends is true only for the last. A piece is valid until the next call. The error is io.EOF or a read error.
//
// Byte order marks are removed from the start of every line, because the input may be concatenated files.
func (l *Lines) piece() (piece []byte, ends bool, err error) {
	begins := !l.within
	piece, ends, err = l.next()
	if begins {
		piece = bytes.TrimLeft(piece, charset.Mark) // Some programs write more than one mark.
	}
	return piece, ends, err
}

// next returns the next line, or the next piece of a long line, without removing byte order marks.
func (l *Lines) next() (piece []byte, ends bool, err error) {
	if !l.within {
		l.number++
	}
	for scanned := 0; ; {
		if n := l.lineLength(max(0, scanned-1)); n > 0 {
			return l.cut(n), true, nil
		}
		scanned = l.end - l.begin
		switch {
		case errors.Is(l.err, io.EOF) && scanned > 0:
			return l.cut(scanned), true, nil
		case l.err != nil: // Do not return the buffered data, which may be a truncated line.
			return nil, false, l.err
		case scanned > l.most:
			piece = l.cut(scanned)
			l.within = true
			return piece, false, nil
		}
		l.fill()
	}
}

// cut consumes the next n bytes, and marks the line as complete.
func (l *Lines) cut(n int) []byte {
	piece := l.buf[l.begin : l.begin+n]
	l.begin += n
	if l.holding {
		l.held += n
	}
	l.within = false
	return piece
}

// fill reads more of the input.
func (l *Lines) fill() {
	if first := l.begin - l.held; first > 0 {
		l.end = copy(l.buf, l.buf[first:l.end])
		l.begin = l.held
	}
	switch {
	case l.end == len(l.buf):
		l.err = l.resize(2 * len(l.buf))
		if l.err != nil {
			return
		}
	case len(l.buf) > BufferSize && l.end < BufferSize/2: // The long line has been consumed.
		_ = l.resize(BufferSize) // Shrinking cannot fail.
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

// checkText returns ErrCharset unless b is UTF-8 without NUL bytes. UTF-16 without a byte order mark can be valid
// UTF-8, but contains NULs.
func checkText(b []byte) error {
	if !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
		return ErrCharset
	}
	return nil
}

// checkLine rejects a line that is not UTF-8 text or contains a carriage return. The line ending must have been
// removed.
func checkLine(line []byte) error {
	if bytes.IndexByte(line, '\r') >= 0 {
		return ErrReturn
	}
	return checkText(line)
}

// Line returns the next line without its line ending. It skips a line over the limit, and returns ErrLongLine.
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

// skip discards the rest of the current line, and returns ErrLongLine or a read error.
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

// trimEnd removes a trailing \n and all \r before it. Converting a file to CRLF twice leaves more than one \r.
func trimEnd(line []byte) []byte {
	if n := len(line); n > 0 && line[n-1] == '\n' {
		line = line[:n-1]
	}
	for len(line) > 0 && line[len(line)-1] == '\r' {
		line = line[:len(line)-1]
	}
	return line
}

// Blank reports whether a line contains only white space or Ctrl-Z, the DOS end-of-file marker.
func Blank(line []byte) bool { return len(bytes.TrimLeft(line, " \t\r\n\x1a")) == 0 }
