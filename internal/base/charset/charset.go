// Package charset reads text as UTF-8, also where it was saved in UTF-16, as Windows
// does.
package charset

import (
	"bufio"
	"io"

	"golang.org/x/text/encoding/unicode"
)

// Mark is the byte order mark in UTF-8. Files may begin with it, and it is no part of
// their text.
const Mark = "\ufeff"

// NewReader returns a reader of what r has. Where that begins with the byte order mark of
// UTF-16, it comes in UTF-8 and without the mark; anything else comes as it is.
func NewReader(r io.Reader) io.Reader { return &reader{from: bufio.NewReader(Sticky(r))} }

type reader struct {
	from *bufio.Reader
	text io.Reader // nil before the first Read
}

// Read implements io.Reader.
func (r *reader) Read(p []byte) (int, error) {
	if r.text == nil {
		r.text = r.from
		mark, _ := r.from.Peek(2) // the next Read repeats any error
		if string(mark) == "\xff\xfe" || string(mark) == "\xfe\xff" {
			r.text = unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder().Reader(r.from)
		}
	}
	return r.text.Read(p)
}
