package jsonfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
)

// This file finds and reads the lists inside a wrapper, such as GeoJSON or the reply of an API.

const (
	// maxListDepth is how many objects deep lists and fields are looked for, to name them in a message.
	maxListDepth = 8
	// maxDepth is the deepest nesting that encoding/json decodes.
	maxDepth = 10000
)

// ErrNoList is the error for a wrapper that lacks the selected list.
var ErrNoList = errors.New("found no list")

// List is an array of objects inside another object.
type List struct {
	Path   string
	Sample Sample
}

// Lists returns the lists that were seen in the input's first object.
func (s *Shape) Lists() []List { return s.outer.lists("", 0, maxListDepth) }

// Paths returns the paths of the fields that were seen in the input's first object.
func (s *Shape) Paths() []string { return s.outer.paths("", maxListDepth) }

// MainList returns the list that is most of the input's first object. Its Sample is empty if there is none.
func (s *Shape) MainList() List { return s.outer.mainList() }

func (o object) mainList() List {
	if lists := o.lists("", o.size()/2, maxListDepth); len(lists) > 0 {
		return lists[0]
	}
	return List{}
}

// lists returns the lists of more than minBytes, up to depth objects deep. Their paths start with prefix.
func (o object) lists(prefix string, minBytes, depth int) (found []List) {
	for _, f := range o {
		if len(f.value) <= minBytes {
			continue
		}
		path := prefix + string(f.name)
		if sample := sampleArray(f.value); len(sample) > 0 {
			found = append(found, List{path, sample})
		} else if depth > 1 {
			found = append(found, parseObject(nil, f.value).lists(path+".", minBytes, depth-1)...)
		}
	}
	return found
}

// sampleArray returns the objects at the start of an array, and none for another value.
func sampleArray(value []byte) (s Sample) {
	for element := range rawjson.Elements(value) {
		o := parseObject(nil, element)
		if len(o) == 0 || s.IsFull() {
			break
		}
		s = append(s, o)
	}
	return s
}

// wrapsRecords reports whether a member is an array of records, as in {"records":[...]}.
func (o object) wrapsRecords() bool {
	return len(o) <= maxRecordMembers && slices.ContainsFunc(o.withoutReplaced(), func(f field) bool {
		s := sampleArray(f.value)
		return len(s) > 0 && s[0].anyCase("key") != nil && s[0].anyCase("value") != nil && json.Unmarshal(f.value, new([]struct{})) == nil
	})
}

// enterWrapper consumes the start of an object that must hold the selected list.
func (f *flattener) enterWrapper() error {
	token, err := f.decoder.Token()
	if err == nil && token != json.Delim('{') {
		return fmt.Errorf("%w %q, because the input is not an object", ErrNoList, f.path)
	}
	f.found = false
	f.enterObject(func(name string) error { return f.member(name, f.path) }, f.checkFound)
	return err
}

func (f *flattener) checkFound() error {
	if !f.found {
		return fmt.Errorf("%w %q", ErrNoList, f.path)
	}
	return nil
}

func (f *flattener) checkNotEmpty() error {
	if f.path != "" && !f.found {
		return fmt.Errorf("%w %q, because the input is empty", ErrNoList, f.path)
	}
	return nil
}

// member enters a member that is on the rest of the path, and skips any other.
func (f *flattener) member(name, path string) error {
	start, err := f.decoder.Token()
	rest, isOnPath := strings.CutPrefix(path, name+".")
	isList := name == path && start == json.Delim('[')
	switch {
	case err != nil:
		return err
	case isList && f.found:
		return fmt.Errorf("the object has a second list %q", f.path)
	case isList:
		f.found = true
		f.enter(level{next: f.record})
	case isOnPath && start == json.Delim('{'):
		f.enterObject(func(name string) error { return f.member(name, rest) }, nil)
	default:
		return f.skipValue(start)
	}
	return nil
}

// skipValue consumes the rest of the value that starts with token, in constant memory.
func (f *flattener) skipValue(token json.Token) (err error) {
	for depth := 0; err == nil; token, err = f.decoder.Token() {
		switch token {
		case json.Delim('{'), json.Delim('['):
			depth++
		case json.Delim('}'), json.Delim(']'):
			depth--
		}
		if depth == 0 {
			return nil
		}
		if depth > maxDepth {
			return errors.New("the nesting is too deep")
		}
		f.input.N = f.most
	}
	return err
}
