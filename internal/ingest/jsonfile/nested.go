package jsonfile

import (
	"fmt"

	"github.com/dustin/go-humanize/english"
)

// This file finds selected fields that are one level below where they were expected, to name them in advice.

// maxNestedPaths is the most paths that a message suggests. More of them mean that the members are records.
const maxNestedPaths = 3

// nestedPaths returns the paths of the fields with a name in the object's members, up to one more than maxNestedPaths.
func (o object) nestedPaths(name string) (paths []string) {
	for _, f := range o {
		if len(paths) <= maxNestedPaths && parseObject(nil, f.value).has(name) {
			paths = append(paths, string(f.name)+"."+name)
		}
	}
	return paths
}

// nestedAdvice completes the error about a missing field, or returns "". readsPaths is set if a dot reaches a nested field.
func (o object) nestedAdvice(name string, readsPaths bool) string {
	paths := o.nestedPaths(name)
	if len(paths) == 0 || len(paths) > maxNestedPaths {
		return ""
	}
	for i, path := range paths {
		paths[i] = fmt.Sprintf("%.200q", path)
	}
	advice := "; did you mean " + english.WordSeries(paths, "or") + "?"
	if !readsPaths {
		advice += " Only --key-template reads nested fields"
	}
	return advice
}

// pathOf returns the path of the only nested field with a name that the object lacks. Otherwise it returns the name.
func (o object) pathOf(name string) string {
	if paths := o.nestedPaths(name); len(paths) == 1 && !o.has(name) {
		return paths[0]
	}
	return name
}

// Locate returns the fields with which the first object gives a record, and whether there are any. They are the given
// fields, with the path of each that is one level down.
func (s Sample) Locate(fields Fields) (_ Fields, ok bool) {
	if s[0].gives(fields) {
		return fields, true
	}
	key, err := fields.Key.Rename(s[0].pathOf)
	if err != nil {
		return fields, false
	}
	located := Fields{Key: key}
	if fields.Value != "" {
		located.Value = s[0].pathOf(fields.Value)
	}
	return located, s[0].gives(located)
}

// gives reports whether the object has a key and a value in the fields.
func (o object) gives(fields Fields) bool {
	_, err := o.appendKey(nil, fields.Key)
	if err == nil && fields.Value != "" {
		_, err = o.get(fields.Value, !fields.Key.IsColumn())
	}
	return err == nil
}
