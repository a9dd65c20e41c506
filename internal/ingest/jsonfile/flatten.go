package jsonfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// ErrLargeObject is the error for a JSON object that is too large to be a record.
var ErrLargeObject = errors.New("it exceeds")

var errAfterEnd = errors.New("data follows the end-of-file marker Ctrl-Z")

// trimMarks skips the byte order marks at the start of the input, which JSON does not allow.
func trimMarks(input io.Reader) io.Reader {
	r := bufio.NewReaderSize(charset.Sticky(input), ingest.SampleBytes)
	for {
		head, _ := r.Peek(len(charset.Mark)) // the next Read repeats any error
		if string(head) != charset.Mark {
			return r
		}
		_, _ = r.Discard(len(head)) // it is buffered
	}
}

// newFlattener returns a flattener that fails at an object of more than about most bytes. If path is not "", the
// input's objects are wrappers, and it reads the list at that path in each.
func newFlattener(input io.Reader, path string, most int64) *flattener {
	f := &flattener{input: io.LimitedReader{R: input}, path: path, most: most}
	f.decoder = json.NewDecoder(&f.input)
	f.decoder.UseNumber() // A skipped number need not fit a float.
	return f
}

// ctrlZ is the DOS end-of-file marker.
const ctrlZ = "\x1a"

// flattener converts JSON objects, which may be indented and enclosed in arrays, to NDJSON.
type flattener struct {
	input   io.LimitedReader // limited to most bytes for each record
	most    int64
	path    string
	decoder *json.Decoder
	inArray bool
	wrapper
	records int
	end     bytes.Buffer // what readEnd has read past the decoder's buffer
	out     bytes.Buffer
	err     error
}

// Read implements io.Reader.
func (f *flattener) Read(p []byte) (int, error) {
	for f.err == nil && f.out.Len() < len(p) {
		var record json.RawMessage
		record, f.err = f.next()
		if f.err == nil {
			f.err = errors.Join(json.Compact(&f.out, record), f.out.WriteByte('\n'))
		}
	}
	switch {
	case f.out.Len() > 0 || f.err == nil:
		return f.out.Read(p)
	case f.input.N == 0:
		return 0, fmt.Errorf("parse JSON record %d: %w %d MiB", f.records+1, ErrLargeObject, f.most>>20)
	case errors.Is(f.err, io.EOF):
		return 0, io.EOF
	case errors.Is(f.err, io.ErrUnexpectedEOF):
		return 0, fmt.Errorf("parse JSON record %d: %w: the input is truncated", f.records+1, f.err)
	case errors.Is(f.err, ErrNoList) && f.records == 0:
		return 0, f.err
	}
	return 0, fmt.Errorf("parse JSON record %d: %w", f.records+1, f.err)
}

// next returns the next record.
func (f *flattener) next() (record json.RawMessage, err error) {
	for record == nil && err == nil {
		record, err = f.advance()
	}
	if f.inArray || len(f.wanted) > 0 {
		err = unexpectedEnd(err)
	}
	if errors.Is(err, io.EOF) && f.path != "" && !f.found {
		err = fmt.Errorf("%w %q, because the input is empty", ErrNoList, f.path)
	}
	return record, err
}

// advance consumes one record, or else a piece of what encloses the records.
func (f *flattener) advance() (record json.RawMessage, err error) {
	f.input.N = f.most
	more := f.decoder.More()
	switch {
	case f.inList && more: // a record follows
	case f.inList:
		f.inList = false
		_, err = f.decoder.Token()
		return nil, err
	case len(f.wanted) > 0:
		return nil, f.readMember()
	case more && !f.inArray && f.nextByte() == ctrlZ[0]:
		return nil, f.readEnd()
	case !more, !f.inArray && f.nextByte() == '[':
		bracket, err := f.decoder.Token()
		if err == nil {
			f.inArray = bracket == json.Delim('[')
		}
		return nil, err
	case f.path != "":
		return nil, f.openWrapper()
	}
	if err := f.decoder.Decode(&record); err != nil {
		return nil, err
	}
	f.records++
	return record, nil
}

// unexpectedEnd keeps the end of the input inside a value from being taken for a regular one.
func unexpectedEnd(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// readEnd consumes the rest of the input, and returns io.EOF if it is blank.
func (f *flattener) readEnd() error {
	_, err := io.CopyN(&f.end, &f.input, ingest.BufferSize)
	rest, _ := io.ReadAll(f.unread()) // It is in memory.
	if !ingest.Blank(rest) || len(rest) >= ingest.BufferSize {
		return errAfterEnd
	}
	return err
}

// unread returns what has been read from the input, but not consumed.
func (f *flattener) unread() io.Reader {
	return io.MultiReader(f.decoder.Buffered(), bytes.NewReader(f.end.Bytes()))
}

// nextByte returns the first byte of the next value, which More has buffered.
func (f *flattener) nextByte() byte {
	buffered := f.decoder.Buffered()
	for next := []byte{0}; ; {
		if _, err := buffered.Read(next); err != nil || !ingest.Blank(next) || next[0] == ctrlZ[0] {
			return next[0]
		}
	}
}
