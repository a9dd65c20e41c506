package condtxn

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
)

// scanner reads JSON that is known to be valid. Unlike encoding/json, it does not allocate for each
// token, ignore the case of names, or hide duplicate names and nulls.
type scanner struct{ rest []byte }

func newScanner(doc []byte) (scanner, error) {
	if json.Valid(doc) {
		return scanner{doc}, nil
	}
	err := json.Unmarshal(doc, new(json.RawMessage))
	if syntax := (*json.SyntaxError)(nil); errors.As(err, &syntax) {
		return scanner{}, fmt.Errorf("invalid JSON at byte %d: %w", syntax.Offset, err)
	}
	return scanner{}, fmt.Errorf("invalid JSON: %w", err)
}

// peek skips white space and separators, and returns the first byte of the next token.
func (s *scanner) peek() byte {
	for s.rest[0] <= ' ' || s.rest[0] == ',' || s.rest[0] == ':' {
		s.rest = s.rest[1:]
	}
	return s.rest[0]
}

// consume reads a bracket if it is next.
func (s *scanner) consume(bracket byte) bool {
	if s.peek() != bracket {
		return false
	}
	s.rest = s.rest[1:]
	return true
}

// text reads a string if one is next. The result is not nil, and may be part of the document.
func (s *scanner) text() (text []byte, ok bool) {
	if s.peek() != '"' {
		return nil, false
	}
	end, escaped := 1, false
	for ; s.rest[end] != '"'; end++ {
		if s.rest[end] == '\\' {
			end, escaped = end+1, true
		}
	}
	quoted := s.rest[:end+1]
	s.rest = s.rest[end+1:]
	if !escaped {
		return quoted[1:end], true
	}
	var unescaped string
	err := json.Unmarshal(quoted, &unescaped)
	return append([]byte{}, unescaped...), err == nil
}

// literal reads the value of an object's member, assuming that it is a number, true, false or null.
func (s *scanner) literal() []byte {
	s.peek()
	end := bytes.IndexAny(s.rest, ",} \t\r\n")
	literal := s.rest[:end]
	s.rest = s.rest[end:]
	return literal
}
