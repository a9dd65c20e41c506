package jsonfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// ErrLargeObject is the error for a JSON object that is too large to be a record.
var ErrLargeObject = errors.New("it exceeds")

// walker is the token loop that turns JSON into lines. It keeps a level for the input, and one for each array or object
// that it has entered. Their functions consume the values, and write the lines to out.
type walker struct {
	input   io.LimitedReader
	most    int64 // the bytes that one step may read
	decoder *json.Decoder
	levels  []level
	format  string // completes "parse JSON record N" in errors
	records int    // the lines written
	out     bytes.Buffer
	err     error
}

type level struct {
	next func() error // consumes one element or member, or enters it
	end  func() error // is called after the last one; may be nil
}

func newWalker(input io.Reader, most int64, top level) *walker {
	w := &walker{input: io.LimitedReader{R: charset.Sticky(input)}, most: most, levels: []level{top}}
	w.decoder = json.NewDecoder(&w.input)
	w.decoder.UseNumber() // A skipped number need not fit a float.
	return w
}

// enter continues in the array or object whose opening token has been read.
func (w *walker) enter(l level) { w.levels = append(w.levels, l) }

// enterObject is like enter, and calls member with each name, to consume its value.
func (w *walker) enterObject(member func(name string) error, end func() error) {
	w.enter(level{end: end, next: func() error {
		token, err := w.decoder.Token()
		if name, ok := token.(string); ok {
			return member(name)
		}
		return err
	}})
}

func (w *walker) isNested() bool { return len(w.levels) > 1 }

// Read implements io.Reader. It returns an error only after the lines that precede it.
func (w *walker) Read(p []byte) (int, error) {
	for w.err == nil && w.out.Len() < len(p) {
		w.err = w.step()
	}
	err := w.err
	switch {
	case w.out.Len() > 0, err == nil:
		return w.out.Read(p)
	case w.input.N == 0:
		err = fmt.Errorf("%w %d MiB", ErrLargeObject, w.most>>20)
	case errors.Is(err, io.EOF), ingest.IsDoubt(err), errors.Is(err, ErrNoList) && w.records == 0:
		return 0, err
	case errors.Is(err, io.ErrUnexpectedEOF):
		err = fmt.Errorf("%w: the input is truncated", io.ErrUnexpectedEOF)
	}
	return 0, fmt.Errorf("parse JSON record %d%s: %w", w.records+1, w.format, err)
}

// step consumes the next value or the end of the innermost level. It returns io.EOF only between the values at the top.
func (w *walker) step() (err error) {
	w.input.N = w.most
	if w.decoder.More() {
		err = w.levels[len(w.levels)-1].next()
	} else if _, err = w.decoder.Token(); err == nil {
		return w.leave()
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case w.isNested():
		return io.ErrUnexpectedEOF
	}
	return cmp.Or(w.leave(), io.EOF)
}

func (w *walker) leave() error {
	left := w.levels[len(w.levels)-1]
	w.levels = w.levels[:len(w.levels)-1]
	if left.end == nil {
		return nil
	}
	return left.end()
}

// value consumes a whole value.
func (w *walker) value() (value json.RawMessage, err error) {
	err = w.decoder.Decode(&value)
	return value, err
}
