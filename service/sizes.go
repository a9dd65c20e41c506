package service

import (
	"errors"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/shorten"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
)

// Sizes is what the services of a node share about size limits. It counts and logs the requests that
// exceed one, because many clients hide such errors. It is safe for concurrent use.
type Sizes struct {
	// Automatic returns the value limit that the cluster allows now. It is nil if the limit is configured.
	Automatic func() int
	Logger    hclog.Logger

	// refused counts the refusals by any limit, and values those by the value limit.
	refused, values atomic.Int64
	lastValue       atomic.Int64 // in Unix milliseconds
	throttle        logthrottle.Throttle
}

// Note records an error that a client gets, if it is a refusal by size. source names the front end.
func (z *Sizes) Note(source string, err error) {
	if err == nil || !refusesSize(validate.Cause(err)) {
		return
	}
	if ExceedsValueLimit(err) {
		z.lastValue.Store(time.Now().UnixMilli())
		z.values.Add(1)
	}
	if total := z.refused.Add(1); z.throttle.Allow(source) {
		z.Logger.Warn("refused a request that exceeds a size limit", "source", source, "error", shorten.Text(err.Error()), "total", total)
	}
}

// Refusals returns how many requests were refused by any size limit.
func (z *Sizes) Refusals() int64 { return z.refused.Load() }

// ValueRefusals returns how many requests were refused by the value limit, and when the last was.
func (z *Sizes) ValueRefusals() (count int64, last time.Time) {
	count = z.values.Load()
	if count > 0 {
		last = time.UnixMilli(z.lastValue.Load())
	}
	return count, last
}

// sizeReply matches the error replies about size. They may have come from another node or through a script, as text only.
var sizeReply = regexp.MustCompile(`^ERR .*(exceeds maximum allowed size|would exceed --max-value|(transaction|bytes|collection) is too large|` +
	`is longer than 1024 bytes|not enough memory|the pipeline exceeds)`)

func refusesSize(err error) bool {
	for _, class := range [...]error{client.ErrTooLarge, kv.ErrTooLarge, work.ErrTooLarge, validate.ErrLongKey, ingest.ErrLongLine} {
		if errors.Is(err, class) {
			return true
		}
	}
	_, isReply := errors.AsType[resp.Error](err)
	return (isReply || errors.Is(err, ErrFailed)) && sizeReply.MatchString(err.Error())
}

// valueText matches those errors about size that the value limit causes. From another node or through a script, an
// error keeps only its text and a class that all limits share.
var valueText = regexp.MustCompile(`the value (would have|of) \d+ bytes|above the value limit|an element of |an argument has \d+ bytes|` +
	`would exceed --max-value|\(proto-max-bulk-len\)($| script:)`)

// ExceedsValueLimit reports whether an error is a refusal by a limit that --max-value raises.
func ExceedsValueLimit(err error) bool {
	err = validate.Cause(err)
	if errors.Is(err, validate.ErrLargeValue) || errors.Is(err, ingest.ErrLongLine) {
		return true
	}
	return refusesSize(err) && valueText.MatchString(err.Error())
}

// MaxValue returns the value limit that is in effect. Limits.Value is its upper bound.
func (s *Service) MaxValue() int {
	if s.Sizes.Automatic == nil {
		return s.Value
	}
	return min(s.Value, s.Sizes.Automatic())
}
