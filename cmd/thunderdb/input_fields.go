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

// anyKeyFlag stands for the key's flag if no field is evidently the key.
const anyKeyFlag = "--key-column or --key-template"

// identifier matches the path of a field whose name says that it identifies its object, such as properties.id or _id.$oid.
var identifier = regexp.MustCompile(`(?i)(^|\.)([_@]?id|uuid|key)(\.\$\w+)?$`)

func describeFields(sample jsonfile.Sample) string {
	paths := sample.Paths()
	if len(paths) == 0 {
		return "no fields"
	}
	return "the fields " + ingest.QuoteNames(paths)
}

// uniqueKeyFlag returns the flag that selects an identifier, or else the only field that differs in all objects. It
// returns "" if there is neither.
func uniqueKeyFlag(sample jsonfile.Sample) string {
	const mostTried = 100
	paths := sample.Paths()
	unique := slices.DeleteFunc(paths[:min(len(paths), mostTried)], func(path string) bool { return !identifies(sample, "{"+path+"}") })
	if named := slices.DeleteFunc(slices.Clone(unique), func(path string) bool { return !identifier.MatchString(path) }); len(named) > 0 {
		unique = []string{slices.MinFunc(named, func(a, b string) int { return strings.Count(a, ".") - strings.Count(b, ".") })}
	}
	switch {
	case len(unique) != 1:
		return ""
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

// flagsFor returns the flags that reach the selected fields in the objects, or "" if the present ones do. ok is false if
// the objects lack a field of the key, or have it in several places.
func (s jsonSelection) flagsFor(sample jsonfile.Sample) (flags string, ok bool) {
	paths := sample.Paths()
	template := s.template
	for _, name := range s.Key.Names() {
		found := pathsOf(name, paths)
		if len(found) != 1 {
			return "", false
		}
		template = strings.ReplaceAll(template, "{"+name+"}", "{"+found[0]+"}")
	}
	value := s.Value
	if found := pathsOf(value, paths); len(found) == 1 && !strings.HasPrefix(found[0], value+".") {
		value = found[0]
	}
	needsTemplate := s.Key.IsColumn() && strings.Contains(template+value, ".")
	switch {
	case !identifies(sample[:1], template):
		return "", false
	case template == s.template && value == s.Value && !needsTemplate:
		return "", true
	case value == "":
		return "--key-template " + shellword.Quote(template), true
	}
	return "--key-template " + shellword.Quote(template) + " --value-column " + shellword.Quote(value), true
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
