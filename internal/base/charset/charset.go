// Package charset reads text as UTF-8, converting it from the UTF-16 that Windows programs often write.
package charset

import (
	"bufio"
	"io"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Mark is the UTF-8 byte order mark. It may start a file, but is not part of the text.
const Mark = "\ufeff"

// readSize is the size of a read from the input. The decoder alone would make a system call for every 4 KiB.
const readSize = 64 << 10

// NewReader returns a reader that drops the byte order mark at the start of r, and converts r to UTF-8 if that is a
// UTF-16 mark. All other bytes pass through unchanged, even if they are not valid UTF-8. It repeats the first error of r.
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(bufio.NewReaderSize(r, readSize), unicode.BOMOverride(transform.Nop))
}
