package service

import (
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

var errBadETag = validate.Invalid(`want * or a list of entity tags in double quotes`)

// ParseETags returns the versions in a list of entity tags. If strong is set, it skips weak tags. any is true if
// the list is "*".
func ParseETags(lines []string, strong bool) (versions []kv.Version, any bool, err error) {
	list := strings.Join(lines, ",")
	if strings.Trim(list, " \t") == "*" {
		return nil, true, nil
	}
	found := false
	for rest := strings.TrimLeft(list, " \t,"); rest != ""; {
		tag, weak, after, ok := cutTag(rest)
		if !ok {
			return nil, false, errBadETag
		}
		found = true
		// ParseVersion accepts only the canonical form, so comparing versions is the same as comparing tags.
		if v, err := kv.ParseVersion(tag); err == nil && (!weak || !strong) {
			versions = append(versions, v)
		}
		trimmed := strings.TrimLeft(after, " \t")
		if trimmed != "" && trimmed[0] != ',' {
			return nil, false, errBadETag
		}
		rest = strings.TrimLeft(trimmed, " \t,")
	}
	if !found {
		return nil, false, errBadETag
	}
	return versions, false, nil
}

// cutTag parses the entity tag at the start of s. It returns the text between the quotes, and the rest of s.
func cutTag(s string) (tag string, weak bool, after string, ok bool) {
	s, weak = strings.CutPrefix(s, "W/")
	if s == "" || s[0] != '"' {
		return "", false, "", false
	}
	tag, after, ok = strings.Cut(s[1:], `"`)
	for i := range len(tag) {
		if c := tag[i]; c <= ' ' || c == 0x7f {
			return "", false, "", false
		}
	}
	return tag, weak, after, ok
}
