package redisapi

import (
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// protocolVersion is the Redis version that the server reports. Clients use it to decide which commands to
// send.
const protocolVersion = "7.4.0"

// loading returns a LOADING error if the node is not serving requests.
func (s *Server) loading() error {
	if s.node.Serves() != nil {
		return command.ErrLoading
	}
	return nil
}

// awaitsData reports whether commands on keys must fail, because the node's initial data is not loaded yet.
func (s *Server) awaitsData() bool { return s.service.AwaitedData() != nil }

// ping handles PING. It fails unless keys can be read and written through this node, because load balancers and
// connection pools use it as a health check.
func ping(c *conn, args [][]byte) error {
	if len(args) <= 2 && c.subs.listens() { // A RESP2 subscriber expects the reply in the format of a message.
		c.out.Array(2)
		c.out.String("pong")
		c.out.Bulk(slices.Concat(args[1:]...))
		return nil
	}
	if err := c.s.loading(); err != nil {
		return err
	}
	if err := c.s.node.Reaches(); err != nil {
		return resp.Error("CLUSTERDOWN " + err.Error())
	}
	switch len(args) {
	case 1:
		c.out.Status("PONG")
	case 2:
		c.out.Bulk(args[1])
	default:
		return command.ArityError("ping")
	}
	return nil
}

func echo(c *conn, args [][]byte) error {
	c.out.Bulk(args[1])
	return nil
}

func quit(c *conn, _ [][]byte) error {
	c.out.OK()
	c.quit.Store(true)
	return nil
}

const errNoAuth = resp.Error("NOAUTH Authentication required.")

func authenticate(c *conn, args [][]byte) error {
	switch {
	case len(args) > 3:
		return command.ErrSyntax
	case c.s.cfg.Accepts == nil && len(args) == 2:
		return resp.Error("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	}
	if err := c.authorize(args[1:]); err != nil {
		return err
	}
	c.out.OK()
	return nil
}

// authorize authenticates the connection with the arguments [username] token. The username must be the token's
// name in the token file, or "default", which is accepted with any valid token.
func (c *conn) authorize(args [][]byte) error {
	token := string(args[len(args)-1])
	grant := c.s.authorize(token)
	namesUser := len(args) == 2
	if grant == nil || (namesUser && !grant.AcceptsUser(string(args[0]))) {
		return resp.Error("WRONGPASS invalid username-password pair or user is disabled.")
	}
	c.admit(token)
	return nil
}

// hello handles HELLO [2|3 [AUTH name token] [SETNAME name]].
func hello(c *conn, args [][]byte) error {
	resp3 := c.out.RESP3
	if len(args) > 1 {
		version := string(args[1])
		if version != "2" && version != "3" {
			if _, err := command.ParseInt(args[1]); err != nil {
				return resp.Error("ERR Protocol version is not an integer or out of range")
			}
			return resp.Error("NOPROTO unsupported protocol version")
		}
		resp3 = version == "3"
	}
	var name []byte
	for rest := args[min(2, len(args)):]; len(rest) > 0; {
		switch word := strings.ToUpper(string(rest[0])); {
		case word == "AUTH" && len(rest) >= 3:
			if err := c.authorize(rest[1:3]); err != nil {
				return err
			}
			rest = rest[3:]
		case word == "SETNAME" && len(rest) >= 2:
			name = rest[1]
			if !printableName(name) {
				return errClientName
			}
			rest = rest[2:]
		default:
			return resp.Error("ERR Syntax error in HELLO option '" + string(rest[0]) + "'")
		}
	}
	if c.in.Unauthenticated && !c.s.cfg.PublicSentinel {
		return resp.Error("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
	}
	c.mu.Lock()
	c.about.resp3 = resp3
	if name != nil {
		c.about.name = string(name)
	}
	id := c.about.id
	c.mu.Unlock()
	c.out.RESP3 = resp3
	c.subs.catchUp()
	c.out.Map(7)
	c.out.String("server")
	c.out.String("redis")
	c.out.String("version")
	c.out.String(protocolVersion)
	c.out.String("proto")
	if resp3 {
		c.out.Int(3)
	} else {
		c.out.Int(2)
	}
	c.out.String("id")
	c.out.Int(id)
	c.out.String("mode")
	if c.port == sentinelPort {
		c.out.String("sentinel")
	} else {
		c.out.String(c.serverMode())
	}
	c.out.String("role")
	if _, isReplica := c.shard.master(); isReplica {
		c.out.String("replica")
	} else {
		c.out.String("master")
	}
	c.out.String("modules")
	c.out.Array(0)
	return nil
}

const errClientName = resp.Error("ERR Client names cannot contain spaces, newlines or special characters.")

// printableName reports whether name has only printable ASCII and no spaces, as the format of CLIENT LIST
// requires.
func printableName(name []byte) bool {
	for _, c := range name {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}

func reset(c *conn, _ [][]byte) error {
	c.tracking.stop()
	c.admit("")
	c.tx.end()
	c.use(0)
	c.router.readOnly = false
	c.out.RESP3 = false
	c.repliesOff = false
	c.out.Mute = false
	c.subs.reset()
	c.mu.Lock()
	c.about.name = ""
	c.about.resp3 = false
	c.about.subscriptions = [kinds]int{}
	c.mu.Unlock()
	c.out.Status("RESET")
	return nil
}
