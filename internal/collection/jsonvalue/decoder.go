package jsonvalue

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/base/strictjson"
	"github.com/thunderdb/thunderdb/kv"
)

var (
	errNotString  = errors.New(`want a string, a number or {"b64":"..."}`)
	errNotCommand = errors.New(`want a JSON array of a command and its arguments, such as ["HSET","user:1","name","Ada"]`)
)

// ParseCommand returns the strings of a JSON array that is not empty, or kv.ErrTooLarge if there are
// more than limit.
func ParseCommand(doc []byte, limit int) (args [][]byte, err error) {
	d := newDecoder(doc)
	if !d.consume(json.Delim('[')) || !d.More() {
		return nil, errNotCommand
	}
	for d.More() {
		if len(args) == limit {
			return nil, kv.ErrTooLarge
		}
		arg, err := d.string()
		if err != nil {
			return nil, fmt.Errorf("element %d: %w", len(args), err)
		}
		args = append(args, arg)
	}
	return args, d.finish()
}

type decoder struct{ *json.Decoder }

func newDecoder(doc []byte) decoder {
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	return decoder{d}
}

// consume reads a token and reports whether it is the expected one.
func (d decoder) consume(want json.Token) bool {
	token, err := d.Token()
	return err == nil && token == want
}

// string reads a string in either form, or a number exactly as it is written.
func (d decoder) string() ([]byte, error) {
	token, err := d.Token()
	if err != nil {
		// Not wrapped: callers that read a stream would take io.EOF for its end.
		return nil, errors.New("invalid JSON: " + err.Error())
	}
	switch text := token.(type) {
	case string:
		return []byte(text), nil
	case json.Number:
		return []byte(text), nil
	}
	if token != json.Delim('{') || !d.consume(binaryTag) {
		return nil, errNotString
	}
	token, _ = d.Token() // nil after an error
	encoded, ok := token.(string)
	if !ok || !d.consume(json.Delim('}')) {
		return nil, errNotString
	}
	return base64.StdEncoding.DecodeString(encoded)
}

func (d decoder) score() (float64, error) {
	text, err := d.string()
	if err != nil {
		return 0, err
	}
	score, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return 0, fmt.Errorf(`score %.64q: want a number, "inf" or "-inf"`, text)
	}
	return score, nil
}

// finish reads the last closing bracket, and checks that nothing follows.
func (d decoder) finish() error {
	if _, err := d.Token(); err != nil {
		return errors.New("invalid JSON: the closing bracket is missing")
	}
	return strictjson.CheckEnd(d.Decoder)
}
