package redisapi

import (
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/roster"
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

// clientUnblock is CLIENT UNBLOCK id [TIMEOUT | ERROR], for a connection to any node.
func clientUnblock(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	if _, _, err := parseUnblock(args[2:]); err != nil {
		return err
	}
	unblocked, err := c.countEverywhere(roster.Unblock, args[2:])
	if err == nil {
		c.out.Int(unblocked)
	}
	return err
}

func parseUnblock(args [][]byte) (id int64, withError bool, err error) {
	switch {
	case len(args) == 0, len(args) > 2:
		return 0, false, command.ArityError("client|unblock")
	case len(args) == 1, strings.EqualFold(string(args[1]), "timeout"):
	case strings.EqualFold(string(args[1]), "error"):
		withError = true
	default:
		return 0, false, resp.Error("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
	}
	id, err = command.ParseInt(args[0])
	return id, withError, err
}

// unblock is this node's part of CLIENT UNBLOCK.
func (s *Server) unblock(args [][]byte) (unblocked int) {
	var reason error
	id, withError, err := parseUnblock(args)
	if withError {
		reason = errUnblocked
	}
	for _, c := range s.clientsWhere(func(c *conn) bool { return err == nil && c.about.id == id }) {
		if c.stopWaiting(reason) {
			unblocked++
		}
	}
	return unblocked
}

// clientKill is CLIENT KILL address, or CLIENT KILL filter value [filter value...], for all nodes.
func clientKill(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	options := args[2:]
	byAddress := len(args) == 3
	if byAddress {
		options = [][]byte{[]byte("addr"), args[2], []byte("skipme"), []byte("no")}
	}
	if _, err := parseKillFilters(options, c.about.id); err != nil {
		return err
	}
	switch killed, err := c.countEverywhere(roster.Kill, options); {
	case err != nil:
		return err
	case !byAddress:
		c.out.Int(killed)
	case killed == 0:
		return resp.Error("ERR No such client")
	default:
		c.out.OK()
	}
	return nil
}

// kill is this node's part of CLIENT KILL.
func (s *Server) kill(options [][]byte, caller int64) int {
	filters, err := parseKillFilters(options, caller)
	if err != nil {
		return 0
	}
	victims := s.clientsWhere(filters...)
	for _, victim := range victims {
		victim.disconnect()
	}
	return len(victims)
}

func parseKillFilters(options [][]byte, caller int64) (filters []func(*conn) bool, err error) {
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
			skipMe = strings.EqualFold(value, "yes")
			if skipMe || strings.EqualFold(value, "no") {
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
	return append(filters, func(other *conn) bool { return other.about.id != caller || !skipMe }), nil
}

// disconnect closes the connection after the reply to its current command, so an element that is
// being popped still reaches the client. Any goroutine may call it.
func (c *conn) disconnect() {
	c.quit.Store(true) // a buffered pipeline could run for minutes
	c.finish()
	c.stopWaiting(nil)
}
