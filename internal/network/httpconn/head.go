package httpconn

import (
	"bytes"
	"strings"
)

// stage is how far net/http is with the requests of a connection.
type stage int

const (
	unfollowed stage = iota // it is not net/http that reads
	answered                // no request is under way
	// waiting begins with the first deadline after that, by which the next request is to come.
	// What net/http reads then begins it, but for three bytes at most that it may have already.
	waiting
	heading // begins with the second deadline, by which the rest of the head is to come
	serving // a request has come whole, but for its body
)

// keep takes in what was read: where the next request begins with it, or with what is kept.
func (c *Conn) keep(p []byte) {
	if c.stage == waiting || c.stage == heading && len(c.head) > 0 {
		c.head = append(c.head, p...)
	}
}

// Names reports whether the head of the request that is served names a field, also where
// net/http has deleted it. It is not known of one that was sent before the last answer: nothing
// tells where in the connection that began.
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
