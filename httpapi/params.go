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
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/node"
)

// requestExpiry returns the expiry that a request asks for by header, by
// parameter, or by both alike; 0 is never.
func (s *Server) requestExpiry(h http.Header, query url.Values) (int64, error) {
	given := h[requestTTL]
	if asked, ok := query["ttl"]; ok {
		given = append(slices.Clone(given), asked...)
	}
	if len(given) == 0 {
		return 0, nil
	}
	ttl, err := alike("conflicting TTLs", given)
	if err != nil {
		return 0, err
	}
	return s.service.Expiry(ttl)
}

// alike returns the value of what is given once, or several times alike; else an error that
// begins with fault.
func alike(fault string, given []string) (string, error) {
	for _, again := range given {
		if again != given[0] {
			return "", invalid("%s: %q and %q", fault, given[0], again)
		}
	}
	return given[0], nil
}

// parseCount returns a parameter that counts from 1 to limit, or absent where
// it is not given.
func parseCount(query url.Values, name string, absent, limit int) (int, error) {
	given, ok := query[name]
	if !ok {
		return absent, nil
	}
	text, err := alike(name+" is given twice", given)
	if err != nil {
		return 0, err
	}
	n, err := strconv.Atoi(text)
	switch {
	case (err != nil || n < 1 || n > limit) && limit == math.MaxInt32: // as good as none
		return 0, invalid("%s=%q: want a number from 1", name, text)
	case err != nil || n < 1 || n > limit:
		return 0, invalid("%s=%q: want a number from 1 to %d", name, text, limit)
	}
	return n, nil
}

// parseQuery returns the parameters of a request, nil where there are none.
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

// parseSwitch returns a parameter that is true or false, and false where it is absent.
func parseSwitch(query url.Values, name string) (bool, error) {
	if !query.Has(name) {
		return false, nil
	}
	text, err := alike(name+" is given twice", query[name])
	if err != nil {
		return false, err
	}
	on, err := strconv.ParseBool(text)
	if err != nil {
		return false, invalid("%s=%q: want true or false", name, text)
	}
	return on, nil
}

// How many replicas must take part is asked for by the header
// ThunderDB-Consistency or the parameter consistency, for whatever the request does, or by
// the parameters r for what it reads and w for what it writes, which win over both.
// Whether there are as many replicas is for the node to judge.

// parseNeeds returns what a request asks for. Its error is also that of a timeout.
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

// levelOfParameter returns the level that a value of the parameter consistency means. It accepts the
// names that other stores have for the default guarantee.
func levelOfParameter(value string) string {
	level := strings.ToLower(value)
	if slices.Contains([]string{"default", "strong", "consistent", "linearizable", "majority"}, level) {
		return string(client.Quorum)
	}
	return level
}

// parseLevel returns the need of a request's level, which may be given several times
// alike, and 0 if it has none.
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
	level, err := alike(name+" is given twice", levels)
	if err != nil {
		return 0, err
	}
	need, known := service.NeedOf(client.Consistency(level))
	if !known {
		return 0, invalid("%s %q: want one, quorum or all", name, level)
	}
	return need, nil
}

// requestNeeds is parseNeeds of a request that has no other parameters.
func requestNeeds(r *http.Request) (service.Needs, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return service.Needs{}, err
	}
	return parseNeeds(r.Header, query)
}

// bulkNeed returns the need of a bulk load's records. The node would refuse
// each of them by itself, where there are not as many replicas.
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

// parseForce returns the parameter force of a request that has no others.
func parseForce(r *http.Request) (bool, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return false, err
	}
	return parseSwitch(query, "force")
}
