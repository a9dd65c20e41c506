package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"strconv"
	"unicode/utf8"
)

// String holds any bytes. In JSON it is a string if it is UTF-8, and otherwise {"b64":"..."}. Use it
// to decode list items, set members and command replies that may be binary.
type String string

type binaryString struct {
	B64 []byte `json:"b64"`
}

// MarshalJSON implements [json.Marshaler].
func (s String) MarshalJSON() ([]byte, error) {
	if utf8.ValidString(string(s)) {
		return json.Marshal(string(s))
	}
	return json.Marshal(binaryString{[]byte(s)})
}

// UnmarshalJSON implements [json.Unmarshaler].
func (s *String) UnmarshalJSON(doc []byte) error {
	if !bytes.HasPrefix(doc, []byte("{")) {
		return json.Unmarshal(doc, (*string)(s))
	}
	var binary binaryString
	if err := json.Unmarshal(doc, &binary); err != nil {
		return err
	}
	if binary.B64 == nil {
		return errors.New(`want a JSON string or {"b64":"..."}`)
	}
	*s = String(binary.B64)
	return nil
}

// Hash decodes the JSON of a hash, whose fields and values may be binary.
type Hash map[string]String

// UnmarshalJSON implements [json.Unmarshaler].
func (h *Hash) UnmarshalJSON(doc []byte) error {
	*h = Hash{}
	if !bytes.HasPrefix(doc, []byte("[")) {
		return json.Unmarshal(doc, (*map[string]String)(h))
	}
	var pairs [][2]String
	err := json.Unmarshal(doc, &pairs)
	for _, pair := range pairs {
		(*h)[string(pair[0])] = pair[1]
	}
	return err
}

// ScoredMember decodes a [member, score] pair of a sorted set. The score may be infinite.
type ScoredMember struct {
	Member String
	Score  float64
}

// UnmarshalJSON implements [json.Unmarshaler].
func (m *ScoredMember) UnmarshalJSON(doc []byte) error {
	var score json.RawMessage
	err := json.Unmarshal(doc, &[2]any{&m.Member, &score})
	if err == nil {
		m.Score, err = strconv.ParseFloat(string(bytes.Trim(score, `"`)), 64)
	}
	return err
}
