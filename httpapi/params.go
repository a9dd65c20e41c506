package httpapi

import (
	"fmt"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/thunderdb/thunderdb/internal/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// checkKey returns an error for a key that is empty or too long.
func (l *Limits) checkKey(key []byte) error {
	return badRequest(validate.Key(key, l.Key))
}

// checkContentType returns an error for a media type that could not be sent
// back in a header as it came.
func checkContentType(text string) error {
	return badRequest(validate.ContentType(text))
}

// parseTTL returns a TTL given as a duration.
func parseTTL(text string) (time.Duration, error) {
	ttl, err := validate.ParseTTL(text)
	return ttl, badRequest(err)
}

// expiryOf returns the expiry of what lives for ttl from now on.
func (s *Server) expiryOf(ttl string) (int64, error) {
	d, err := parseTTL(ttl)
	if err != nil {
		return 0, err
	}
	return expiry(s.now().Add(d))
}

// The first and the last expiry that are taken, in Unix milliseconds. 0 is never; and
// a year of five digits is no time to RFC 3339, so that nobody could read it back.
const (
	minExpiry = 1
	maxExpiry = 253402300799999 // 9999-12-31T23:59:59.999Z
)

// expiry returns t as kv.Entry has it.
func expiry(t time.Time) (int64, error) {
	expires := t.UnixMilli()
	if expires < minExpiry || expires > maxExpiry {
		return 0, invalid("want a time after 1970-01-01T00:00:00Z and before the year 10000 in UTC")
	}
	return expires, nil
}

// expiryTime is the inverse of expiry. What an entry has is not always what was taken
// here: a store or a peer may hand over any number, and answers have to do with it.
func expiryTime(expires int64) time.Time {
	return time.UnixMilli(min(max(expires, minExpiry), maxExpiry)).UTC()
}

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
	return s.expiryOf(ttl)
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
	on, err := strconv.ParseBool(query.Get(name))
	if err != nil {
		return false, invalid("%s=%q: want true or false", name, query.Get(name))
	}
	return on, nil
}

// How many replicas must take part is asked for by the header
// ThunderDB-Consistency, for whatever the request does, or by the parameters r
// for what it reads and w for what it writes, which win over the header.
// Whether there are as many replicas is for the node to judge.

// needs is the kv.Op.Need of what a request does.
type needs struct{ read, write int }

// of returns the need of an operation.
func (n needs) of(verb kv.Verb) int {
	if verb.IsWrite() {
		return n.write
	}
	return n.read
}

// set gives operations their need.
func (n needs) set(ops []kv.Op) {
	if n == (needs{}) {
		return
	}
	for i := range ops {
		ops[i].Need = n.of(ops[i].Verb)
	}
}

// parseNeeds returns what a request asks for. Its error is also that of a timeout.
func parseNeeds(h http.Header, query url.Values) (n needs, err error) {
	if _, err := parseTimeout(h); err != nil {
		return n, err
	}
	if levels, ok := h[requestConsistency]; ok {
		if n.read, err = parseLevel(levels); err != nil {
			return n, err
		}
		n.write = n.read
	}
	if len(query) == 0 {
		return n, nil
	}
	if n.read, err = parseCount(query, "r", n.read, math.MaxInt32); err == nil {
		n.write, err = parseCount(query, "w", n.write, math.MaxInt32)
	}
	return n, err
}

// parseLevel returns the need of a level, which may be given several times
// alike.
func parseLevel(levels []string) (int, error) {
	level, err := alike("ThunderDB-Consistency is given twice", levels)
	if err != nil {
		return 0, err
	}
	switch level {
	case "one":
		return 1, nil
	case "quorum":
		return 0, nil
	case "all":
		return kv.All, nil
	}
	return 0, invalid("ThunderDB-Consistency %q: want one, quorum or all", level)
}

// requestNeeds is parseNeeds of a request that has no other parameters.
func requestNeeds(r *http.Request) (needs, error) {
	query, err := parseQuery(r.URL)
	if err != nil {
		return needs{}, err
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
	if current := s.node.Ring(); current != nil && n.write > current.Copies() {
		return 0, fmt.Errorf("w=%d: %w, which is %d", n.write, node.ErrBadNeed, current.Copies())
	}
	return n.write, nil
}
