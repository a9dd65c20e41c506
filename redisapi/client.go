package redisapi

import (
	"bytes"
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

// This file has the CLIENT subcommands that name, configure and list connections.

func clientID(c *conn, _ [][]byte) error {
	c.subs.open() // another connection may redirect its invalidations here
	c.out.Int(c.about.id)
	return nil
}

func clientGetName(c *conn, _ [][]byte) error {
	if c.about.name == "" {
		c.out.Null()
	} else {
		c.out.String(c.about.name)
	}
	return nil
}

func clientSetName(c *conn, args [][]byte) error {
	return c.describe(&c.about.name, args[2], errClientName)
}

func clientSetInfo(c *conn, args [][]byte) error {
	switch strings.ToLower(string(args[2])) {
	case "lib-name":
		return c.describe(&c.about.lib, args[3], "ERR lib-name cannot contain spaces, newlines or special characters.")
	case "lib-ver":
		return c.describe(&c.about.version, args[3], "ERR lib-ver cannot contain spaces, newlines or special characters.")
	}
	return resp.Error("ERR Unrecognized option '" + string(args[2]) + "'")
}

// describe stores text in field, which is one of the connection's attributes in CLIENT LIST, and replies OK. If
// text has invalid characters, it returns the given error instead.
func (c *conn) describe(field *string, text []byte, wrong resp.Error) error {
	if !printableName(text) {
		return wrong
	}
	c.mu.Lock()
	*field = string(text)
	c.mu.Unlock()
	c.out.OK()
	return nil
}

func clientInfo(c *conn, _ [][]byte) error {
	c.out.Verbatim(c.info())
	return nil
}

// parseClients parses the arguments [TYPE type | ID id...] of CLIENT LIST into a filter for connections.
func parseClients(words [][]byte) (chosen func(*conn) bool, err error) {
	if len(words) == 0 {
		return func(*conn) bool { return true }, nil
	}
	switch option := strings.ToUpper(string(words[0])); {
	case option == "TYPE" && len(words) == 2:
		switch strings.ToLower(string(words[1])) {
		case "normal":
			return func(c *conn) bool { return !c.subscribes() }, nil
		case "pubsub":
			return (*conn).subscribes, nil
		case "master", "replica", "slave": // A node has no Redis replication connections.
			return func(*conn) bool { return false }, nil
		}
		return nil, resp.Error("ERR Unknown client type '" + string(words[1]) + "'")
	case option == "ID" && len(words) > 1:
		ids := map[int64]bool{}
		for _, word := range words[1:] {
			id, err := command.ParseInt(word)
			if err != nil {
				return nil, resp.Error("ERR Invalid client ID")
			}
			ids[id] = true
		}
		return func(c *conn) bool { return ids[c.about.id] }, nil
	}
	return nil, command.ErrSyntax
}

// subscribes reports whether the client has subscribed to anything.
func (c *conn) subscribes() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.about.subscriptions != [kinds]int{}
}

// clientList handles CLIENT LIST. It lists the clients of all nodes.
func clientList(c *conn, args [][]byte) error {
	if _, err := parseClients(args[2:]); err != nil {
		return err
	}
	lines, err := c.s.service.Roster.List(c.ctx, roster.Query{Verb: roster.Clients, Args: args[2:]}, c.holdForCommand)
	if err != nil {
		return command.Rejection(err)
	}
	slices.SortFunc(lines, bytes.Compare) // by ID
	c.out.Verbatim(string(bytes.Join(lines, nil)))
	return nil
}

// firstClientID returns a random start for a node's consecutive IDs, so that nodes need not agree on
// ranges. All IDs have 16 digits, and are exact as doubles.
func firstClientID() int64 { return 1e15 + rand.Int64N(7e15) }

// info formats the connection's line for CLIENT LIST and CLIENT INFO.
func (c *conn) info() string {
	// These fields describe the internals of Redis, but some clients fail without them.
	const placeholders = "fd=-1 qbuf=0 qbuf-free=0 argv-mem=0 multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 tot-mem=0 events=r"
	unread := 0
	if sub := c.subs.receiver.Load(); sub != nil {
		unread = sub.unread()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	a := &c.about
	now := time.Now()
	resp := 2
	if a.resp3 {
		resp = 3
	}
	flags := ""
	if c.waiting != nil {
		flags = "b"
	} else if a.subscriptions != [kinds]int{} {
		flags = "P"
	}
	if a.tracking {
		flags += "t"
	}
	return fmt.Sprintf("id=%d addr=%s laddr=%s name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d "+
		"multi=%d omem=%d %s cmd=%s user=default redir=%d lib-name=%s lib-ver=%s resp=%d\n",
		a.id, c.RemoteAddr(), c.LocalAddr(), a.name, int(now.Sub(a.since).Seconds()), int(now.Sub(a.active).Seconds()), cmp.Or(flags, "N"), a.db,
		a.subscriptions[channels], a.subscriptions[patterns], a.subscriptions[shards],
		c.tx.received.Load()-1, unread, placeholders, a.last, c.tracking.active.redirectID(), a.lib, a.version, resp)
}

// onOrOff accepts ON or OFF and does nothing. It handles the CLIENT subcommands that exist only for
// compatibility, such as NO-EVICT and NO-TOUCH.
func onOrOff(c *conn, args [][]byte) error {
	if word := strings.ToUpper(string(args[2])); word != "ON" && word != "OFF" {
		return command.ErrSyntax
	}
	c.out.OK()
	return nil
}

func clientReply(c *conn, args [][]byte) error {
	switch strings.ToUpper(string(args[2])) {
	case "ON":
		c.repliesOff = false
		c.out.Mute = false
		c.out.OK()
	case "OFF":
		c.repliesOff = true
	case "SKIP":
		c.skipReply = true
	default:
		return command.ErrSyntax
	}
	return nil
}
