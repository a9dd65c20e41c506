package server

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// Sentinel configures how a node answers Redis Sentinel clients. See docs/reference/sentinel.md.
type Sentinel struct {
	// Advertise is the host:port at which clients reach Listen.Redis. The default is that listener's
	// port at Listen.Advertise. With "none", clients are never sent to this node.
	Advertise string
	// PortAdvertise is where clients reach Listen.Sentinel, as host:port, :port or a host. The default is
	// that listener's port at the host of Advertise. With "none", other nodes do not list the port.
	PortAdvertise string
	// Names lists master names besides "mymaster" for SENTINEL MASTERS, which is how redis-py looks one
	// up. Clients that ask by name can use any.
	Names []string
	// Public lets clients without a token look up the nodes' addresses.
	Public bool
}

const advertiseNone = "none"

func (c *Sentinel) check(l *Listen, name settingNames) error {
	if l.Sentinel != "" && l.Redis == "" {
		return fmt.Errorf("%s needs %s, the address to which it sends clients", name("Listen.Sentinel"), name("Listen.Redis"))
	}
	if c.PortAdvertise != "" && l.Sentinel == "" {
		return fmt.Errorf("%s needs %s", name("Sentinel.PortAdvertise"), name("Listen.Sentinel"))
	}
	if _, _, err := splitAdvertised(c.PortAdvertise); err != nil {
		return fmt.Errorf("%s %q: %w", name("Sentinel.PortAdvertise"), c.PortAdvertise, err)
	}
	for _, master := range c.Names {
		if !discovery.ValidMasterName(master) {
			return fmt.Errorf("%s %q: want 1 to 128 printable ASCII characters without spaces", name("Sentinel.Names"), master)
		}
	}
	if c.Advertise == "" || c.Advertise == advertiseNone {
		return nil
	}
	host, port, _ := net.SplitHostPort(c.Advertise)
	_, err := advertisedHost(host)
	if n, bad := strconv.ParseUint(port, 10, 16); bad != nil || n == 0 || host == "" {
		err = errors.New("want HOST:PORT, such as db1.example.org:6379, or none")
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", name("Sentinel.Advertise"), c.Advertise, err)
	}
	return nil
}

// sentinelAddr returns the address that Sentinel gives to clients, or "" for none.
func (i *instance) sentinelAddr() string {
	if i.redis == nil || i.Sentinel.Advertise == advertiseNone {
		return ""
	}
	if i.Sentinel.Advertise != "" {
		return i.Sentinel.Advertise
	}
	if i.announced.redis == "" {
		i.Logger.Warn("Sentinel clients will not be sent to this node, because it has no private IP address; set " + i.setting("Sentinel.Advertise"))
	}
	return i.announced.redis
}

// portAddr returns the address at which other nodes list the Sentinel port, or "" for none. bound is
// the listener's port, or 0 without one, and announced its address by the rules of announce.go.
func (c *Sentinel) portAddr(bound uint16, announced string) string {
	if bound == 0 || cmp.Or(c.PortAdvertise, c.Advertise) == advertiseNone {
		return ""
	}
	host, port, _ := splitAdvertised(c.PortAdvertise) // check has passed
	redisHost, _, _ := net.SplitHostPort(c.Advertise) // empty unless it is an address
	defaultHost, _, _ := net.SplitHostPort(announced)
	host = cmp.Or(host, redisHost, defaultHost)
	if host == "" {
		return ""
	}
	return joinHostPort(host, cmp.Or(port, bound))
}
