package redisapi

import (
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/resp"
)

const errUnblocked = resp.Error("UNBLOCKED client unblocked via CLIENT UNBLOCK")

// clientsWhere returns the connections to this node that satisfy all filters.
func (s *Server) clientsWhere(filters ...func(*conn) bool) (found []*conn) {
	for other := range s.conns.All() {
		c := other.(*conn)
		if !slices.ContainsFunc(filters, func(accepts func(*conn) bool) bool { return !accepts(c) }) {
			found = append(found, c)
		}
	}
	return found
}

// clientUnblock is CLIENT UNBLOCK id [TIMEOUT | ERROR].
func clientUnblock(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	var reason error
	switch {
	case len(args) > 4:
		return command.ArityError("client|unblock")
	case len(args) == 3, strings.EqualFold(string(args[3]), "timeout"):
	case strings.EqualFold(string(args[3]), "error"):
		reason = errUnblocked
	default:
		return resp.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	}
	id, err := command.ParseInt(args[2])
	if err != nil {
		return err
	}
	unblocked := int64(0)
	for _, other := range c.s.clientsWhere(func(other *conn) bool { return other.about.id == id }) {
		if other.stopWaiting(reason) {
			unblocked++
		}
	}
	c.out.Int(unblocked)
	return nil
}

// clientKill is CLIENT KILL address, or CLIENT KILL filter value [filter value...].
func clientKill(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	options, byAddress := args[2:], len(args) == 3
	if byAddress {
		options = [][]byte{[]byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	filters, err := c.parseKillFilters(options)
	if err != nil {
		return err
	}
	victims := c.s.clientsWhere(filters...)
	for _, victim := range victims {
		victim.disconnect()
	}
	switch {
	case !byAddress:
		c.out.Int(int64(len(victims)))
	case len(victims) == 0:
		return resp.Error("ERR No such client")
	default:
		c.out.OK()
	}
	return nil
}

func (c *conn) parseKillFilters(options [][]byte) (filters []func(*conn) bool, err error) {
	if len(options)%2 != 0 {
		return nil, command.ErrSyntax
	}
	skipMe := true
	for pair := range slices.Chunk(options, 2) {
		var filter func(*conn) bool
		switch value := string(pair[1]); strings.ToLower(string(pair[0])) {
		case "id", "type":
			filter, err = parseClients(pair)
		case "addr":
			filter = func(other *conn) bool { return other.RemoteAddr().String() == value }
		case "laddr":
			filter = func(other *conn) bool { return other.LocalAddr().String() == value }
		case "maxage":
			var seconds int64
			seconds, err = command.ParseInt(pair[1])
			filter = func(other *conn) bool { return time.Since(other.about.since).Seconds() >= float64(seconds) }
		case "user":
			err = resp.Error("ERR CLIENT KILL USER is not supported: revoke the token to disconnect its clients")
		case "skipme":
			if skipMe = strings.EqualFold(value, "yes"); skipMe || strings.EqualFold(value, "no") {
				continue
			}
			fallthrough
		default:
			err = command.ErrSyntax
		}
		if err != nil {
			return nil, err
		}
		filters = append(filters, filter)
	}
	return append(filters, func(other *conn) bool { return other != c || !skipMe }), nil
}

// disconnect closes the connection after the reply to its current command, so an element that is
// being popped still reaches the client. Any goroutine may call it.
func (c *conn) disconnect() {
	c.quit.Store(true) // a buffered pipeline could run for minutes
	c.finish()
	c.stopWaiting(nil)
}
