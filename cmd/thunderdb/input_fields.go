package main

import (
	"regexp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/shellword"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// This file finds the fields of JSON objects that advice names.

// identifier matches the path of a field whose name says that it identifies its object, such as properties.id or _id.$oid.
var identifier = regexp.MustCompile(`(?i)(^|\.)([_@]?id|uuid|key)(\.\$\w+)?$`)

func describeFields(sample jsonfile.Sample) string {
	paths := sample.Paths()
	if len(paths) == 0 {
		return "no fields"
	}
	return "the fields " + ingest.QuoteNames(paths)
}

// keyFlag returns the flag that selects an identifier which differs in all objects. If there is none, it leaves the field
// to the user. A database's own identifier comes first, and then the least nested one.
func keyFlag(sample jsonfile.Sample) string {
	const mostTried = 100
	paths := sample.Paths()
	unique := slices.DeleteFunc(slices.Clone(paths[:min(len(paths), mostTried)]), func(path string) bool {
		return !identifier.MatchString(path) || !identifies(sample, "{"+path+"}")
	})
	rank := func(path string) int {
		if strings.HasPrefix(path, "_id") {
			return -1
		}
		return strings.Count(path, ".")
	}
	slices.SortStableFunc(unique, func(a, b string) int { return rank(a) - rank(b) })
	switch {
	case len(unique) == 0 && strings.Contains(strings.Join(paths, ""), "."):
		return "--key-template " + shellword.Quote("{FIELD}")
	case len(unique) == 0:
		return "--key-column FIELD"
	case strings.Contains(unique[0], "."):
		return "--key-template " + shellword.Quote("{"+unique[0]+"}")
	}
	return "--key-column " + shellword.Quote(unique[0])
}

// identifies reports whether a template is valid, and gives each object its own key.
func identifies(sample jsonfile.Sample, template string) bool {
	key, err := ingest.ParseTemplate(template)
	return err == nil && sample.Identifies(key)
}

// pathsOf returns the paths that a selected name may mean: itself, or else those that end or start with it.
func pathsOf(name string, paths []string) []string {
	if slices.Contains(paths, name) {
		return []string{name}
	}
	return slices.DeleteFunc(slices.Clone(paths), func(path string) bool {
		return !strings.HasSuffix(path, "."+name) && !strings.HasPrefix(path, name+".")
	})
}

// locatedIn returns the selection that reaches the same fields in the objects, even if they are nested. ok is false if the
// objects lack a field of the key, or have it in several places.
func (s jsonSelection) locatedIn(sample jsonfile.Sample) (_ jsonSelection, ok bool) {
	paths := sample.Paths()
	for _, name := range s.Key.Names() {
		found := pathsOf(name, paths)
		if len(found) != 1 {
			return s, false
		}
		s.template = strings.ReplaceAll(s.template, "{"+name+"}", "{"+found[0]+"}")
	}
	if found := pathsOf(s.Value, paths); len(found) == 1 && strings.HasSuffix(found[0], "."+s.Value) {
		s.Value = found[0]
	}
	if s.Key.IsColumn() && !strings.Contains(s.template+s.Value, ".") {
		return s, sample[:1].Identifies(s.Key)
	}
	key, err := ingest.ParseTemplate(s.template)
	s.Key = key
	return s, err == nil && sample[:1].Identifies(key)
}

// flags returns the flags that select the key and the value.
func (s jsonSelection) flags() string {
	flags := "--key-template " + shellword.Quote(s.template)
	if s.Key.IsColumn() {
		flags = "--key-column " + shellword.Quote(s.Key.Names()[0])
	}
	if s.Value != "" {
		flags += " --value-column " + shellword.Quote(s.Value)
	}
	return flags
}

// fitsMembers reports whether several members of an input's first object, which has these paths, have the field of the key.
func (s jsonSelection) fitsMembers(paths []string) bool {
	if s.Key == nil {
		return false
	}
	name := s.Key.Names()[0]
	found := slices.DeleteFunc(pathsOf(name, paths), func(path string) bool { return strings.HasPrefix(path, name+".") })
	return len(found) > 1
}
