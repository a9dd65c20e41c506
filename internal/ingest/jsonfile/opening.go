package jsonfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

const (
	// aheadBytes limits how far DetectShape reads.
	aheadBytes = 16 << 20
	// shortObject is the size up to which one object from a pipe settles the framing. A longer one may be a whole
	// minified file that an indented one follows, which releases up to 0.11.0 import.
	shortObject = 4 << 10

	jsonSpace = " \t\r\n"
)

// opening is the start of an input, from which its shape is chosen.
type opening struct {
	read      bytes.Buffer
	sample    Sample
	ends      []int // the offset in text after each object of the sample
	hasRecord bool  // an object has the key of a record
	err       error // why the sample ended early
	isPartial bool  // the first object exceeds aheadBytes
}

// text returns what was read, without byte order marks.
func (o *opening) text() []byte { return bytes.TrimLeft(o.read.Bytes(), charset.Mark) }

// readOpening reads as much of the input as the choice of its shape needs.
func readOpening(input io.Reader, opts ShapeOptions) *opening {
	o := &opening{}
	ahead := &io.LimitedReader{R: io.TeeReader(input, &o.read), N: aheadBytes}
	f := newFlattener(trimMarks(ahead), opts.Records, 2*aheadBytes)
	f.emit = func(value json.RawMessage) error { return o.add(value, int(f.decoder.InputOffset())) }
	for o.err == nil && !o.isEnough(opts) {
		o.err = f.step()
	}
	o.isPartial = len(o.sample) == 0 && ahead.N == 0 && errors.Is(o.err, io.ErrUnexpectedEOF)
	mayShareLine := opts.Records == "" && o.startsWithLine()
	for mayShareLine && len(o.afterFirst()) == 0 {
		if _, err := ahead.Read(make([]byte, 512)); err != nil {
			break
		}
	}
	return o
}

func (o *opening) add(value json.RawMessage, end int) error {
	if value[0] != '{' {
		return errNoObject
	}
	fields := parseObject(nil, value)
	o.hasRecord = o.hasRecord || fields.has("key", "key_b64")
	if !o.sample.IsFull() {
		o.sample = append(o.sample, fields)
		o.ends = append(o.ends, end)
	}
	return nil
}

// isEnough reports whether the sample is complete. It neither waits for more of an export, nor misses records behind
// faulty ones.
func (o *opening) isEnough(opts ShapeOptions) bool {
	if len(o.sample) == 0 {
		return opts.IsKnown
	}
	first := o.sample[0]
	switch {
	case opts.AnyObjects:
		mayBeWrapper := len(o.sample) == 1 && (o.ends[0] > shortObject || first.mainList().Sample.IsFull()) // A wrapper is the only object.
		return o.sample.IsFull() || (opts.Slow && !mayBeWrapper)
	case first.isRecord(), first.isEtcdResponse(), first.isConsulEntry() && o.startsWith('['):
		return true
	}
	mayBeSingle := len(o.sample) == 1 && !first.resemblesRecord() && o.startsWith('{')
	stopsEarly := opts.Slow && !mayBeSingle
	return o.hasRecord && (o.sample.IsFull() || stopsEarly)
}

// isIntact reports whether no error has cut the sample short.
func (o *opening) isIntact() bool {
	return o.err == nil || errors.Is(o.err, io.EOF) || o.sample.IsFull()
}

// head returns as much of the text as is cheap to search.
func (o *opening) head() []byte { return o.text()[:min(len(o.text()), ingest.SampleBytes)] }

// firstLine returns the first line of head that is not blank.
func (o *opening) firstLine() []byte {
	line, _, _ := bytes.Cut(bytes.TrimLeft(o.head(), jsonSpace), []byte("\n"))
	return line
}

// afterFirst returns the text after the first object, which must exist, and after the blanks on its line.
func (o *opening) afterFirst() []byte { return bytes.TrimLeft(o.text()[o.ends[0]:], " \t\r") }

func (o *opening) startsWith(c byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(o.text(), jsonSpace), []byte{c})
}

// startsWithLine reports whether the input starts with an object that has no line break.
func (o *opening) startsWithLine() bool {
	return len(o.sample) > 0 && o.startsWith('{') && !spansLines(o.text()[:o.ends[0]])
}

// startsWithScalar reports whether the input starts with a value such as null, rather than with text such as a date.
func (o *opening) startsWithScalar() bool {
	line := o.firstLine()
	if next := bytes.IndexAny(line, "{["); next >= 0 {
		line = line[:next]
	}
	return json.Valid(line)
}

func spansLines(value []byte) bool { return bytes.IndexByte(bytes.TrimSpace(value), '\n') >= 0 }
