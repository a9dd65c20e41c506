package ingest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

var errNoObject = errors.New("expected a JSON object")

// objectLines selects fields from one JSON object on each line.
type objectLines struct {
	lines  *Lines
	fields Fields

	// The current object. Its memory is reused.
	compact bytes.Buffer
	object  object
}

func (l *objectLines) next(r *record) error {
	line, err := l.lines.Line()
	for err == nil && Blank(line) {
		line, err = l.lines.Line()
	}
	r.line = l.lines.Number()
	if err != nil {
		return err
	}
	return BadLine(l.convert(line, r))
}

// convert fills r from one object. It passes strings on undecoded, so that the node sees any invalid escape.
func (l *objectLines) convert(line []byte, r *record) (err error) {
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
	r.key, err = l.fields.Key.appendKey(r.key, l.object)
	if err != nil {
		return err
	}
	if l.fields.Value != "" {
		if value, err = l.object.get(l.fields.Value, !l.fields.Key.isColumn); err != nil {
			return err
		}
	}
	if rawjson.IsString(value) {
		r.value = append(r.value, value[1:len(value)-1]...)
		return nil
	}
	r.value = rawjson.AppendEscaped(r.value, value)
	r.isJSON = true
	return nil
}
