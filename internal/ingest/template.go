package ingest

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"
)

// Template builds the key of a record from its fields.
type Template struct {
	names    []string // of the placeholders
	literals [][]byte // the text before each placeholder and after the last
	isColumn bool     // it is the exact name of one field
}

// Column returns the template whose key is the field with exactly this name.
func Column(name string) *Template {
	return &Template{names: []string{name}, literals: make([][]byte, 2), isColumn: true}
}

// ParseTemplate parses text such as users/{id}, in which {{ and }} are literal braces.
func ParseTemplate(text string) (*Template, error) {
	if !utf8.ValidString(text) {
		return nil, errors.New("it is not UTF-8")
	}
	t := &Template{}
	var literal []byte
	for rest := text; rest != ""; {
		switch {
		case strings.HasPrefix(rest, "{{"), strings.HasPrefix(rest, "}}"):
			literal = append(literal, rest[0])
			rest = rest[2:]
		case rest[0] == '}':
			return nil, errors.New("a } closes no placeholder; write }} for a literal brace")
		case rest[0] == '{':
			name, after, isClosed := strings.Cut(rest[1:], "}")
			if !isClosed || strings.Contains(name, "{") {
				return nil, errors.New("a placeholder is not closed; write {{ for a literal brace")
			}
			if name == "" {
				return nil, errors.New("a placeholder is empty; name a field, as in {id}")
			}
			t.names = append(t.names, name)
			t.literals = append(t.literals, literal)
			literal = nil
			rest = after
		default:
			literal = append(literal, rest[0])
			rest = rest[1:]
		}
	}
	if len(t.names) == 0 {
		return nil, errors.New("it has no placeholder such as {id}, so all records would get the same key")
	}
	t.literals = append(t.literals, literal)
	return t, nil
}

// IsColumn reports whether the template is from Column.
func (t *Template) IsColumn() bool { return t.isColumn }

// Expand appends a key. appendText appends the text around the placeholders, and appendField the field of a placeholder.
func (t *Template) Expand(
	key []byte, appendText func(key, text []byte) []byte, appendField func(key []byte, placeholder int) ([]byte, error),
) (_ []byte, err error) {
	filled := 0
	for i := range t.names {
		key = appendText(key, t.literals[i])
		before := len(key)
		if key, err = appendField(key, i); err != nil {
			return nil, err
		}
		filled += len(key) - before
	}
	if filled == 0 {
		return nil, fmt.Errorf("field %q is empty, but the key needs it", t.names[0])
	}
	return appendText(key, t.literals[len(t.names)]), nil
}

// Names returns the names of the placeholders, which the caller must not change.
func (t *Template) Names() []string { return t.names }
