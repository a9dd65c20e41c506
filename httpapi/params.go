package httpapi

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service"
)

// checkParams applies the rules for query parameters that all routes share. params are those that the handler reads.
func checkParams(r *http.Request, to *route, params []string) error {
	if isRead(r.Method) {
		if !strings.Contains(r.URL.RawQuery, "&") { // Nothing is repeated, so most reads need no parsing here.
			return nil
		}
		return checkRepeats(r.URL.Query(), params)
	}
	query, err := parseQuery(r.URL)
	if err != nil || len(query) == 0 {
		return err
	}
	if err := checkWriteParams(r, to, query, params); err != nil {
		return err
	}
	return checkRepeats(query, params)
}

// requestExpiry returns the expiry time set by the ThunderDB-TTL header or the ttl parameter, or 0 for none. If
// both are present, they must be equal.
func (s *Server) requestExpiry(h http.Header, query url.Values) (int64, error) {
	given := h[requestTTL]
	if asked, ok := query["ttl"]; ok {
		given = append(slices.Clone(given), asked...)
	}
	if len(given) == 0 {
		return 0, nil
	}
	ttl, err := singleValue("conflicting TTLs", given)
	if err != nil {
		return 0, err
	}
	return s.service.Expiry(ttl)
}

// checkNoTTL returns an error if the read of a key has the ttl parameter. The ThunderDB-TTL header is ignored instead,
// because clients may set it on every request.
func checkNoTTL(query url.Values) error {
	for name := range query {
		if strings.EqualFold(name, "ttl") {
			return validate.ErrTTLOnRead
		}
	}
	return nil
}

// singleValue returns the value of a header or parameter that may be repeated. If the values differ, it returns an
// error that starts with fault. given must not be empty.
func singleValue(fault string, given []string) (string, error) {
	for _, again := range given {
		if again != given[0] {
			return "", invalid("%s: %q and %q", fault, given[0], again)
		}
	}
	return given[0], nil
}

// parseCount parses an integer parameter between 1 and limit. It returns absent if the parameter is missing.
func parseCount(query url.Values, name string, absent, limit int) (int, error) {
	if !query.Has(name) {
		return absent, nil
	}
	text := query.Get(name)
	n, err := strconv.Atoi(text)
	switch {
	case (err != nil || n < 1 || n > limit) && limit == math.MaxInt32: // There is no practical upper limit.
		return 0, invalid("%s=%q: want a number from 1", name, text)
	case err != nil || n < 1 || n > limit:
		return 0, invalid("%s=%q: want a number from 1 to %d", name, text, limit)
	}
	return n, nil
}

// parseQuery returns a URL's query parameters, or nil if it has none.
func parseQuery(u *url.URL) (url.Values, error) {
	if u.RawQuery == "" {
		return nil, nil
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, invalid("query: %v", err)
	}
	return query, nil
}

// parseStrictQuery returns a URL's query parameters, and rejects those that are unknown.
func parseStrictQuery(u *url.URL, known ...string) (url.Values, error) {
	query, err := parseQuery(u)
	if err != nil {
		return nil, err
	}
	for name := range query {
		if !slices.Contains(known, name) {
			return nil, invalid("unknown parameter %q: want %s", name, strings.Join(known, ", "))
		}
	}
	return query, nil
}

// parseSwitch parses a boolean parameter, which defaults to false.
func parseSwitch(query url.Values, name string) (bool, error) {
	if !query.Has(name) {
		return false, nil
	}
	text := query.Get(name)
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, invalid("%s=%q: want true or false", name, text)
	}
	return on, nil
}

// The ThunderDB-Consistency header or the consistency parameter sets how many replicas must respond to both reads
// and writes. The parameter r overrides that for reads, and w for writes. The node checks whether that many
// replicas exist.

// parseNeeds returns how many replicas a request requires for reads and writes. It also validates
// ThunderDB-Timeout.
func parseNeeds(h http.Header, query url.Values) (n service.Needs, err error) {
	if _, err := parseTimeout(h); err != nil {
		return n, err
	}
	if n.Read, err = parseLevel(h, query); err != nil {
		return n, err
	}
	n.Write = n.Read
	if len(query) == 0 {
		return n, nil
	}
	if n.Read, err = parseCount(query, "r", n.Read, math.MaxInt32); err == nil {
		n.Write, err = parseCount(query, "w", n.Write, math.MaxInt32)
	}
	return n, err
}

// levelOfParameter normalizes a value of the consistency parameter. It maps names that other databases use, such
// as "strong", to "quorum".
func levelOfParameter(value string) string {
	level := strings.ToLower(value)
	if slices.Contains([]string{"default", "strong", "consistent", "linearizable", "majority"}, level) {
		return string(client.Quorum)
	}
	return level
}

// parseLevel converts a request's consistency level to a kv.Op.Need, or returns 0 if no level is set. Repeated
// levels must be equal.
func parseLevel(h http.Header, query url.Values) (int, error) {
	name := "ThunderDB-Consistency"
	levels := slices.Clip(h[requestConsistency])
	for _, level := range query["consistency"] {
		if level != "" {
			name = "consistency"
			levels = append(levels, levelOfParameter(level))
		}
	}
	if len(levels) == 0 {
		return 0, nil
	}
	level, err := singleValue(name+" is given twice", levels)
	if err != nil {
		return 0, err
	}
	need, known := service.NeedOf(client.Consistency(level))
	if !known {
		return 0, invalid("%s %q: want one, quorum or all", name, level)
	}
	return need, nil
}

// requestNeeds parses a request's query, and returns how many replicas it requires for reads and writes.
func requestNeeds(r *http.Request) (service.Needs, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return service.Needs{}, err
	}
	return parseNeeds(r.Header, query)
}

// bulkNeed returns how many replicas must acknowledge each record of a bulk load. It fails early if there are not
// that many, because the node would otherwise reject every record separately.
func (s *Server) bulkNeed(r *http.Request) (int, error) {
	n, err := requestNeeds(r)
	if err != nil {
		return 0, err
	}
	if current := s.node.Ring(); current != nil && n.Write > current.Copies() {
		return 0, fmt.Errorf("w=%d: %w, which is %d", n.Write, node.ErrBadNeed, current.Copies())
	}
	return n.Write, nil
}

// parseForce parses a request's query, and returns its force parameter.
func parseForce(r *http.Request) (bool, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return false, err
	}
	return parseSwitch(query, "force")
}
