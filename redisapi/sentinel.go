package redisapi

import (
	"crypto/sha256"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// A node that can name no master closes the connection, because no reply makes all clients ask the next
// Sentinel: Predis and Redisson give up after a null, and redis-rb and redis-py after an error.

// handicap delays the named node's first answer to go-redis, which asks all Sentinels and then follows
// the fastest. A node that is paused could not announce its own replacement.
const handicap = 50 * time.Millisecond

func sentinelRows() []*row {
	return []*row{
		define("role", 1, role, 0, "Returns master, unless the node has no majority."),
		define("sentinel|get-master-addr-by-name", 3, sentinelAddr, 0, "Returns the address of the node to use for a name."),
		define("sentinel|master", 3, ofMaster(sentinelMaster), 0, "Describes the node to use for a name."),
		define("sentinel|masters", 2, sentinelMasters, 0, "Describes the nodes of the configured and recently used names."),
		define("sentinel|get-primary-addr-by-name", 3, sentinelAddr, 0, "Valkey's name for GET-MASTER-ADDR-BY-NAME."),
		define("sentinel|primary", 3, ofMaster(sentinelMaster), 0, "Valkey's name for MASTER."),
		define("sentinel|primaries", 2, sentinelMasters, 0, "Valkey's name for MASTERS."),
		define("sentinel|replicas", 3, ofMaster(sentinelReplicas), 0, "Returns an empty list: every node is a master."),
		define("sentinel|slaves", 3, ofMaster(sentinelReplicas), 0, "Returns an empty list: every node is a master."),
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
		isLookup := strings.HasPrefix(r.Name, "sentinel|") && r.Name != "sentinel|failover"
		if isLookup || slices.Contains(handshake, r.Name) {
			r.flags |= noAuth
		}
	}
}

// lookUp marks the connection as one to a Sentinel, and looks up the given names, or all.
func (c *conn) lookUp(names ...string) discovery.View {
	c.discovery.used.Store(true)
	return c.s.sentinel.Lookup(c.ctx, names...)
}

func ofMaster(run func(*conn, *discovery.View, *discovery.Master)) func(*conn, [][]byte) error {
	return func(c *conn, args [][]byte) error {
		v := c.lookUp(string(args[2]))
		if len(v.Masters) == 0 {
			return errHangUp
		}
		run(c, &v, &v.Masters[0])
		return nil
	}
}

func sentinelAddr(c *conn, args [][]byte) error {
	first := !c.discovery.used.Load()
	v := c.lookUp(string(args[2]))
	if len(v.Masters) == 0 {
		return errHangUp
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

// sentinelMasters leaves a connection to the Redis port open and unmarked, because StackExchange.Redis
// sends the command on its data connections.
func sentinelMasters(c *conn, _ [][]byte) error {
	v := c.s.sentinel.Lookup(c.ctx)
	if len(v.Masters) == 0 && c.port == sentinelPort {
		return errHangUp
	}
	c.out.Array(len(v.Masters))
	for i := range v.Masters {
		sentinelMaster(c, &v, &v.Masters[i])
	}
	return nil
}

func sentinelMaster(c *conn, v *discovery.View, m *discovery.Master) {
	c.describeNode(v, m.Node, m.Name, "master",
		"role-reported", "master", "config-epoch", fmt.Sprint(m.Epoch),
		"num-slaves", "0", "num-other-sentinels", strconv.Itoa(len(c.otherSentinels(v))),
		"quorum", strconv.Itoa(v.Quorum), "failover-timeout", fmt.Sprint(v.Timeout.Milliseconds()), "parallel-syncs", "1")
}

// sentinelReplicas lists none: every node has the role master, and clients check the role of a replica.
func sentinelReplicas(c *conn, _ *discovery.View, _ *discovery.Master) { c.out.Array(0) }

// sentinelSentinels ignores the name, because all names have the same Sentinels.
func sentinelSentinels(c *conn, _ [][]byte) error {
	v := c.lookUp()
	others := c.otherSentinels(&v)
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
	usable := slices.DeleteFunc(v.Sentinels, func(n discovery.Node) bool { return !n.Serving })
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
	c.discovery.used.Store(true)
	if !c.s.sentinel.Failover(c.ctx, string(args[2])) {
		return resp.Error("NOGOODSLAVE this node knows no other node that can take the name")
	}
	c.out.OK()
	return nil
}

// describeNode writes the fields that all kinds of instances have, and more pairs of name and value.
func (c *conn) describeNode(v *discovery.View, n discovery.Node, name, flags string, more ...string) {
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

// otherSentinels returns the other nodes that this client can use as Sentinels, with Addr set accordingly.
func (c *conn) otherSentinels(v *discovery.View) (others []discovery.Node) {
	for _, n := range v.Sentinels {
		n.Addr = c.port.addrOf(n)
		if n.Name != v.Self && n.Addr != "" {
			others = append(others, n)
		}
	}
	return others
}

// runID returns 40 hexadecimal digits, as Redis uses.
func runID(node string) string { return fmt.Sprintf("%.20x", sha256.Sum256([]byte(node))) }

func splitAddr(addr string) (host, port string) {
	host, port, _ = net.SplitHostPort(addr) // its node has validated it
	return host, port
}

// isMaster reports whether Sentinel clients should accept this node. It cannot know which name they asked for.
func (s *Server) isMaster() bool {
	starting := s.node.Serves() != nil && time.Since(s.started) < startPatience
	if starting {
		return true
	}
	return !s.sentinel.Isolated() && !s.service.Isolated()
}

// reportsMaster is isMaster for a reply. It remembers a negative answer for announcePromotion.
func (c *conn) reportsMaster() bool {
	master := c.s.isMaster()
	c.discovery.sawReplica.Store(!master)
	if !master {
		c.s.reportedReplica.Store(true)
	}
	return master
}

func role(c *conn, _ [][]byte) error {
	if master, isReplica := c.shard.master(); isReplica {
		host, port := endpoint(master.Addr)
		c.out.Value(resp.Array(resp.String("slave"), resp.String(host), resp.Int(port), resp.String("connected"), resp.Int(0)))
		return nil
	}
	if c.reportsMaster() {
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
	if master, isReplica := c.shard.master(); isReplica {
		return replicaInfo(master)
	}
	if c.reportsMaster() {
		return []string{"role:master", "connected_slaves:0"}
	}
	return []string{"role:slave", "master_link_status:down", "connected_slaves:0"}
}

func infoSentinel(c *conn) []string {
	v := c.s.sentinel.Lookup(c.ctx)
	lines := []string{fmt.Sprint("sentinel_masters:", len(v.Masters)), "sentinel_tilt:0"}
	for i, m := range v.Masters {
		lines = append(lines, fmt.Sprintf("master%d:name=%s,status=ok,address=%s,slaves=0,sentinels=%d",
			i, m.Name, m.Node.Addr, len(c.otherSentinels(&v))+1))
	}
	return lines
}
