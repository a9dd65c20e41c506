package server

import (
	"errors"
	"fmt"
	"net"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/engine/sentinel"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/node/health"
)

// Sentinel configures how a node answers Redis Sentinel clients. See docs/sentinel.md.
type Sentinel struct {
	// Advertise is the host:port at which clients reach Listen.Redis. The default is that listener's
	// port at Listen.Advertise. With "none", clients are never sent to this node.
	Advertise string
	// Names lists master names besides "mymaster" for SENTINEL MASTERS, which is how redis-py looks one
	// up. Clients that ask by name can use any.
	Names []string
	// Public lets clients without a token look up the nodes' addresses.
	Public bool
}

const advertiseNone = "none"

func (c *Sentinel) check(name settingNames) error {
	for _, master := range c.Names {
		if !sentinel.ValidName(master) {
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

func (i *instance) newSentinel() *sentinel.Sentinel {
	s := sentinel.New(sentinel.Config{
		Name: i.Name, Boot: i.boot, Addr: i.sentinelAddr(), Names: i.Sentinel.Names, Members: i.sentinelMembers,
		Available: func() bool { return i.node.Serves() == nil && !i.node.Isolated() },
	})
	s.Attach(i.node)
	return s
}

func (i *instance) sentinelMembers() (members []sentinel.Member) {
	r, view := i.node.Ring(), i.pool.View()
	if r == nil {
		return nil
	}
	isUp := health.UpIn(view)
	for _, m := range r.Members() {
		seen, _ := view.Find(m.Name)
		members = append(members, sentinel.Member{Name: m.Name, Up: isUp(&m), Legacy: seen.Levels.Supported < feature.Sentinel})
	}
	return members
}
