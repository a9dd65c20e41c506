package httpapi

import (
	"fmt"
	"net/http"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service"
)

// Preconditions follow RFC 9110, sections 8.8.3 and 13:
//
//   - If-Match uses strong comparison, so a weak tag matches nothing. restoreETags makes an exception.
//   - If-None-Match uses weak comparison, so W/"v" matches "v".
//   - A well-formed tag that is not a ThunderDB version matches nothing.
//   - A header that is neither a list of tags nor a single * is rejected.
//   - If-Match is evaluated before If-None-Match.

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
		c.Match, c.MatchAny, err = service.ParseETags(match, true)
		if err != nil {
			return false, fmt.Errorf("If-Match: %w", err)
		}
	}
	if noneMatches {
		c.NoneMatch, c.NoneMatchAny, err = service.ParseETags(none, false)
		if err != nil {
			return false, fmt.Errorf("If-None-Match: %w", err)
		}
	}
	return true, nil
}
