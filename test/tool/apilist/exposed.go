package main

import (
	"go/types"
	"regexp"
	"slices"
	"strings"
)

// qualifiedName matches a type's name with the path of its package, which is the first group.
var qualifiedName = regexp.MustCompile(`(\w[\w./-]*)\.\w+`)

// privateTypes returns the types that t is or mentions, and that belong to a package of the module which is not public.
// Their paths are relative to the module.
func privateTypes(module string, public []string, t types.Type) (found []string) {
	text := types.Unalias(t).String()
	if _, isStruct := t.Underlying().(*types.Struct); !isStruct { // A struct's exported fields are checked as names of their own.
		text += " " + t.Underlying().String()
	}
	for _, match := range qualifiedName.FindAllStringSubmatch(text, -1) {
		relative, isOwn := strings.CutPrefix(match[0], module+"/")
		if isOwn && !slices.Contains(public, match[1]) {
			found = append(found, relative)
		}
	}
	return found
}
