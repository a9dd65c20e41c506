package ingest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"
)

// maxObjectBytes exceeds the largest key and value that a node can be configured to accept.
const maxObjectBytes = 65 << 20

// Fields selects the key and the value in each object of a list, by exact name.
type Fields struct {
	Key   string
	Value string // "" selects the whole object
}

// List reads a list of arbitrary JSON objects as NDJSON records, and holds one object in memory at a time.
// Each record is on the line that has the number of its object. A rejected object leaves its line blank.
type List struct {
	// Reject is called by Read for each object that gives no record. It must be set before the first Read.
	Reject func(position int64, err error)

	fields  Fields
	lines   *Lines
	out     bytes.Buffer
	encoder *json.Encoder // writes to out
	err     error
}

// NewList returns a List of the input. If inLines is set, each line is an object, and one that is not is rejected.
// Otherwise the objects may be indented and in arrays, and reading fails at the first syntax error.
func NewList(input io.Reader, fields Fields, inLines bool) *List {
	if !inLines {
		input = newFlattener(TrimMarks(input), maxObjectBytes)
	}
	l := &List{fields: fields, lines: NewLines(input, nil, maxObjectBytes)}
	l.encoder = json.NewEncoder(&l.out)
	l.encoder.SetEscapeHTML(false)
	return l
}

// HasObjectLines reports whether JSON that starts with head has one object on each line.
func HasObjectLines(head []byte) bool {
	line := bytes.TrimSpace(head)
	if end := bytes.IndexAny(line, "\r\n"); end >= 0 {
		line = line[:end+1]
	}
	decoder := json.NewDecoder(bytes.NewReader(line))
	err := decoder.Decode(new(json.RawMessage))
	continues := errors.Is(err, io.ErrUnexpectedEOF)
	hasAnother := err == nil && bytes.HasPrefix(bytes.TrimSpace(line[decoder.InputOffset():]), []byte("{"))
	return bytes.HasPrefix(line, []byte("{")) && !continues && !hasAnother
}

// Read implements io.Reader.
func (l *List) Read(p []byte) (int, error) {
	for l.err == nil && (l.out.Len() == 0 || l.out.Len() < len(p) && l.lines.Ready()) {
		l.err = l.convertLine()
	}
	if l.out.Len() == 0 {
		return 0, l.err
	}
	return l.out.Read(p)
}

func (l *List) convertLine() error {
	line, err := l.lines.Line()
	if err != nil && !IsBadLine(err) {
		return err
	}
	if err == nil && !Blank(line) {
		err = l.writeRecord(line)
		if err == nil {
			return nil
		}
	}
	if err != nil {
		l.Reject(l.lines.Number(), err)
	}
	return l.out.WriteByte('\n')
}

// writeRecord converts one object. It passes strings on undecoded, so that the node sees any invalid escape.
func (l *List) writeRecord(line []byte) error {
	if !utf8.Valid(line) {
		return errors.New("the record is not UTF-8; save the file as UTF-8")
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, bytes.TrimSuffix(line, []byte(ctrlZ))); err != nil {
		return fmt.Errorf("expected one complete JSON object per line: %w", err)
	}
	value := json.RawMessage(compact.Bytes())
	o, err := parseObject(value)
	if err != nil {
		return err
	}
	key, err := o.key(l.fields.Key)
	if err != nil {
		return err
	}
	if l.fields.Value != "" {
		if value, err = o.get(l.fields.Value); err != nil {
			return err
		}
	}
	if value[0] == '"' {
		return l.encoder.Encode(map[string]any{"key": key, "value": value})
	}
	return l.encoder.Encode(map[string]any{"key": key, "value": string(value), "content_type": "application/json"})
}

// object is the fields of a JSON object, in order and with any duplicates.
type object []field

type field struct {
	name  string
	value json.RawMessage
}

// parseObject splits valid JSON into its fields.
func parseObject(text []byte) (object, error) {
	d := json.NewDecoder(bytes.NewReader(text))
	if first, _ := d.Token(); first != json.Delim('{') {
		return nil, errors.New("expected a JSON object")
	}
	var o object
	for d.More() {
		var f field
		token, _ := d.Token() // Decode repeats any error
		f.name, _ = token.(string)
		if err := d.Decode(&f.value); err != nil {
			return nil, err
		}
		o = append(o, f)
	}
	return o, nil
}

// get returns the value of the only field with a name.
func (o object) get(name string) (value json.RawMessage, err error) {
	for _, f := range o {
		if f.name != name {
			continue
		}
		if value != nil {
			return nil, fmt.Errorf("duplicate field %q", name)
		}
		value = f.value
	}
	if value == nil {
		return nil, fmt.Errorf("no field %q; the record has %s", name, o.describe())
	}
	return value, nil
}

// key returns a field as a JSON string. A number keeps its spelling.
func (o object) key(name string) (json.RawMessage, error) {
	value, err := o.get(name)
	switch {
	case err != nil:
		return nil, err
	case value[0] == '"':
		return value, nil
	case strings.IndexByte("-0123456789", value[0]) >= 0:
		return fmt.Appendf(nil, `"%s"`, value), nil
	}
	return nil, fmt.Errorf("field %q is %.32s, but a key must be a string or a number", name, value)
}

// describe lists the names of the fields, for a message.
func (o object) describe() string {
	const most = 30
	if len(o) == 0 {
		return "no fields"
	}
	var names []string
	for _, f := range o[:min(most, len(o))] {
		names = append(names, fmt.Sprintf("%.64q", f.name))
	}
	if len(o) > most {
		names = append(names, "...")
	}
	return strings.Join(names, ", ")
}
