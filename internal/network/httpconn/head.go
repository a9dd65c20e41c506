package httpconn

import (
	"bytes"
	"strings"
)

// stage is net/http's progress in reading a connection's current request.
type stage int

const (
	unfollowed stage = iota // The connection is not served by net/http.
	answered                // No request is in progress.
	// waiting starts when net/http sets the read deadline for the next request's arrival. The next bytes read are
	// the start of that request, except for up to three that net/http may have buffered.
	waiting
	heading // net/http has set a second deadline, for the rest of the headers.
	serving // The headers are complete, although the body may not be.
)

// keep saves p if it belongs to the headers of a request whose start was seen.
func (c *Conn) keep(p []byte) {
	if c.stage == waiting || (c.stage == heading && len(c.head) > 0) {
		c.head = append(c.head, p...)
	}
}

// Names reports whether the current request was sent with a header field, even if net/http has since removed it.
// known is false for a pipelined request, because its start in the byte stream is unknown.
func (c *Conn) Names(field string) (named, known bool) {
	if c == nil {
		return false, false
	}
	for line := range bytes.Lines(bytes.TrimLeft(c.head, "\r\n")) { // net/http skips these before a request
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			return false, true
		}
		if name, _, _ := bytes.Cut(line, []byte(":")); strings.EqualFold(string(bytes.TrimSpace(name)), field) {
			return true, true
		}
	}
	return false, false
}
