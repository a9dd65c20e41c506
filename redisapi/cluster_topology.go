package redisapi

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
)

// topology is a slot map as CLUSTER SLOTS, SHARDS and NODES describe it.
type topology struct {
	myID   string
	shards []discovery.Shard
}

// serverID returns the ID that a port of a node has in a topology.
func serverID(node string, p discovery.Port) string {
	if p == discovery.StandbyPort {
		return runID(node + " standby")
	}
	return runID(node)
}

// serversOf returns a shard's master, and then its replicas.
func serversOf(shard *discovery.Shard) []discovery.Endpoint {
	return slices.Concat([]discovery.Endpoint{shard.Master}, shard.Replicas)
}

func endpoint(addr string) (host string, port int) {
	host, digits := splitAddr(addr)
	port, _ = strconv.Atoi(digits) // its node has validated it
	return host, port
}

func clusterSlots(c *conn, t topology) {
	c.out.Array(len(t.shards))
	for _, shard := range t.shards {
		first, last := shard.Slots.Bounds()
		entry := []resp.Value{resp.Int(first), resp.Int(last)}
		for _, server := range serversOf(&shard) {
			host, port := endpoint(server.Addr)
			entry = append(entry, resp.Array(resp.String(host), resp.Int(port), resp.String(serverID(server.Node, server.Port)), resp.Map()))
		}
		c.out.Value(resp.Array(entry...))
	}
}

func clusterShards(c *conn, t topology) {
	c.out.Array(len(t.shards))
	for _, shard := range t.shards {
		servers := []resp.Value{describeServer(shard.Master, "master")}
		for _, replica := range shard.Replicas {
			servers = append(servers, describeServer(replica, "replica"))
		}
		first, last := shard.Slots.Bounds()
		c.out.Value(resp.Map(
			resp.String("slots"), resp.Array(resp.Int(first), resp.Int(last)),
			resp.String("nodes"), resp.Array(servers...),
		))
	}
}

func describeServer(server discovery.Endpoint, role string) resp.Value {
	host, port := endpoint(server.Addr)
	health := "online"
	if !server.Serving {
		health = "fail"
	}
	return resp.Map(
		resp.String("id"), resp.String(serverID(server.Node, server.Port)),
		resp.String("port"), resp.Int(port),
		resp.String("ip"), resp.String(host),
		resp.String("endpoint"), resp.String(host),
		resp.String("role"), resp.String(role),
		resp.String("replication-offset"), resp.Int(0),
		resp.String("health"), resp.String(health),
	)
}

// clusterNodes reports 0 for the bus port, the times of pings and the epoch, none of which exists here.
func clusterNodes(c *conn, t topology) {
	var text strings.Builder
	listsSelf := false
	addLine := func(server discovery.Endpoint, flags, masterID, slots string) {
		id := serverID(server.Node, server.Port)
		if id == t.myID {
			flags = "myself," + flags
			listsSelf = true
		}
		link := "connected"
		if !server.Serving {
			flags += ",fail"
			link = "disconnected"
		}
		host, port := endpoint(server.Addr)
		fmt.Fprintf(&text, "%s %s:%d@0 %s %s 0 0 0 %s%s\n", id, host, port, flags, masterID, link, slots)
	}
	for _, shard := range t.shards {
		first, last := shard.Slots.Bounds()
		addLine(shard.Master, "master", "-", fmt.Sprintf(" %d-%d", first, last))
		for _, replica := range shard.Replicas {
			addLine(replica, "slave", serverID(shard.Master.Node, shard.Master.Port), "")
		}
	}
	if !listsSelf { // Lettuce needs a line for the node that it asks.
		fmt.Fprintf(&text, "%s :0@0 myself,master,noaddr - 0 0 0 connected\n", t.myID)
	}
	c.out.Verbatim(text.String())
}
