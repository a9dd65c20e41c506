package peer

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

// The circuit breaker's initial and maximum backoff.
const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
)

// circuit is a circuit breaker for a peer. After a failure it rejects calls for a period that doubles with each
// further failure, and then allows one attempt. Any reply closes it. The zero value is closed.
type circuit struct {
	err      error // the last failure; nil while closed
	failures int   // number of failures since the last reply
	until    time.Time
}

// refuses returns the last failure during the backoff period, or nil if an attempt is allowed.
func (c *circuit) refuses(now time.Time) error {
	if now.Before(c.until) {
		return c.err
	}
	return nil
}

// failed opens the circuit. jitter is a random number in [0,1) that shortens the backoff by up to half, so that
// nodes do not all retry at the same time.
func (c *circuit) failed(now time.Time, err error, jitter float64) {
	c.err = err
	wait := sleep.Backoff{First: minBackoff, Max: maxBackoff}.Delay(c.failures)
	c.failures++
	c.until = now.Add(wait - time.Duration(jitter*float64(wait)/2))
}

// answered closes the circuit.
func (c *circuit) answered() {
	*c = circuit{}
}
