package redisapi

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// port is the listener that accepted a connection.
type port uint8

const (
	// redisPort has all commands, including those of a Sentinel.
	redisPort port = iota
	// sentinelPort has no keys and no application messages.
	sentinelPort
	// clusterPort and standbyPort follow the rules of Redis Cluster.
	clusterPort
	standbyPort
)

// addrOf returns the address at which clients of this port can use a node as a Sentinel, or "". Clients of
// the Sentinel port may reject a Redis port.
func (p port) addrOf(n discovery.Node) string {
	if p == sentinelPort {
		return n.SentinelAddr
	}
	return cmp.Or(n.SentinelAddr, n.Addr)
}

// findCommand looks up a command among those of the connection's port.
func (c *conn) findCommand(args [][]byte) (*row, error) {
	if c.port == sentinelPort {
		return c.s.sentinelCommands.Find(args)
	}
	r, err := c.s.commands.Find(args)
	if err != nil && strings.EqualFold(string(args[0]), "monitor") {
		return nil, errNoMonitor
	}
	return r, err
}

// errNoMonitor starts like the error for any unknown command, which tools recognize.
const errNoMonitor = resp.Error("ERR unknown command 'MONITOR': use 'thunderdb top' to see hot keys and slow commands, " +
	"or 'thunderdb watch' to follow changes")

// newSentinelCommands derives the Sentinel port's commands from those of the Redis port. If public is set,
// only SENTINEL FAILOVER needs a token.
func newSentinelCommands(all []*row, public bool) command.Index[*row] {
	var rows []*row
	for _, r := range all {
		run := sentinelHandler(r)
		if run == nil {
			continue
		}
		f := r.flags
		if public && r.Name != "sentinel|failover" {
			f |= noAuth
		}
		rows = append(rows, define(r.Name, r.Arity, run, f, r.Summary))
	}
	return command.NewIndex(rows)
}

// sentinelHandler returns what runs a command on the Sentinel port, or nil if it does not exist there.
func sentinelHandler(r *row) func(*conn, [][]byte) error {
	switch r.Name {
	case "role":
		return sentinelRole
	case "info":
		return sentinelInfo
	case "client|tracking":
		return onOrOff // rueidis requires it of every connection, though there are no keys to track
	case "hello", "ping", "subscribe", "psubscribe":
		return whileInformed(r.run)
	case "auth", "quit", "reset", "unsubscribe", "punsubscribe",
		"client|id", "client|info", "client|getname", "client|setname", "client|setinfo", "client|no-evict", "client|no-touch":
		return r.run
	}
	if strings.HasPrefix(r.Name, "sentinel|") {
		return r.run
	}
	return nil
}

// whileInformed closes the connection instead of running a command if the node cannot follow failovers.
// Lettuce tries the next Sentinel only if the handshake fails.
func whileInformed(run func(*conn, [][]byte) error) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		if c.s.loading() != nil || !c.s.isMaster() {
			return errHangUp
		}
		return run(c, args)
	}
}

func sentinelRole(c *conn, _ [][]byte) error {
	masters := c.s.sentinel.Lookup(c.ctx).Masters
	c.out.Array(2)
	c.out.String("sentinel")
	c.out.Array(len(masters))
	for _, m := range masters {
		c.out.String(m.Name)
	}
	return nil
}

// sentinelInfo is INFO [section...]. It says little about the node, because it may need no token.
func sentinelInfo(c *conn, args [][]byte) error {
	var texts []string
	for _, s := range []section{{"Server", sentinelInfoServer}, {"Sentinel", infoSentinel}} {
		selects := func(arg []byte) bool {
			return slices.Contains([]string{strings.ToLower(s.name), "default", "all", "everything"}, strings.ToLower(string(arg)))
		}
		if len(args) == 1 || slices.ContainsFunc(args[1:], selects) {
			texts = append(texts, "# "+s.name+"\r\n"+strings.Join(s.lines(c), "\r\n")+"\r\n")
		}
	}
	c.out.Verbatim(strings.Join(texts, "\r\n"))
	return nil
}

func sentinelInfoServer(c *conn) []string {
	_, number, _ := net.SplitHostPort(c.LocalAddr().String()) // empty unless it is TCP
	return []string{
		"redis_version:" + protocolVersion, "server_name:thunderdb", "redis_mode:sentinel", "run_id:" + processID(),
		"tcp_port:" + number, fmt.Sprint("uptime_in_seconds:", int(time.Since(c.s.started).Seconds())),
	}
}
