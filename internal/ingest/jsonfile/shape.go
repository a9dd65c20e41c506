// Package jsonfile detects the shape of a JSON file, and converts the file to the NDJSON records that a node imports.
package jsonfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/charset"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// Framing is the way in which JSON separates its objects.
type Framing int

// The framings.
const (
	InLines   Framing = iota // one object on each line
	InStream                 // objects that span or share lines
	InArray                  // the elements of arrays
	InWrapper                // the elements of a list inside an object, which ShapeOptions.Records selects
)

// IsList reports whether the objects are the elements of a list, rather than at the top of the input.
func (f Framing) IsList() bool { return f == InArray || f == InWrapper }

// Content is what the objects of JSON hold.
type Content string

// The contents. Object, Consul and Etcd are named as in the flag --format, and are read by a [Converter].
const (
	Records       Content = "records"        // {"key":...,"value":...}, as an export writes them; also input without objects
	Object        Content = "object"         // a single object whose members are the keys
	Consul        Content = "consul"         // consul kv export, or Consul's GET /v1/kv/?recurse
	Etcd          Content = "etcd"           // etcdctl get -w json, or the response to /v3/kv/range
	ConsulEntries Content = "consul entries" // objects that seem to be taken from Consul's export
	EtcdEntries   Content = "etcd entries"   // objects that seem to be taken from etcd's response
	Rows          Content = "rows"           // any other objects
)

const (
	// aheadBytes limits how far DetectShape reads.
	aheadBytes = 16 << 20
	// shortObject is the size up to which one object from a pipe settles the framing. A longer one may be a whole
	// minified file that an indented one follows, which releases up to 0.11.0 import.
	shortObject = 4 << 10

	jsonSpace = " \t\r\n"
)

var (
	// documentStart matches an array of objects, or an object that continues on the next line.
	documentStart = regexp.MustCompile(`^\s*(\[\s*(\{|\]?\s*$)|\{([^\n]*,)?[ \t\r]*\n\s*("|$))`)
	// objectStart matches an object that has a field.
	objectStart = regexp.MustCompile(`^\s*\{\s*"`)
	// recordLine matches a record of NDJSON after the first line.
	recordLine = regexp.MustCompile(`[^,\[\s]\s*\n\{ ?"key`)
)

// LooksLikeJSON reports whether input that starts with head is JSON rather than text or a table.
func LooksLikeJSON(head []byte) bool { return documentStart.Match(head) || objectStart.Match(head) }

// ShapeOptions is what the user has said about JSON input.
type ShapeOptions struct {
	Records    string // the path of the list to read, or ""
	NDJSON     bool   // a single object is a faulty record rather than an Object
	AnyObjects bool   // the objects need not be records, so none is searched for
	Slow       bool   // the input may be a slow pipe, so only the objects that decide how to read it are waited for
	IsKnown    bool   // the content is known, so no object is waited for
}

// Shape describes JSON input.
type Shape struct {
	Framing Framing
	Content Content
	Sample  Sample // the first objects
	// Keyless is set if the input has objects, but no record: there is none among them, or they are inside a wrapper.
	Keyless bool
	// IsPartial is set if the first object exceeds what was read ahead.
	IsPartial bool
	// Err says why the input cannot be read without a selected key or format.
	Err error

	records    string // as in ShapeOptions
	outer      object // the fields at the top of the input, as far as they were read
	mayBeLines bool   // a syntax error may be a faulty line of NDJSON, whatever the framing
}

// DetectShape reads ahead in JSON, and returns its shape and a reader of the whole input without byte order marks.
// It leaves read errors to that reader.
func DetectShape(input io.Reader, opts ShapeOptions) (*Shape, io.Reader) {
	a := &readAhead{opts: opts}
	a.input = io.LimitedReader{R: io.TeeReader(input, &a.read), N: aheadBytes}
	a.takeSample()
	s := &Shape{Framing: a.framing(), Sample: a.sample, IsPartial: a.firstIsTooLarge(), records: opts.Records}
	if len(a.sample) > 0 && s.Framing != InWrapper {
		s.outer = a.sample[0]
	} else {
		s.outer = parseObject(nil, bytes.TrimLeft(a.text(), jsonSpace+"["))
	}
	if s.IsPartial && s.Framing != InWrapper && len(s.outer) > 0 {
		s.Sample = Sample{s.outer}
	}
	s.mayBeLines = a.mayBeLines()
	s.Content = s.Sample.Content()
	isList := s.Framing.IsList() || len(a.sample) > 1
	hasFields := len(a.sample) > 0 && len(a.sample[0]) > 0
	s.Keyless = isList && hasFields && a.isIntact() && !a.hasRecord
	switch {
	case s.Framing == InArray && s.Content == ConsulEntries && s.outer.anyCase("flags") != nil:
		s.Content = Consul
	case !s.Framing.IsList() && a.startsWith('{'):
		a.classifyOuter(s)
	}
	return s, io.MultiReader(bytes.NewReader(a.text()), input)
}

// readAhead is the state of DetectShape.
type readAhead struct {
	opts  ShapeOptions
	input io.LimitedReader
	read  bytes.Buffer // all that input has returned

	sample    Sample
	ends      []int // the offset in text after each object of the sample
	hasRecord bool  // an object has the key of a record
	err       error // why the sample ended early
}

// text returns the input so far.
func (a *readAhead) text() []byte { return bytes.TrimLeft(a.read.Bytes(), charset.Mark) }

// head returns as much of text as is cheap to search.
func (a *readAhead) head() []byte { return a.text()[:min(len(a.text()), ingest.SampleBytes)] }

func (a *readAhead) startsWith(c byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(a.text(), jsonSpace), []byte{c})
}

// firstLine returns the first line of head that is not blank.
func (a *readAhead) firstLine() []byte {
	line, _, _ := bytes.Cut(bytes.TrimLeft(a.head(), jsonSpace), []byte("\n"))
	return line
}

// startsWithScalar reports whether the input starts with a value such as null, rather than with text such as a date.
func (a *readAhead) startsWithScalar() bool {
	line := a.firstLine()
	if next := bytes.IndexAny(line, "{["); next >= 0 {
		line = line[:next]
	}
	return json.Valid(line)
}

// isIntact reports whether no error has cut the sample short.
func (a *readAhead) isIntact() bool {
	return a.err == nil || errors.Is(a.err, io.EOF) || a.sample.IsFull()
}

func (a *readAhead) firstIsTooLarge() bool {
	return len(a.sample) == 0 && a.input.N == 0 && errors.Is(a.err, io.ErrUnexpectedEOF)
}

func (a *readAhead) takeSample() {
	f := newFlattener(trimMarks(&a.input), a.opts.Records, 2*aheadBytes)
	f.emit = func(value json.RawMessage) error {
		if value[0] != '{' {
			return errNoObject
		}
		o := parseObject(nil, value)
		a.hasRecord = a.hasRecord || o.has("key", "key_b64")
		if !a.sample.IsFull() {
			a.sample = append(a.sample, o)
			a.ends = append(a.ends, int(f.decoder.InputOffset()))
		}
		return nil
	}
	for a.err == nil && !a.hasEnough() {
		a.err = f.step()
	}
}

// hasEnough reports whether the sample is complete. It neither waits for more of an export, nor misses records behind
// faulty ones.
func (a *readAhead) hasEnough() bool {
	if len(a.sample) == 0 {
		return a.opts.IsKnown
	}
	first := a.sample[0]
	isFull := a.sample.IsFull()
	switch {
	case a.opts.AnyObjects:
		isSettled := len(a.sample) > 1 || a.ends[0] <= shortObject
		return isFull || a.opts.Slow && isSettled
	case first.isRecord(), first.isEtcdResponse():
		return true
	case first.isConsulEntry() && a.startsWith('['):
		return true
	}
	mayBeSingle := len(a.sample) == 1 && !first.resemblesRecord() && a.startsWith('{')
	return a.hasRecord && (isFull || a.opts.Slow && !mayBeSingle)
}

func (a *readAhead) framing() Framing {
	switch {
	case a.opts.Records != "":
		return InWrapper
	case a.startsWith('['):
		err := json.NewDecoder(bytes.NewReader(a.firstLine())).Decode(new(json.RawMessage))
		if _, isFaultyLine := errors.AsType[*json.SyntaxError](err); isFaultyLine && !documentStart.Match(a.head()) {
			return InLines
		}
		return InArray
	case a.opts.AnyObjects && a.startsWithScalar(): // The sample ends there, and the objects after it may be indented.
		return InStream
	case len(a.sample) == 0:
		mayBeWrapper := a.firstIsTooLarge() && a.opts.AnyObjects // A stream fails at it without reading to its end.
		if mayBeWrapper || documentStart.Match(a.head()) || a.firstIsTooLarge() && spansLines(a.text()) {
			return InStream
		}
		return InLines
	case spansLines(a.text()[:a.ends[0]]), a.sharesLine(a.ends[0]):
		return InStream
	case len(a.sample) > 1 && a.isIntact() && spansLines(a.text()[a.ends[0]:a.ends[1]]):
		return InStream
	}
	return InLines
}

// mayBeLines reports whether the input starts like NDJSON rather than like a document. If any object can be a record, the
// first must have a line of its own, because the lines of a broken document may hold its nested objects.
func (a *readAhead) mayBeLines() bool {
	switch {
	case a.opts.Records != "", documentStart.Match(a.head()):
		return false
	case !a.opts.AnyObjects, a.startsWithScalar():
		return true
	}
	if len(a.sample) == 0 {
		return a.startsWith('{') && !spansLines(a.text())
	}
	return a.startsWith('{') && !spansLines(a.text()[:a.ends[0]]) && !a.sharesLine(a.ends[0])
}

func spansLines(value []byte) bool { return bytes.IndexByte(bytes.TrimSpace(value), '\n') >= 0 }

// sharesLine reports whether an object follows an offset on the same line. It may wait for the end of that line.
func (a *readAhead) sharesLine(offset int) bool {
	for {
		if rest := bytes.TrimLeft(a.text()[offset:], " \t\r"); len(rest) > 0 {
			return rest[0] == '{'
		}
		offset = len(a.text())
		if n, _ := io.ReadAtLeast(&a.input, make([]byte, 512), 1); n == 0 {
			return false
		}
	}
}

// classifyOuter corrects the content if the first object is a whole document. If in doubt it does not, because the
// parser of records rejects every unknown field.
func (a *readAhead) classifyOuter(s *Shape) {
	hasInvalidName := func(f field) bool { return bytes.ContainsRune(f.name, utf8.RuneError) }
	switch {
	case s.outer.isEtcdResponse():
		s.Content = Etcd
	case a.opts.NDJSON, a.opts.AnyObjects, recordLine.Match(a.head()):
	case s.outer.isEtcdV2Response():
		s.Err = errors.New("it is a response of etcd's v2 API; convert it to records of key and value, or export with etcdctl get -w json")
	case s.outer.resemblesRecord():
	case slices.ContainsFunc(s.outer, hasInvalidName):
		s.Err = errNameNotUTF8
	case s.IsPartial:
		s.Content = Object
	case len(a.sample) == 0:
		s.Err = a.err
	case len(s.outer) == 0, len(bytes.TrimSpace(a.text()[a.ends[0]:])) > 0: // Several objects are rows, not maps of keys.
	case s.outer.wrapsRecords():
		s.Keyless = true
	default:
		s.Content = Object
	}
}

// Lines returns a reader with one of the input's objects on each line. Unless they are InLines already, it holds one
// object of up to about most bytes in memory. In a document, it fails at the first syntax error. In what may be NDJSON, it
// passes on the input from the faulty value onward unchanged, so that only faulty lines are rejected.
func (s *Shape) Lines(input io.Reader, most int64) io.Reader {
	if s.Framing == InLines {
		return input
	}
	f := newFlattener(input, s.records, most)
	if s.mayBeLines {
		return &lineFallback{flattener: f}
	}
	return f
}
