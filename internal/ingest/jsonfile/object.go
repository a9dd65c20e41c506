package jsonfile

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/ingest"
)

// object is the fields of a JSON object, in order and with any duplicates.
type object []field

type field struct {
	name  []byte // decoded
	value json.RawMessage
}

// parseObject appends the fields of the object at the start of text to o. It appends none for any other value.
func parseObject(o object, text []byte) object {
	for name, value := range rawjson.Fields(text) {
		o = append(o, field{name, value})
	}
	return o
}

// find returns the value of the only field with a name, or nil. With nested, a dot reaches into an object, unless a
// field has that exact name.
func (o object) find(name string, nested bool) (value json.RawMessage, err error) {
	for _, f := range o {
		if string(f.name) != name {
			continue
		}
		if value != nil {
			return nil, fmt.Errorf("duplicate field %q", name)
		}
		value = f.value
	}
	for dot := len(name) - 1; nested && dot >= 0 && value == nil && err == nil; dot-- {
		if name[dot] != '.' {
			continue
		}
		var outer json.RawMessage
		if outer, err = o.find(name[:dot], false); outer != nil {
			value, err = parseObject(nil, outer).find(name[dot+1:], true)
		}
	}
	return value, err
}

// get is like find, but a missing field is an error.
func (o object) get(name string, nested bool) (json.RawMessage, error) {
	value, err := o.find(name, nested)
	if value == nil && err == nil {
		return nil, fmt.Errorf("no field %q; the record has %s", name, o.describe())
	}
	return value, err
}

// size returns the bytes of the names and values.
func (o object) size() (total int) {
	for _, f := range o {
		total += len(f.name) + len(f.value)
	}
	return total
}

// has reports whether the object has one of the names.
func (o object) has(names ...string) bool {
	return slices.ContainsFunc(o, func(f field) bool { return slices.Contains(names, string(f.name)) })
}

// lowerCase is like anyCase, but returns nil unless that field is spelled exactly as name.
func (o object) lowerCase(name string) json.RawMessage {
	at := slices.IndexFunc(o, func(f field) bool { return strings.ToLower(string(f.name)) == name })
	if at < 0 || string(o[at].name) != name {
		return nil
	}
	return o[at].value
}

// withoutReplaced returns the last field of each name, which is what importing the object would leave.
func (o object) withoutReplaced() (last object) {
	seen := map[string]bool{}
	for _, f := range slices.Backward(o) {
		if !seen[string(f.name)] {
			last = append(last, f)
		}
		seen[string(f.name)] = true
	}
	slices.Reverse(last)
	return last
}

// paths returns the names of the fields. For an object, it has the paths of its fields instead, up to depth objects deep.
func (o object) paths(prefix string, depth int) (paths []string) {
	for _, f := range o {
		if inner := parseObject(nil, f.value); len(inner) > 0 && depth > 1 {
			paths = append(paths, inner.paths(prefix+string(f.name)+".", depth-1)...)
		} else {
			paths = append(paths, prefix+string(f.name))
		}
	}
	return paths
}

// anyCase returns the value of the first field that has one of the names in any letter case, or nil.
func (o object) anyCase(names ...string) json.RawMessage {
	for _, f := range o {
		if slices.Contains(names, strings.ToLower(string(f.name))) {
			return f.value
		}
	}
	return nil
}

// only reports whether the object has no other names, in any letter case.
func (o object) only(names ...string) bool {
	return !slices.ContainsFunc(o, func(f field) bool { return !slices.Contains(names, strings.ToLower(string(f.name))) })
}

// describe lists the names of the fields, for a message.
func (o object) describe() string {
	if len(o) == 0 {
		return "no fields"
	}
	return ingest.QuoteNames(o.paths("", 1))
}

// appendKey appends the object's key as the content of a JSON string. A number keeps its spelling. Strings stay
// undecoded, so that the node sees any invalid escape.
func (o object) appendKey(key []byte, t *ingest.Template) ([]byte, error) {
	return t.Expand(key, rawjson.AppendEscaped, func(key []byte, placeholder int) ([]byte, error) {
		name := t.Names()[placeholder]
		value, err := o.get(name, !t.IsColumn())
		switch {
		case err != nil:
			return nil, err
		case rawjson.IsString(value):
			return append(key, value[1:len(value)-1]...), nil
		case rawjson.IsNumber(value):
			return append(key, value...), nil
		}
		return nil, fmt.Errorf("field %q is %.32s, but a key must be a string or a number", name, value)
	})
}
