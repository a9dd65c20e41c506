package jsonfile

import (
	"regexp"
	"slices"
	"strings"
)

// This file finds objects whose members are records, to suggest a command that turns them into a list.

// Keyed is an object whose members are mostly objects.
type Keyed struct {
	Path    []string // the names that lead to it from the top of the input
	Sample  Sample   // its first members that are objects
	Count   int      // how many such members were seen
	IsMixed bool     // it has other members too
}

// KeyedAtRecords returns the object at the path that was to select a list, or nil.
func (s *Shape) KeyedAtRecords() *Keyed { return s.outer.keyedAt(nil, s.records) }

func (o object) keyedAt(path []string, rest string) *Keyed {
	for _, f := range o {
		name := string(f.name)
		var found *Keyed
		if after, isOnPath := strings.CutPrefix(rest, name+"."); isOnPath {
			found = parseObject(nil, f.value).keyedAt(append(slices.Clip(path), name), after)
		} else if name == rest {
			found = parseObject(nil, f.value).asKeyed(append(slices.Clip(path), name))
		}
		if found != nil {
			return found
		}
	}
	return nil
}

// MainKeyed returns the object with the most records, and at least two, among the input's first object and the objects
// that make up most of it. It returns nil if there is none.
func (s *Shape) MainKeyed() (main *Keyed) {
	half := s.outer.size() / 2
	most := 1
	var path []string
	for o := s.outer; len(path) < maxListDepth; {
		if k := o.asKeyed(slices.Clip(path)); k != nil && k.Count > most {
			main = k
			most = k.Count
		}
		at := slices.IndexFunc(o, func(f field) bool { return len(f.value) > half })
		if at < 0 {
			break
		}
		path = append(path, string(o[at].name))
		o = parseObject(nil, o[at].value)
	}
	return main
}

// asKeyed returns nil unless most members are objects with fields.
func (o object) asKeyed(path []string) *Keyed {
	k := &Keyed{Path: path}
	for _, f := range o {
		member := parseObject(nil, f.value)
		if len(member) == 0 {
			continue
		}
		k.Count++
		if !k.Sample.IsFull() {
			k.Sample = append(k.Sample, member)
		}
	}
	if 2*k.Count <= len(o) {
		return nil
	}
	k.IsMixed = k.Count < len(o)
	return k
}

// HasFields reports whether the first record and most of the others have the fields, at their top or one level down.
func (k *Keyed) HasFields(fields Fields) bool {
	located, ok := k.Sample.Locate(fields)
	matching := 0
	for _, o := range k.Sample {
		if o.gives(located) {
			matching++
		}
	}
	return ok && 2*matching > len(k.Sample)
}

// longNumber finds a number with more digits than a float64 is certain to keep. It may also match inside a string.
var longNumber = regexp.MustCompile(`(^|[:,[])\s*-?\d{16}`)

// HasLongNumbers reports whether the sample has a number that a conversion to floating point could change.
func (k *Keyed) HasLongNumbers() bool {
	isLong := func(f field) bool { return longNumber.Match(f.value) }
	return slices.ContainsFunc(k.Sample, func(o object) bool { return slices.ContainsFunc(o, isLong) })
}

// NameField returns the placeholder that the names of the members could fill, because it is all that the records lack.
// It returns "" if there is none.
func (k *Keyed) NameField(fields Fields) string {
	for _, name := range fields.Key.Names() {
		named := Keyed{}
		for _, o := range k.Sample {
			named.Sample = append(named.Sample, append(object{{[]byte(name), []byte(`"name"`)}}, o...))
		}
		if named.Sample[0].gives(fields) && named.HasFields(fields) {
			return name
		}
	}
	return ""
}
