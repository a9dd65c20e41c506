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
	o := readOpening(input, opts)
	return chooseShape(o, opts), io.MultiReader(bytes.NewReader(o.text()), input)
}

// chooseShape returns the shape of an input. It reads and changes nothing.
func chooseShape(o *opening, opts ShapeOptions) *Shape {
	s := &Shape{Sample: o.sample, IsPartial: o.isPartial, records: opts.Records}
	s.Framing, s.mayBeLines = chooseFraming(o, opts)
	if len(o.sample) > 0 && s.Framing != InWrapper {
		s.outer = o.sample[0]
	} else {
		s.outer = parseObject(nil, bytes.TrimLeft(o.text(), jsonSpace+"["))
	}
	if s.IsPartial && s.Framing != InWrapper && len(s.outer) > 0 {
		s.Sample = Sample{s.outer}
	}
	s.Content = s.Sample.Content()
	isList := s.Framing.IsList() || len(o.sample) > 1
	hasFields := len(o.sample) > 0 && len(o.sample[0]) > 0
	s.Keyless = isList && hasFields && o.isIntact() && !o.hasRecord

	// The first object may be a whole document. If in doubt it is not, because the parser of records rejects every
	// unknown field.
	hasInvalidName := func(f field) bool { return bytes.ContainsRune(f.name, utf8.RuneError) }
	switch {
	case s.Framing == InArray && s.Content == ConsulEntries && s.outer.anyCase("flags") != nil:
		s.Content = Consul
	case s.Framing.IsList(), !o.startsWith('{'):
	case s.outer.isEtcdResponse():
		s.Content = Etcd
	case opts.NDJSON, opts.AnyObjects, recordLine.Match(o.head()):
	case s.outer.isEtcdV2Response():
		s.Err = errors.New("it is a response of etcd's v2 API; convert it to records of key and value, or export with etcdctl get -w json")
	case s.outer.resemblesRecord():
	case slices.ContainsFunc(s.outer, hasInvalidName):
		s.Err = errNameNotUTF8
	case s.IsPartial:
		s.Content = Object
	case len(o.sample) == 0:
		s.Err = o.err
	case len(s.outer) == 0, len(bytes.TrimSpace(o.afterFirst())) > 0: // Several objects are rows, not maps of keys.
	case s.outer.wrapsRecords():
		s.Keyless = true
	default:
		s.Content = Object
	}
	return s
}

// chooseFraming also reports whether the input starts like NDJSON rather than like a document. If any object can be a
// record, the first must then have a line of its own, because the lines of a broken document may hold its nested objects.
func chooseFraming(o *opening, opts ShapeOptions) (framing Framing, mayBeLines bool) {
	isDocument := documentStart.Match(o.head())
	mayBeRecords := !isDocument && !opts.AnyObjects
	switch {
	case opts.Records != "":
		return InWrapper, false
	case o.startsWith('['):
		err := json.NewDecoder(bytes.NewReader(o.firstLine())).Decode(new(json.RawMessage))
		if _, isFaultyLine := errors.AsType[*json.SyntaxError](err); isFaultyLine && !isDocument {
			return InLines, true
		}
		return InArray, mayBeRecords
	case opts.AnyObjects && o.startsWithScalar(): // The sample ends there, and the objects after it may be indented.
		return InStream, true
	case o.isPartial && opts.AnyObjects: // It may be a wrapper. A stream fails at it without reading to its end.
		return InStream, !isDocument && o.startsWith('{') && !spansLines(o.text())
	case len(o.sample) == 0 && isDocument:
		return InStream, mayBeRecords
	case len(o.sample) == 0 && o.isPartial && spansLines(o.text()):
		return InStream, mayBeRecords
	case len(o.sample) == 0:
		return InLines, true
	case !o.startsWithLine(), bytes.HasPrefix(o.afterFirst(), []byte("{")):
		return InStream, mayBeRecords
	case len(o.sample) > 1 && o.isIntact() && spansLines(o.text()[o.ends[0]:o.ends[1]]):
		return InStream, !isDocument
	}
	return InLines, true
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
