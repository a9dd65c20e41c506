package socket

import (
	"context"
	"net"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

const (
	// quietAfter is how long a connection must be idle before a stopping server may close it.
	quietAfter = 500 * time.Millisecond
	quietPoll  = 10 * time.Millisecond
)

// AwaitQuiet blocks until no connection has been active recently, or ctx is done. A stopping server calls
// it before it closes idle connections. A busy client is likely to be sending its next request at that
// moment, and could not tell whether the request was executed.
func (c *ConnLimit) AwaitQuiet(ctx context.Context, activeSince func(net.Conn, time.Time) bool) {
	anyActive := func() bool {
		since := time.Now().Add(-quietAfter)
		for conn := range c.All() {
			if activeSince(conn, since) {
				return true
			}
		}
		return false
	}
	for anyActive() {
		if !sleep.For(ctx, quietPoll) {
			return
		}
	}
}
