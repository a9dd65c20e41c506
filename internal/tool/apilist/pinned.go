package main

import (
	_ "embed"
	"go/types"
	"regexp"
	"strings"
)

// pinnedTypes lists the internal types that exported signatures already contain. They can be neither moved nor
// renamed, so the list must not grow.
//
//go:embed pinned.txt
var pinnedTypes string

var internalName = regexp.MustCompile(`\w[\w./-]*/internal(/[\w/]+)?\.\w+`)

// internalTypes returns the internal types that t is or mentions, with paths relative to the module.
func internalTypes(module string, t types.Type) (found []string) {
	text := types.Unalias(t).String()
	if _, isStruct := t.Underlying().(*types.Struct); !isStruct && !internalName.MatchString(text) {
		text = t.Underlying().String() // A struct's exported fields are checked as names of their own.
	}
	for _, name := range internalName.FindAllString(text, -1) {
		if relative, isOwn := strings.CutPrefix(name, module+"/"); isOwn {
			found = append(found, relative)
		}
	}
	return found
}
