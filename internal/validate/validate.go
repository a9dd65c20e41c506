// Package validate checks the keys, content types and TTLs in client requests.
package validate

import (
	"errors"
	"fmt"
	"strconv"
	"time"
)

// MaxContentType is the length limit of a media type, in bytes.
const MaxContentType = 255

const maxTTL = 100 * 365 * 24 * time.Hour

// Key returns an error for a key that is empty or longer than limit.
func Key(key []byte, limit int) error {
	switch {
	case len(key) == 0:
		return errors.New("the key is empty")
	case len(key) > limit:
		return fmt.Errorf("the key has %d bytes, the limit is %d", len(key), limit)
	}
	return nil
}

// ContentType returns an error for a media type that could not be returned unchanged in a
// header. That includes the reserved types of collections and claims.
func ContentType(text string) error {
	if len(text) > MaxContentType {
		return fmt.Errorf("the content type has %d bytes, the limit is %d", len(text), MaxContentType)
	}
	for i := range len(text) {
		if text[i] < ' ' || text[i] > '~' {
			return fmt.Errorf("the content type has byte %#02x, want printable ASCII", text[i])
		}
	}
	return nil
}

// ParseDuration accepts a Go duration or an integer number of seconds.
func ParseDuration(text string) (time.Duration, error) {
	if seconds, err := strconv.ParseUint(text, 10, 32); err == nil {
		return time.Duration(seconds) * time.Second, nil
	}
	return time.ParseDuration(text)
}

// ParseTTL returns a TTL of at least a millisecond.
func ParseTTL(text string) (time.Duration, error) {
	ttl, err := ParseDuration(text)
	if err != nil || ttl <= 0 || ttl > maxTTL {
		return 0, fmt.Errorf("ttl %q: want a duration above zero and up to 100 years, such as 60s or 12h", text)
	}
	return max(ttl, time.Millisecond), nil
}
