package jsonfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"
)

// Converter reads an Object, or the JSON of Consul or etcd, as NDJSON records. It holds one entry in
// memory at a time. Reading fails at the first error.
type Converter struct {
	content Content
	decoder *json.Decoder
	next    func() error // consumes the next piece of the input
	out     bytes.Buffer
	records int
	err     error

	dropped  map[string]int // keys by the message about what they lost
	partial  bool           // etcd has said that there are more keys
	warnings atomic.Pointer[[]string]
}

// Convert returns a Converter of the input.
func Convert(input io.Reader, content Content) *Converter {
	c := &Converter{content: content, decoder: json.NewDecoder(input), dropped: map[string]int{}}
	c.next = c.begin
	return c
}

// Warnings describes what the conversion has dropped. It is empty until the input has been read to
// its end, and may be called while another goroutine reads.
func (c *Converter) Warnings() []string {
	if list := c.warnings.Load(); list != nil {
		return *list
	}
	return nil
}

// Read implements io.Reader.
func (c *Converter) Read(p []byte) (int, error) {
	for c.err == nil && c.out.Len() < len(p) {
		c.err = c.next()
	}
	switch {
	case c.out.Len() > 0 || c.err == nil:
		return c.out.Read(p)
	case errors.Is(c.err, io.EOF):
		return 0, io.EOF
	}
	return 0, fmt.Errorf("parse JSON record %d as format %s: %w", c.records+1, c.content, c.err)
}

// begin reads the start of a document, or the end of the input.
func (c *Converter) begin() error {
	token, err := c.decoder.Token()
	if errors.Is(err, io.EOF) {
		c.finish()
	}
	switch {
	case err != nil:
		return err
	case c.content != Object && token == json.Delim('['):
		c.next = func() error { return c.element(c.begin) }
	case token != json.Delim('{'):
		return errors.New("expected an object")
	case c.content == Object:
		c.next = c.objectMember
	default:
		return c.entryOrResponse()
	}
	return nil
}

// etcdResponseFields are the members of a range response.
var etcdResponseFields = []string{"header", "kvs", "count", "more"}

// entryOrResponse reads an entry whose opening brace has been read, or else the first member of etcd's response.
func (c *Converter) entryOrResponse() error {
	fields := members{}
	for {
		name, ok, err := c.memberName()
		switch {
		case !ok && (err != nil || c.content == Etcd && len(fields) == 0):
			return err
		case !ok:
			return c.entry(fields)
		case c.content == Etcd && len(fields) == 0 && slices.Contains(etcdResponseFields, name):
			return c.etcdValue(name)
		}
		var value json.RawMessage
		if err := c.decoder.Decode(&value); err != nil {
			return unexpectedEnd(err)
		}
		fields[name] = value
	}
}

var errNameNotUTF8 = errors.New("a key is not UTF-8, or contains U+FFFD; save the file as UTF-8, or use records with key_b64")

// memberName reads the name of the next member. At the end of the document, ok is false.
func (c *Converter) memberName() (name string, ok bool, err error) {
	token, err := c.decoder.Token()
	name, ok = token.(string)
	if strings.Contains(name, "\ufffd") { // the decoder's replacement for invalid text
		return "", false, errNameNotUTF8
	}
	if !ok {
		c.next = c.begin
	}
	return name, ok, unexpectedEnd(err)
}

// objectMember converts one member of a plain object.
func (c *Converter) objectMember() error {
	name, ok, err := c.memberName()
	if !ok {
		return err
	}
	var value json.RawMessage
	if err := c.decoder.Decode(&value); err != nil {
		return unexpectedEnd(err)
	}
	if value[0] == '"' {
		return c.write(map[string]any{"key": name, "value": value}) // undecoded, so the node sees any invalid text
	}
	var compact bytes.Buffer
	if err := json.Compact(&compact, value); err != nil {
		return err
	}
	if !utf8.Valid(value) {
		return errors.New("the value is not UTF-8; save the file as UTF-8")
	}
	return c.write(map[string]any{"key": name, "value": compact.String(), "content_type": "application/json"})
}

// etcdMember reads one member of a range response.
func (c *Converter) etcdMember() error {
	name, ok, err := c.memberName()
	if !ok {
		return err
	}
	return c.etcdValue(name)
}

// etcdValue reads the value of a member of a range response.
func (c *Converter) etcdValue(name string) error {
	c.next = c.etcdMember
	switch {
	case name == "more":
		return unexpectedEnd(c.decoder.Decode(&c.partial))
	case name == "header", name == "count":
		return unexpectedEnd(c.decoder.Decode(new(json.RawMessage)))
	case name != "kvs":
		return fmt.Errorf("unknown field %.64q", name)
	}
	token, err := c.decoder.Token()
	if err == nil && token != json.Delim('[') {
		return errors.New("kvs is not an array")
	}
	c.next = func() error { return c.element(c.etcdMember) }
	return unexpectedEnd(err)
}

// losses are the fields of Consul's and etcd's entries that cannot be imported, in lower case. Each has
// the format of its warning, which takes the number of keys.
var losses = map[string]string{
	"flags":           "dropped the flags of %s",
	"session":         "dropped the session locks of %s",
	"namespace":       "dropped the namespaces of %s; equal keys of different namespaces overwrite each other",
	"partition":       "dropped the partitions of %s; equal keys of different partitions overwrite each other",
	"lease":           "dropped the leases of %s, which will not expire",
	"mod_revision":    "dropped the revisions of %s",
	"modifyindex":     "dropped the indexes of %s",
	"create_revision": "", "version": "", "createindex": "", "lockindex": "", // covered by the two above
}

// element converts one element of an array of Consul or etcd. At the end of the array it continues with after.
func (c *Converter) element(after func() error) error {
	if !c.decoder.More() {
		c.next = after
		_, err := c.decoder.Token()
		return unexpectedEnd(err)
	}
	var fields members
	if err := c.decoder.Decode(&fields); err != nil {
		return unexpectedEnd(err)
	}
	return c.entry(fields)
}

// members is a JSON object.
type members map[string]json.RawMessage

// entry converts one key of Consul or etcd.
func (c *Converter) entry(fields members) error {
	record := map[string]any{"value": ""} // both omit an empty value
	for name, raw := range fields {
		if err := c.convertField(record, strings.ToLower(name), raw); err != nil {
			return fmt.Errorf("field %.64q: %w", name, err)
		}
	}
	if c.content == Etcd && fields["value"] == nil {
		c.dropped["the input has no value for %s, as with --keys-only; an empty one is stored"]++
	}
	return c.write(record)
}

func (c *Converter) convertField(record map[string]any, name string, raw json.RawMessage) error {
	loss, known := losses[name]
	switch {
	case name == "key" && c.content == Consul:
		record["key"] = raw
	case name == "key":
		record["key_b64"] = raw
	case name == "value":
		var value []byte
		if err := json.Unmarshal(raw, &value); err != nil {
			return fmt.Errorf("expected base64: %w", err)
		}
		if utf8.Valid(value) {
			record["value"] = string(value)
		} else {
			record["value"] = nil
			record["value_b64"] = value
		}
	case !known:
		return errors.New("unknown field")
	case loss != "" && !slices.Contains([]string{`0`, `"0"`, `""`, `null`, `"default"`}, string(raw)):
		c.dropped[loss]++
	}
	return nil
}

func (c *Converter) write(record map[string]any) error {
	encoder := json.NewEncoder(&c.out)
	encoder.SetEscapeHTML(false)
	c.records++
	return encoder.Encode(record)
}

// finish publishes the warnings.
func (c *Converter) finish() {
	var list []string
	for _, format := range slices.Sorted(maps.Keys(c.dropped)) {
		list = append(list, fmt.Sprintf(format, english.Plural(c.dropped[format], "key", "")))
	}
	if c.partial {
		list = append(list, "the input is only a part of etcd's keys; export them without --limit")
	}
	c.warnings.Store(&list)
}
