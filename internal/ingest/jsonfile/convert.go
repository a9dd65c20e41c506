package jsonfile

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// Converter reads an Object, or the JSON of Consul or etcd, as NDJSON records. It holds one entry in memory at a time.
// Reading fails at the first error. Without [Converter.RefuseDoubts], it drops whatever a record cannot hold. That output
// must never change, because its checksum identifies a file of initial data.
type Converter struct {
	*walker
	content Content
	doubts  *doubts // nil unless they are refused
}

// Convert returns a Converter of the input.
func Convert(input io.Reader, content Content) *Converter {
	c := &Converter{content: content}
	c.walker = newWalker(input, math.MaxInt64, level{next: c.document, end: c.finish})
	c.format = " as format " + string(content)
	return c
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
		if !isResponse && mayBeResponse() {
			isResponse = slices.Contains(etcdResponseFields, name)
		}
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
	if c.doubts != nil {
		if err := c.doubts.checkRepeat(place{c.records + 1, name}, value); err != nil {
			return err
		}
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
		var more bool
		if err := c.decoder.Decode(&more); err != nil || c.doubts == nil {
			return err
		}
		return c.doubts.checkMore(c.records, more)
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
	lowerCase := members{}
	for name, raw := range fields {
		lowerCase[strings.ToLower(name)] = raw
		if err := c.convertField(record, strings.ToLower(name), raw); err != nil {
			return fmt.Errorf("field %.64q: %w", name, err)
		}
	}
	if c.doubts == nil {
		return c.write(record)
	}
	at := place{c.records + 1, c.keyOf(lowerCase)}
	keep, err := c.doubts.checkEntry(at, lowerCase)
	if err == nil && c.content == Etcd {
		err = c.doubts.noteEtcdValue(at, lowerCase)
	}
	switch {
	case err != nil:
		return err
	case keep:
		return c.write(record)
	}
	c.records++
	return c.out.WriteByte('\n') // The later records keep their numbers.
}

// keyOf returns the decoded key of an entry, or "" if it has no valid one.
func (c *Converter) keyOf(fields members) string {
	var key string
	_ = json.Unmarshal(fields["key"], &key) // The node rejects an invalid key.
	if c.content == Consul {
		return key
	}
	decoded, _ := base64.StdEncoding.DecodeString(key)
	return string(decoded)
}

func (c *Converter) convertField(record map[string]any, name string, raw json.RawMessage) error {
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
	case !slices.Contains(counterFields, name) && !slices.Contains(expiringFields, name) && !slices.Contains(unsupportedFields, name):
		return errors.New("unknown field")
	}
	return nil
}

func (c *Converter) write(record map[string]any) error {
	encoder := json.NewEncoder(&c.out)
	encoder.SetEscapeHTML(false)
	c.records++
	return encoder.Encode(record)
}

func (c *Converter) finish() error {
	if c.doubts == nil {
		return nil
	}
	return c.doubts.checkHasValue(c.records)
}
