package charset

import "io"

// Sticky returns a reader that repeats the first error of r. bufio.Reader.Peek consumes an error, and
// some readers, such as an HTTP body that was cut short, report theirs once and then io.EOF. Without
// Sticky below it, looking ahead would make truncated input seem complete.
func Sticky(r io.Reader) io.Reader { return &sticky{from: r} }

type sticky struct {
	from io.Reader
	err  error
}

// Read implements io.Reader.
func (s *sticky) Read(p []byte) (n int, err error) {
	if s.err == nil {
		n, s.err = s.from.Read(p)
	}
	return n, s.err
}
