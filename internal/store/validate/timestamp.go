package validate

import (
	"errors"
	"strings"
	"time"
)

// Timestamp parses an RFC 3339 time. As SQL databases and many languages print it, it may have a space for
// the T, and a zone such as +01, +0100 or UTC. A time without a zone is ambiguous, and an error.
func Timestamp(text string) (time.Time, error) {
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, nil
	}
	text = strings.ToUpper(strings.TrimSpace(text))
	for _, local := range []string{time.DateTime, "2006-01-02T15:04:05"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " UTC"} {
			if at, err := time.Parse(local+zone, text); err == nil {
				return at, nil
			}
		}
		if _, err := time.Parse(local, text); err == nil {
			return time.Time{}, errors.New("the time has no zone; add Z for UTC, or an offset such as +01:00")
		}
	}
	return time.Time{}, errors.New("want an RFC 3339 timestamp")
}
