package redisapi

import (
	"regexp"
	"strings"
	"sync"
)

const maxErrorCodes = 128

var errorCodePattern = regexp.MustCompile(`^\w{1,32}$`)

// errorCodes limits the codes under which errors are counted, because a script can start its error with any word.
// It is safe for concurrent use.
type errorCodes struct {
	mu   sync.Mutex // guards seen
	seen map[string]bool
}

// label returns the code itself, or ERR if the code is malformed or there are already too many others.
func (c *errorCodes) label(code string) string {
	switch code { // Alerts depend on these, so they are exempt from the limit.
	case "ERR", "NOPERM", "CLUSTERDOWN", "LOADING", "NOREPLICAS", "OOM", "TRYAGAIN", "UNAVAILABLE", "UNCERTAIN":
		return code
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.seen[code] {
		return code
	}
	if len(c.seen) == maxErrorCodes || !errorCodePattern.MatchString(code) {
		return "ERR"
	}
	if c.seen == nil {
		c.seen = map[string]bool{}
	}
	c.seen[strings.Clone(code)] = true
	return code
}
