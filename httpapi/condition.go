package httpapi

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

// Preconditions follow RFC 9110, sections 8.8.3 and 13:
//
//   - If-Match uses strong comparison, so a weak tag matches nothing. restoreETags makes an exception.
//   - If-None-Match uses weak comparison, so W/"v" matches "v".
//   - A well-formed tag that is not a ThunderDB version matches nothing.
//   - A header that is neither a list of tags nor a single * is rejected.
//   - If-Match is evaluated before If-None-Match.

var errBadETag = invalid(`want * or a list of entity tags in double quotes`)

// parseCondition sets c to the preconditions of a request and reports whether
// it has any.
func parseCondition(h http.Header, c *kv.Condition) (bool, error) {
	match, matches := h["If-Match"]
	none, noneMatches := h["If-None-Match"]
	if !matches && !noneMatches {
		return false, nil
	}
	*c = kv.Condition{Matches: matches}
	var err error
	if matches {
		if c.Match, c.MatchAny, err = parseTags(match, true); err != nil {
			return false, fmt.Errorf("If-Match: %w", err)
		}
	}
	if noneMatches {
		if c.NoneMatch, c.NoneMatchAny, err = parseTags(none, false); err != nil {
			return false, fmt.Errorf("If-None-Match: %w", err)
		}
	}
	return true, nil
}

// parseTags returns the versions in a list of entity tags. If strong is set, it skips weak tags. any is true if
// the list is "*".
func parseTags(lines []string, strong bool) (versions []kv.Version, any bool, err error) {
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
