// Package charset reads text as UTF-8, converting it from the UTF-16 that Windows programs often write.
package charset

import (
	"bufio"
	"io"

	"golang.org/x/text/encoding/unicode"
)

// Mark is the UTF-8 byte order mark. It may start a file, but is not part of the text.
const Mark = "\ufeff"

// NewReader returns a reader that converts r to UTF-8 if r starts with a UTF-16 byte order mark, and drops that
// mark. Any other input passes through unchanged.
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
