package main

import (
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/spelling"
)

// typoQuestion returns a suffix for an error, such as ": did you mean get?", with the names that typed is a typo or an
// abbreviation of. It returns "" if there are none. dashes goes before each name.
func typoQuestion(typed string, names []string, dashes string) string {
	var similar []string
	for _, name := range names {
		if mayMean(strings.ToLower(typed), name) {
			similar = append(similar, dashes+name)
		}
	}
	if len(similar) == 0 {
		return ""
	}
	return ": did you mean " + strings.Join(similar, " or ") + "?"
}

// mayMean reports whether typed is the start of name, name with a short ending, or a typo of it. A wider match would
// find a name for most short words.
func mayMean(typed, name string) bool {
	ending, hasEnding := strings.CutPrefix(typed, name)
	isShort := len(name) < 4
	switch {
	case typed == name:
		return true
	case len(typed) < 2:
		return false
	case strings.HasPrefix(name, typed):
		return true
	case hasEnding && !isShort:
		return len(ending) <= 2
	case typed[0] != name[0] && len(name) < 6: // patch is no typo of watch.
		return !isShort && typed == name[1:]
	}
	return spelling.IsTypo(typed, name)
}
