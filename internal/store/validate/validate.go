// Package validate checks the keys, values, content types and TTLs in client requests. Its errors
// match those of package client.
package validate

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timespan"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Length limits, in bytes.
const (
	MaxKey         = 1024 // by default
	MaxContentType = 255  // RFC 6838, section 4.2, allows 127 for each of its two names
)

// requestError is an error in a request. Its text does not repeat that of its class.
type requestError struct {
	class error
	text  string
	cause error // see Cause
}

func (e *requestError) Error() string { return e.text }
func (e *requestError) Unwrap() error { return e.class }

// Errorf returns an error that matches class, which package errclass must know, and has only the given text.
func Errorf(class error, format string, args ...any) error {
	return &requestError{class: class, text: fmt.Sprintf(format, args...)}
}

// Invalid is Errorf for client.ErrBadRequest.
func Invalid(format string, args ...any) error { return Errorf(client.ErrBadRequest, format, args...) }

// BadRequest makes an error match client.ErrBadRequest, unless it is nil or already has a class.
func BadRequest(err error) error {
	if _, classified := errors.AsType[*requestError](err); classified || err == nil || errors.Is(err, client.ErrForbidden) || errors.Is(err, client.ErrOverloaded) {
		return err
	}
	return &requestError{client.ErrBadRequest, err.Error(), err}
}

// Cause returns the error whose class BadRequest has hidden, or else err.
func Cause(err error) error {
	if e, ok := errors.AsType[*requestError](err); ok && e.cause != nil {
		return e.cause
	}
	return err
}

// ErrLargeValue is matched by the error for a request above the value limit, or above a limit that follows from it.
var ErrLargeValue = fmt.Errorf("%w: the value limit is exceeded", client.ErrTooLarge)

// TooLarge returns the error for something above a limit in bytes. class is ErrLargeValue or client.ErrTooLarge. size is
// negative if it is unknown.
func TooLarge(class error, what string, size int64, limit int) error {
	if size < 0 {
		return Errorf(class, "the %s is above the limit of %d bytes", what, limit)
	}
	return Errorf(class, "the %s of %d bytes is above the limit of %d bytes", what, size, limit)
}

// LongKeyAdvice ends the error for a key above the limit, in every protocol.
const LongKeyAdvice = "use a hash of it as the key, such as its SHA-256"

// ErrLongKey is matched by the error for a key above the limit.
var ErrLongKey = fmt.Errorf("%w: the key is too long", client.ErrBadRequest)

// Key returns an error for a key that is empty or longer than limit.
func Key(key []byte, limit int) error {
	switch {
	case len(key) == 0:
		return Invalid("the key is empty")
	case len(key) > limit:
		return Errorf(ErrLongKey, "the key has %d bytes, the limit is %d; %s", len(key), limit, LongKeyAdvice)
	}
	return nil
}

// Value returns an error for a value that is longer than limit.
func Value(value []byte, limit int) error {
	if len(value) > limit {
		return TooLarge(ErrLargeValue, "value", int64(len(value)), limit)
	}
	return nil
}

// ContentType returns an error for a media type that an HTTP header cannot hold. That includes the
// reserved types of collections and claims, which start with NUL.
func ContentType(text string) error {
	switch {
	case len(text) > MaxContentType:
		return Invalid("the content type has %d bytes, the limit is %d", len(text), MaxContentType)
	case !httpguts.ValidHeaderFieldValue(text):
		return Invalid("the content type %q has a control character", text)
	}
	return nil
}

// ErrTTLType is the error for a ttl in JSON that is neither a string nor a number.
var ErrTTLType = errors.New(`want a number of seconds, or a string such as "12h"`)

// ErrTTLOnRead is the error for a read that is given a TTL, which it would not renew.
var ErrTTLOnRead = Invalid("a read does not renew a TTL; to read a key and renew its TTL, run the command GETEX")

// ParseTTL returns a TTL of at least a millisecond. text is as for [timespan.Parse].
func ParseTTL(text string) (time.Duration, error) {
	ttl, err := timespan.Parse(text)
	if err != nil {
		return 0, Invalid("ttl %q: %v", text, err)
	}
	if ttl <= 0 {
		return 0, Invalid("ttl %q: want a duration above zero", text)
	}
	return max(ttl, time.Millisecond), nil
}

// The range of expiries, in Unix milliseconds. 0 means never, and RFC 3339 has no year after 9999.
const (
	minExpiry = 1
	maxExpiry = 253402300799999
)

// Expiry returns a time as kv.Entry.Expires.
func Expiry(t time.Time) (int64, error) {
	expires := t.UnixMilli()
	if expires < minExpiry || expires > maxExpiry {
		return 0, Invalid("want a time after 1970-01-01T00:00:00Z and before the year 10000 in UTC")
	}
	return expires, nil
}

// ExpiryTime is the inverse of Expiry. It clamps to that range, because Redis commands can set any expiry.
func ExpiryTime(expires int64) time.Time {
	return time.UnixMilli(min(max(expires, minExpiry), maxExpiry)).UTC()
}

// Database parses the number of a database.
func Database(text string) (namespace.ID, error) {
	db, err := strconv.ParseUint(text, 10, 8)
	if err != nil || db >= namespace.Databases {
		return 0, Invalid("db %q: want a number from 0 to %d", text, namespace.Databases-1)
	}
	return namespace.ID(db), nil
}
