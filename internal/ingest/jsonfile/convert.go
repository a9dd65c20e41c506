package jsonfile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"
)

// Converter reads an Object, or the JSON of Consul or etcd, as NDJSON records. It holds one entry in
// memory at a time. Reading fails at the first error.
type Converter struct {
	*walker
	content Content

	dropped  map[string]int // keys by the message about what they lost
	partial  bool           // etcd has said that there are more keys
	warnings atomic.Pointer[[]string]
}

// Convert returns a Converter of the input.
func Convert(input io.Reader, content Content) *Converter {
	c := &Converter{content: content, dropped: map[string]int{}}
	c.walker = newWalker(input, math.MaxInt64, level{next: c.document, end: c.finish})
	c.format = " as format " + string(content)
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

// document enters a value at the top of the input.
func (c *Converter) document() error {
	token, err := c.decoder.Token()
	switch {
	case err != nil:
		return err
	case c.content != Object && token == json.Delim('['):
		c.enter(level{next: c.element})
	case token != json.Delim('{'):
		return errors.New("expected an object")
	case c.content == Object:
		c.enterObject(c.objectMember, nil)
	default:
		c.enterEntryOrResponse()
	}
	return nil
}

var errNameNotUTF8 = errors.New("a key is not UTF-8, or contains U+FFFD; save the file as UTF-8, or use records with key_b64")

// etcdResponseFields are the members of a range response.
var etcdResponseFields = []string{"header", "kvs", "count", "more"}

// enterEntryOrResponse reads an object as etcd's response if its first member is of one, and otherwise as an entry.
func (c *Converter) enterEntryOrResponse() {
	fields := members{}
	isResponse := false
	mayBeResponse := func() bool { return c.content == Etcd && len(fields) == 0 }
	c.enterObject(func(name string) (err error) {
		isResponse = isResponse || mayBeResponse() && slices.Contains(etcdResponseFields, name)
		if isResponse {
			return c.responseMember(name)
		}
		fields[name], err = c.value()
		return err
	}, func() error {
		if mayBeResponse() {
			return nil
		}
		return c.entry(fields)
	})
}

// objectMember converts one member of a plain object.
func (c *Converter) objectMember(name string) error {
	if strings.Contains(name, "\ufffd") { // the decoder's replacement for invalid text
		return errNameNotUTF8
	}
	value, err := c.value()
	if err != nil {
		return err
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

// responseMember reads one member of a range response.
func (c *Converter) responseMember(name string) error {
	switch {
	case name == "more":
		return c.decoder.Decode(&c.partial)
	case name == "header", name == "count":
		_, err := c.value()
		return err
	case name != "kvs":
		return fmt.Errorf("unknown field %.64q", name)
	}
	token, err := c.decoder.Token()
	if err == nil && token != json.Delim('[') {
		return errors.New("kvs is not an array")
	}
	c.enter(level{next: c.element})
	return err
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

// element converts one element of an array of Consul or etcd.
func (c *Converter) element() error {
	var fields members
	if err := c.decoder.Decode(&fields); err != nil {
		return err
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
func (c *Converter) finish() error {
	var list []string
	for _, format := range slices.Sorted(maps.Keys(c.dropped)) {
		list = append(list, fmt.Sprintf(format, english.Plural(c.dropped[format], "key", "")))
	}
	if c.partial {
		list = append(list, "the input is only a part of etcd's keys; export them without --limit")
	}
	c.warnings.Store(&list)
	return nil
}
