package server

import (
	"cmp"
	"fmt"
	"math"
	"net"
	"net/netip"

	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// standbyPortOffset is the default distance of the standby port. Redis Cluster has its bus port there.
const standbyPortOffset = 10000

// checkRedisCluster validates the settings of the cluster ports, and sets the default of the standby port.
// The addresses must be well-formed.
func (l *Listen) checkRedisCluster(name settingNames) error {
	dependent := []address{
		{"RedisStandby", l.RedisStandby},
		{"RedisClusterAdvertise", l.RedisClusterAdvertise},
		{"RedisStandbyAdvertise", l.RedisStandbyAdvertise},
	}
	for _, a := range dependent {
		if a.addr != "" && l.RedisCluster == "" {
			return fmt.Errorf("%s needs %s", name("Listen."+a.field), name("Listen.RedisCluster"))
		}
	}
	if l.RedisCluster == "" {
		return nil
	}
	host, port, _ := socket.SplitAddr(l.RedisCluster)
	_, advertised, _ := splitAdvertised(l.RedisClusterAdvertise)
	if translated := advertised != 0 && int(advertised) != port; translated && l.RedisStandbyAdvertise == "" {
		return fmt.Errorf("%s names another port, so also set %s: clients must reach both ports",
			name("Listen.RedisClusterAdvertise"), name("Listen.RedisStandbyAdvertise"))
	}
	if l.RedisStandby != "" {
		return nil
	}
	if port != 0 {
		port += standbyPortOffset
	}
	if port > math.MaxUint16 {
		return fmt.Errorf("%s %q: the standby port would be %d; choose a lower port, or set %s",
			name("Listen.RedisCluster"), l.RedisCluster, port, name("Listen.RedisStandby"))
	}
	l.RedisStandby = joinHostPort(host, uint16(port))
	return nil
}

// forRedisCluster returns the addresses that the slot map gives to clients.
func (a *announcer) forRedisCluster(at bound) (addrs discovery.ClusterAddrs, err error) {
	if !at.cluster.IsValid() {
		return addrs, nil
	}
	addrs.Main, err = a.forClusterPort(a.Listen.RedisClusterAdvertise, at.cluster)
	if err != nil {
		return addrs, err
	}
	addrs.Standby, err = a.forClusterPort(a.Listen.RedisStandbyAdvertise, at.standby)
	return addrs, err
}

func (a *announcer) forClusterPort(advertise string, at netip.AddrPort) (string, error) {
	host, port, _ := splitAdvertised(advertise) // Listen.check has passed.
	mainHost, _, _ := splitAdvertised(a.Listen.RedisClusterAdvertise)
	defaultHost, _, _ := net.SplitHostPort(a.forRedis(at))
	host = cmp.Or(host, mainHost, defaultHost)
	if host == "" {
		return "", fmt.Errorf("this machine has no private IP address to give to Redis Cluster clients; set %s", a.setting("Listen.RedisClusterAdvertise"))
	}
	return joinHostPort(host, cmp.Or(port, at.Port())), nil
}

// listenForRedisCluster opens the cluster ports, if the node has them.
func (i *instance) listenForRedisCluster() (err error) {
	if i.Listen.RedisCluster == "" {
		return nil
	}
	i.cluster, err = i.listenAt("RedisCluster", i.Listen.RedisCluster)
	if err != nil {
		return err
	}
	i.standby, err = i.listenAt("RedisStandby", i.Listen.RedisStandby)
	return err
}

// servesRedis reports whether the node has any port for Redis commands.
func (i *instance) servesRedis() bool { return i.redis != nil || i.cluster != nil }

// RedisClusterAddr returns the host:port of the listener for Redis Cluster clients, or "" if it is disabled.
func (s *Server) RedisClusterAddr() string {
	if s.first.cluster == nil {
		return ""
	}
	return s.first.cluster.Addr().String()
}
