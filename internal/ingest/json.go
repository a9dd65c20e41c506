package ingest

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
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
func FlattenJSON(input io.Reader) io.Reader { return newFlattener(input, math.MaxInt64) }

// newFlattener returns a flattener that fails at an object of more than about most bytes.
func newFlattener(input io.Reader, most int64) *flattener {
	f := &flattener{input: io.LimitedReader{R: input}, most: most}
	f.decoder = json.NewDecoder(&f.input)
	return f
}

// ctrlZ is the DOS end-of-file marker.
const ctrlZ = "\x1a"

type flattener struct {
	input   io.LimitedReader // limited to most bytes for each record
	most    int64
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
	case f.input.N == 0:
		return 0, fmt.Errorf("parse JSON record %d: it exceeds %d MiB", f.records+1, f.most>>20)
	case errors.Is(f.err, io.EOF):
		return 0, io.EOF
	case errors.Is(f.err, io.ErrUnexpectedEOF):
		return 0, fmt.Errorf("parse JSON record %d: %w: the input is truncated", f.records+1, f.err)
	}
	return 0, fmt.Errorf("parse JSON record %d: %w", f.records+1, f.err)
}

// advance consumes one record or one bracket of a top-level array.
func (f *flattener) advance() error {
	f.input.N = f.most
	more := f.decoder.More()
	if more && !f.inArray && f.nextByte() == ctrlZ[0] {
		return f.readEnd()
	}
	if !more || !f.inArray && f.nextByte() == '[' {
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

// readEnd consumes the rest of the input, and returns io.EOF if it is blank.
func (f *flattener) readEnd() error {
	rest, err := io.ReadAll(io.LimitReader(io.MultiReader(f.decoder.Buffered(), &f.input), BufferSize))
	if !Blank(rest) || len(rest) == BufferSize {
		return errors.New("data follows the end-of-file marker Ctrl-Z")
	}
	return cmp.Or(err, io.EOF)
}

// nextByte returns the first byte of the next value, which More has buffered.
func (f *flattener) nextByte() byte {
	buffered := f.decoder.Buffered()
	for next := []byte{0}; ; {
		if _, err := buffered.Read(next); err != nil || !Blank(next) || next[0] == ctrlZ[0] {
			return next[0]
		}
	}
}
