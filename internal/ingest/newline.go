package ingest

import (
	"bufio"
	"bytes"
	"io"
)

// HasCRLineEnds reports whether text or JSON that starts with head ends its lines with a bare CR. A [Table] finds that
// out itself, because its quoted fields may contain either ending.
func HasCRLineEnds(head []byte) bool {
	head = bytes.TrimRight(head, "\r") // an LF may follow a final CR
	return bytes.Contains(head, []byte("\r")) && !bytes.Contains(head, []byte("\n"))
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
