package jsonfile

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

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

// ctrlZ is the DOS end-of-file marker.
const ctrlZ = "\x1a"

// flattener converts JSON objects, which may be indented and enclosed in arrays, to NDJSON.
type flattener struct {
	*walker
	emit  func(record json.RawMessage) error // writes a line, unless it is replaced
	path  string
	found bool         // the latest wrapper has the list
	end   bytes.Buffer // what readEnd has read past the decoder's buffer
}

// newFlattener returns a flattener that fails at an object of more than about most bytes. If path is not "", the
// input's objects are wrappers, and it reads the list at that path in each.
func newFlattener(input io.Reader, path string, most int64) *flattener {
	f := &flattener{path: path}
	f.walker = newWalker(input, most, level{next: f.topValue, end: f.checkNotEmpty})
	f.emit = f.write
	return f
}

func (f *flattener) topValue() error {
	item := f.record
	if f.path != "" {
		item = f.enterWrapper
	}
	switch f.nextByte() {
	case ctrlZ[0]:
		return f.readEnd()
	case '[':
		_, err := f.decoder.Token()
		f.enter(level{next: item})
		return err
	}
	return item()
}

func (f *flattener) record() error {
	record, err := f.value()
	if err != nil {
		return err
	}
	return f.emit(record)
}

func (f *flattener) write(record json.RawMessage) error {
	f.records++
	return errors.Join(json.Compact(&f.out, record), f.out.WriteByte('\n'))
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
