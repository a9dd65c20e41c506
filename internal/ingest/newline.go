package ingest

import (
	"bufio"
	"bytes"
	"io"
)

// HasCRLineEnds reports whether input that starts with head ends its lines with a bare CR, as
// Excel's "CSV (Macintosh)" does. Line breaks inside quotes do not count. A [Table] finds its line endings itself.
// The IDs under which clusters remember their initial data depend on this function, so it must not change.
func HasCRLineEnds(head []byte) bool {
	quoted := false
	found := false
	for _, c := range bytes.TrimRight(head, "\r") { // an LF may follow a final CR
		switch {
		case c == '"':
			quoted = !quoted
		case c == '\n' && !quoted:
			return false
		case c == '\r' && !quoted:
			found = true
		}
	}
	return found
}

// ConvertCR returns a reader that replaces each bare CR with LF.
func ConvertCR(input *bufio.Reader) io.Reader { return crReader{input} }

type crReader struct{ input *bufio.Reader }

// Read implements io.Reader.
func (r crReader) Read(p []byte) (int, error) {
	n, err := r.input.Read(p)
	for i, c := range p[:n] {
		if c != '\r' {
			continue
		}
		next := p[i+1 : n]
		if len(next) == 0 && err == nil {
			next, err = r.input.Peek(1)
		}
		if len(next) == 0 || next[0] != '\n' {
			p[i] = '\n'
		}
	}
	return n, err
}
