package jsonfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

var errNoObject = errors.New("expected a JSON object")

// objectLines selects fields from one JSON object on each line.
type objectLines struct {
	lines    *ingest.Lines
	fields   Fields
	isExport bool            // the objects are records, whose metadata must not be lost
	repeats  *ingest.Repeats // nil if a record may replace an earlier one

	// The current object. Its memory is reused.
	compact bytes.Buffer
	object  object
}

func (l *objectLines) next(r *ingest.Row) error {
	line, err := l.lines.Line()
	for err == nil && ingest.Blank(line) {
		line, err = l.lines.Line()
	}
	r.Line = l.lines.Number()
	if err != nil {
		return err
	}
	if err := l.convert(line, r); err != nil {
		return ingest.BadLine(err)
	}
	if l.isExport && l.object.hasMetadata() && l.object.isRecord() {
		return ingest.Doubtf("record %d keeps its TTL, database and type only if no key is selected; to select fields without those, "+
			"pass --skip-unsupported", r.Line)
	}
	return l.checkRepeat(r)
}

// checkRepeat returns a doubt if a record has the key of an earlier one, and another value.
func (l *objectLines) checkRepeat(r *ingest.Row) error {
	if l.repeats == nil {
		return nil
	}
	key := r.Key
	if bytes.IndexByte(key, '\\') >= 0 { // JSON can spell a key in several ways.
		key = rawjson.Unquote(slices.Concat([]byte(`"`), key, []byte(`"`)))
	}
	if !l.repeats.Replaces(key, r.Value) {
		return nil
	}
	return ingest.Doubtf("record %d would replace an earlier record with the key %.100q; import with --last-wins to keep only "+
		"the last of each key, or select a key that is unique", r.Line, key)
}

// convert fills r from one object. It passes strings on undecoded, so that the node sees any invalid escape.
func (l *objectLines) convert(line []byte, r *ingest.Row) (err error) {
	if !utf8.Valid(line) {
		return errors.New("the record is not UTF-8; save the file as UTF-8")
	}
	l.compact.Reset()
	if err := json.Compact(&l.compact, bytes.TrimSuffix(line, []byte(ctrlZ))); err != nil {
		return fmt.Errorf("expected one complete JSON object per line: %w", err)
	}
	value := l.compact.Bytes()
	if value[0] != '{' {
		return errNoObject
	}
	l.object = parseObject(l.object[:0], value)
	r.Key, err = l.object.appendKey(r.Key, l.fields.Key)
	if err != nil {
		return err
	}
	if l.fields.Value != "" {
		if value, err = l.object.get(l.fields.Value, !l.fields.Key.IsColumn()); err != nil {
			return err
		}
	}
	if rawjson.IsString(value) {
		r.Value = append(r.Value, value[1:len(value)-1]...)
		return nil
	}
	r.Value = rawjson.AppendEscaped(r.Value, value)
	r.IsJSON = true
	return nil
}

// Fields selects the key and the value of each record.
type Fields struct {
	Key   *ingest.Template
	Value string // "" selects the whole record
}

// Select returns the records that the fields select from the objects of JSON that has a shape.
func Select(input io.Reader, shape *Shape, fields Fields, c Consent) *ingest.Selection {
	objects := &objectLines{lines: ingest.NewLines(shape.Lines(input, ingest.MaxRecordBytes), nil, ingest.MaxRecordBytes), fields: fields}
	objects.isExport = shape.Sample.StartsWithRecord() && !c.SkipUnsupported
	if !c.LastWins {
		objects.repeats = ingest.NewRepeats(nil)
	}
	return ingest.NewSelection(objects.lines, objects.next)
}
