package main

import "strings"

// typoQuestion returns a suffix for an error, such as ": did you mean get?", with the names that typed is a typo or an
// abbreviation of. It returns "" if there are none. dashes goes before each name.
func typoQuestion(typed string, names []string, dashes string) string {
	var similar []string
	for _, name := range names {
		if isTypo(strings.ToLower(typed), name) {
			similar = append(similar, dashes+name)
		}
	}
	if len(similar) == 0 {
		return ""
	}
	return ": did you mean " + strings.Join(similar, " or ") + "?"
}

// isTypo reports whether typed is the start of name, adds a short ending to it, or has one letter too many, missing,
// wrong or swapped. A wider match would find a name for most short words.
func isTypo(typed, name string) bool {
	same := 0
	for same < min(len(typed), len(name)) && typed[same] == name[same] {
		same++
	}
	isShort := len(name) < 4
	switch {
	case typed == name:
		return true
	case len(typed) < 2:
		return false
	case same == 0 && len(name) < 6: // patch is no typo of watch.
		return !isShort && typed == name[1:]
	case same == len(typed):
		return true
	case same == len(name) && isShort:
		return len(typed) == same+1
	case same == len(name):
		return len(typed) <= same+2
	}
	typed = typed[same:]
	name = name[same:]
	isSwapped := len(name) > 1 && typed == name[1:2]+name[:1]+name[2:]
	return typed[1:] == name || typed == name[1:] || typed[1:] == name[1:] || isSwapped
}
