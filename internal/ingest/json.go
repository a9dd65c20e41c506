package ingest

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// documentStart matches an array of objects, or an object that continues on the next line.
var documentStart = regexp.MustCompile(`^\s*(\[\s*(\{|\]?\s*$)|\{([^\n]*,)?[ \t\r]*\n\s*("|$))`)

// IsJSONDocument reports whether input that starts with head is a JSON array or indented JSON,
// as opposed to NDJSON.
func IsJSONDocument(head []byte) bool { return documentStart.Match(head) }

// TrimMarks skips the byte order marks at the start of the input, which JSON does not allow.
func TrimMarks(input io.Reader) io.Reader {
	r := bufio.NewReader(charset.Sticky(input))
	for {
		head, _ := r.Peek(len(charset.Mark)) // the next Read repeats any error
		if string(head) != charset.Mark {
			return r
		}
		_, _ = r.Discard(len(head)) // it is buffered
	}
}

// FlattenJSON converts JSON objects, which may be indented and enclosed in arrays, to NDJSON.
// It holds one object in memory at a time. Reading fails at the first syntax error.
func FlattenJSON(input io.Reader) io.Reader { return &flattener{decoder: json.NewDecoder(input)} }

type flattener struct {
	decoder *json.Decoder
	inArray bool
	records int
	out     bytes.Buffer
	err     error
}

// Read implements io.Reader.
func (f *flattener) Read(p []byte) (int, error) {
	for f.err == nil && f.out.Len() < len(p) {
		if f.err = f.advance(); errors.Is(f.err, io.EOF) && f.inArray {
			f.err = io.ErrUnexpectedEOF
		}
	}
	switch {
	case f.out.Len() > 0 || f.err == nil:
		return f.out.Read(p)
	case errors.Is(f.err, io.EOF):
		return 0, io.EOF
	}
	return 0, fmt.Errorf("parse JSON record %d: %w", f.records+1, f.err)
}

// advance consumes one record or one bracket of a top-level array.
func (f *flattener) advance() error {
	if !f.decoder.More() || !f.inArray && f.atArray() {
		bracket, err := f.decoder.Token()
		if err == nil {
			f.inArray = bracket == json.Delim('[')
		}
		return err
	}
	var record json.RawMessage
	if err := f.decoder.Decode(&record); err != nil {
		return err
	}
	f.records++
	return errors.Join(json.Compact(&f.out, record), f.out.WriteByte('\n'))
}

// atArray reports whether the next value, which More has buffered, is an array.
func (f *flattener) atArray() bool {
	buffered := f.decoder.Buffered()
	for next := []byte{0}; ; {
		if _, err := buffered.Read(next); err != nil || !Blank(next) {
			return next[0] == '['
		}
	}
}
