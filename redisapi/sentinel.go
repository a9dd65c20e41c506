package redisapi

import (
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// A node that can name no master answers as if it did not know the name. Clients then ask the next
// Sentinel, whereas some give up after an error reply.

const errNoMaster = resp.Error("ERR No such master with that name")

// handicap delays the named node's first answer to go-redis, which asks all Sentinels and then follows
// the fastest. A node that is paused could not announce its own replacement.
const handicap = 50 * time.Millisecond

func sentinelRows() []*row {
	return []*row{
		define("role", 1, role, 0, "Returns master, unless the node has no majority."),
		define("sentinel|get-master-addr-by-name", 3, sentinelAddr, 0, "Returns the address of the node to use for a name."),
		define("sentinel|master", 3, ofMaster(sentinelMaster), 0, "Describes the node to use for a name."),
		define("sentinel|masters", 2, sentinelMasters, 0, "Describes the nodes of the configured and recently used names."),
		define("sentinel|replicas", 3, sentinelReplicas, 0, "Lists the nodes other than that of a name."),
		define("sentinel|slaves", 3, sentinelReplicas, 0, "Lists the nodes other than that of a name."),
		define("sentinel|sentinels", 3, sentinelSentinels, 0, "Lists the nodes other than this one."),
		define("sentinel|ckquorum", 3, sentinelCheckQuorum, 0, "Checks that this node can name a master."),
		define("sentinel|myid", 2, sentinelMyID, 0, "Returns this node's Sentinel ID."),
		define("sentinel|failover", 3, sentinelFailover, 0, "Moves a name to another node."),
	}
}

// allowPublicDiscovery lets clients without a token look up addresses, and follow their changes.
func (t *table) allowPublicDiscovery() {
	handshake := []string{"ping", "subscribe", "unsubscribe", "client|setname", "client|setinfo"}
	for _, r := range t.rows {
		if strings.HasPrefix(r.Name, "sentinel|") && r.Name != "sentinel|failover" || slices.Contains(handshake, r.Name) {
			r.flags |= noAuth
		}
	}
}

// lookUp marks the connection as one to a Sentinel, and looks up the given names, or all.
func (c *conn) lookUp(names ...string) sentinel.View {
	c.discovery.used.Store(true)
	return c.s.sentinel.Lookup(c.ctx, names...)
}

func ofMaster(run func(*conn, *sentinel.View, *sentinel.Master)) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		v := c.lookUp(string(args[2]))
		if len(v.Masters) == 0 {
			return errNoMaster
		}
		run(c, &v, &v.Masters[0])
		return nil
	}
}

func sentinelAddr(c *conn, args [][]byte) error {
	first := !c.discovery.used.Load()
	v := c.lookUp(string(args[2]))
	if len(v.Masters) == 0 {
		c.out.NullArray()
		return nil
	}
	if first && v.Masters[0].Node.Name == v.Self && len(v.Nodes) > 1 && strings.HasPrefix(c.about.lib, "go-redis") {
		time.Sleep(handicap)
	}
	host, port := splitAddr(v.Masters[0].Node.Addr)
	c.out.Array(2)
	c.out.String(host)
	c.out.String(port)
	return nil
}

func sentinelMasters(c *conn, _ [][]byte) error {
	v := c.lookUp()
	c.out.Array(len(v.Masters))
	for i := range v.Masters {
		sentinelMaster(c, &v, &v.Masters[i])
	}
	return nil
}

func sentinelMaster(c *conn, v *sentinel.View, m *sentinel.Master) {
	c.describeNode(v, m.Node, m.Name, "master",
		"role-reported", "master", "config-epoch", fmt.Sprint(m.Epoch),
		"num-slaves", strconv.Itoa(len(nodesBut(v, m.Node.Name))), "num-other-sentinels", strconv.Itoa(len(nodesBut(v, v.Self))),
		"quorum", strconv.Itoa(v.Quorum), "failover-timeout", fmt.Sprint(v.Timeout.Milliseconds()), "parallel-syncs", "1")
}

func sentinelReplicas(c *conn, args [][]byte) error {
	return ofMaster(func(c *conn, v *sentinel.View, m *sentinel.Master) {
		replicas := nodesBut(v, m.Node.Name)
		host, port := splitAddr(m.Node.Addr)
		c.out.Array(len(replicas))
		for _, n := range replicas {
			link := "ok"
			if !n.Serving {
				link = "err"
			}
			c.describeNode(v, n, n.Addr, "slave", "role-reported", "slave", "master-link-status", link,
				"master-host", host, "master-port", port, "slave-priority", "100", "slave-repl-offset", "0")
		}
	})(c, args)
}

func sentinelSentinels(c *conn, args [][]byte) error {
	v := c.lookUp(string(args[2]))
	others := nodesBut(&v, v.Self)
	c.out.Array(len(others))
	for _, n := range others {
		c.describeNode(&v, n, runID(n.Name), "sentinel", "last-hello-message", fmt.Sprint(n.Silence.Milliseconds()))
	}
	return nil
}

func sentinelCheckQuorum(c *conn, args [][]byte) error {
	v := c.lookUp(string(args[2]))
	if len(v.Masters) == 0 {
		return resp.Error("NOQUORUM this node reaches no majority, or no node that serves Redis clients")
	}
	usable := slices.DeleteFunc(v.Nodes, func(n sentinel.Node) bool { return !n.Serving })
	c.out.Status(fmt.Sprintf("OK %d usable Sentinels", len(usable)))
	return nil
}

func sentinelMyID(c *conn, _ [][]byte) error {
	v := c.lookUp()
	if v.Self == "" {
		return command.ErrLoading
	}
	c.out.String(runID(v.Self))
	return nil
}

func sentinelFailover(c *conn, args [][]byte) error {
	if err := c.grant.Check(auth.Admin); err != nil {
		return command.Rejection(err)
	}
	if c.discovery.used.Store(true); !c.s.sentinel.Failover(c.ctx, string(args[2])) {
		return resp.Error("NOGOODSLAVE this node knows no other node that can take the name")
	}
	c.out.OK()
	return nil
}

// describeNode writes the fields that all kinds of instances have, and more pairs of name and value.
func (c *conn) describeNode(v *sentinel.View, n sentinel.Node, name, flags string, more ...string) {
	if !n.Serving {
		flags = "s_down," + flags
	}
	host, port := splitAddr(n.Addr)
	silence := fmt.Sprint(n.Silence.Milliseconds())
	fields := append([]string{
		"name", name, "ip", host, "port", port, "runid", runID(n.Name), "flags", flags,
		"last-ok-ping-reply", silence, "last-ping-reply", silence, "down-after-milliseconds", fmt.Sprint(v.Timeout.Milliseconds()),
	}, more...)
	c.out.Map(len(fields) / 2)
	for _, field := range fields {
		c.out.String(field)
	}
}

func nodesBut(v *sentinel.View, name string) []sentinel.Node {
	return slices.DeleteFunc(slices.Clone(v.Nodes), func(n sentinel.Node) bool { return n.Name == name })
}

// runID returns 40 hexadecimal digits, as Redis uses.
func runID(node string) string { return fmt.Sprintf("%.20x", sha256.Sum256([]byte(node))) }

func splitAddr(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr) // its node has validated it
	return host, port
}

// isMaster reports whether Sentinel clients should accept this node. It cannot know which name they asked for.
func (s *Server) isMaster() bool {
	return s.node.Serves() != nil && time.Since(s.started) < startPatience || !s.sentinel.Isolated() && !s.service.Isolated()
}

func role(c *conn, _ [][]byte) error {
	if c.s.isMaster() {
		c.out.Array(3)
		c.out.String("master")
		c.out.Int(0)
		c.out.Array(0)
		return nil
	}
	c.out.Array(5) // a replica that has lost its master
	c.out.String("slave")
	c.out.String("?")
	c.out.Int(0)
	c.out.String("connect")
	c.out.Int(-1)
	return nil
}

func infoReplication(c *conn) []string {
	if c.s.isMaster() {
		return []string{"role:master", "connected_slaves:0"}
	}
	return []string{"role:slave", "master_link_status:down", "connected_slaves:0"}
}

func infoSentinel(c *conn) []string {
	v := c.lookUp()
	lines := []string{fmt.Sprint("sentinel_masters:", len(v.Masters)), "sentinel_tilt:0"}
	for i, m := range v.Masters {
		lines = append(lines, fmt.Sprintf("master%d:name=%s,status=ok,address=%s,slaves=%d,sentinels=%d",
			i, m.Name, m.Node.Addr, len(v.Nodes)-1, len(nodesBut(&v, v.Self))+1))
	}
	return lines
}
