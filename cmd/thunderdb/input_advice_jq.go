package main

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/rawjson"
	"github.com/thunderdb/thunderdb/internal/ingest/jsonfile"
)

// keyedAdvice returns the pipeline that imports the members of an object as records. It returns nil if k is nil, or if
// the selected fields do not fit them.
func (in *input) keyedAdvice(k *jsonfile.Keyed) *importAdvice {
	if k == nil {
		return nil
	}
	a := &importAdvice{
		text:  "the records of " + in.name + " are the members of an object, not a list",
		flags: map[string]string{"records": "", "format": "json"},
	}
	var filters []string
	if len(k.Path) > 0 {
		filters = append(filters, jqPath(k.Path))
		a.text += " (the command below reads nothing outside " + jqPath(k.Path) + ")"
	}
	switch fields := in.selected.Fields; {
	case fields.Key == nil:
		a.text += "; to store each under its name, select that object with jq"
		a.flags["format"] = string(jsonfile.Object)
	case k.HasFields(fields):
		a.text += "; list them with jq"
		filters = append(filters, ".[]")
		if k.IsMixed {
			filters = append(filters, "objects")
		}
		maps.Copy(a.flags, in.nestedFlags(k.Sample))
	case k.NameField(fields) != "":
		name := k.NameField(fields)
		a.text += fmt.Sprintf("; if their names are meant by %q, add that field with jq", name)
		filters = append(filters, "to_entries[]", "{"+jqString(name)+": .key} + (.value | objects)")
	default:
		return nil
	}
	if k.HasLongNumbers() {
		a.text += " 1.7 or later, because earlier versions would round the long numbers in this file"
	}
	a.pipeline = append(slices.Clone(in.decoders), "jq -c "+shellQuote(strings.Join(filters, " | ")))
	return a
}

var jqIdentifier = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// jqPath returns the filter that selects nested members.
func jqPath(names []string) string {
	var path strings.Builder
	for _, name := range names {
		if !jqIdentifier.MatchString(name) {
			name = jqString(name)
		}
		path.WriteString("." + name)
	}
	return path.String()
}

func jqString(text string) string {
	return `"` + string(rawjson.AppendEscaped(nil, []byte(text))) + `"`
}

// pipeInto returns a suggested command with a pipeline before it, whose first program reads a file.
func pipeInto(suggestion string, pipeline []string, file string) string {
	if strings.HasPrefix(file, "-") && file != "-" {
		file = "./" + file
	}
	pipeline = slices.Clone(pipeline)
	if file != "-" {
		pipeline[0] += " " + shellQuote(file)
	}
	return strings.Replace(suggestion, suggestionStart, "  "+strings.Join(pipeline, " | ")+pipedSuggestion, 1)
}
