package e2e

import (
	"fmt"
	"strings"
	"testing"
)

// startSourceCluster starts a Redis Cluster. Its first server has the tag {b}, the second has {a}, and any others have no slots.
func startSourceCluster(t *testing.T, count int) []*realRedis {
	t.Helper()
	var servers []*realRedis
	for i := range count {
		bus := freePort(t)
		s := startSource(t, "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-node-timeout", "300000")
		s.do("CLUSTER", "SET-CONFIG-EPOCH", i+1)
		if i < 2 {
			s.do("CLUSTER", "ADDSLOTSRANGE", i*8192, i*8192+8191)
		}
		for _, earlier := range servers {
			earlier.do("CLUSTER", "MEET", "127.0.0.1", s.port, bus)
		}
		servers = append(servers, s)
	}
	for _, s := range servers {
		s.awaitReply("cluster_state:ok", "CLUSTER", "INFO")
	}
	return servers
}

func (r *realRedis) awaitReply(want, command string, args ...any) {
	r.t.Helper()
	await(r.t, followPatience, func() error {
		if got := fmt.Sprintf("%s", r.do(command, args...)); !strings.Contains(got, want) {
			return fmt.Errorf("%s lacks %q: %s", command, want, got)
		}
		return nil
	})
}

func TestFollowARedisClusterWhileANodeIsKilledAndAShardIsFlushed(t *testing.T) {
	t.Parallel()
	masters := startSourceCluster(t, 2)
	nodes := startCluster(t, 3)
	masters[0].do("SET", "{b}flushed", 1)
	first := startMixedLoad(t, masters[0], "{b}", 0)
	second := startMixedLoad(t, masters[1], "{a}", 0)
	f := startFollower(nodes[0], masters[1].addr)
	f.awaitOutput("following", 2)
	masters[0].do("FLUSHALL")
	first.awaitRounds()
	nodes[1].kill()
	second.awaitRounds()
	first.stop()
	second.stop()
	f.finish()
	wantSameContents(t, nodes[0], masters...)
}

func TestFollowARedisClusterThroughReshardingAndFailover(t *testing.T) {
	t.Parallel()
	servers := startSourceCluster(t, 3)
	from, to, replica := servers[0], servers[1], servers[2]
	replica.do("CLUSTER", "REPLICATE", to.do("CLUSTER", "MYID"))
	from.do("MSET", "{b}moved", 1, "{b}deleted", 1)
	n := startCluster(t, 1)[0]
	f := startFollower(n, to.addr)
	f.awaitOutput("following", 2)

	slot := from.do("CLUSTER", "KEYSLOT", "b")
	to.do("CLUSTER", "SETSLOT", slot, "IMPORTING", from.do("CLUSTER", "MYID"))
	from.do("CLUSTER", "SETSLOT", slot, "MIGRATING", to.do("CLUSTER", "MYID"))
	from.do("MIGRATE", "127.0.0.1", to.port, "{b}moved", 0, followPatience.Milliseconds())
	f.awaitOutput("waiting for the source: the Redis Cluster is moving slots", 1)
	from.do("DEL", "{b}deleted")
	to.do("CLUSTER", "SETSLOT", slot, "NODE", to.do("CLUSTER", "MYID"))
	from.do("CLUSTER", "SETSLOT", slot, "NODE", to.do("CLUSTER", "MYID"))
	f.awaitOutput("following", 4)

	// The replica must have all that the follower has, or the follower could not resume from it.
	to.do("CONFIG", "SET", "repl-ping-replica-period", 3600)
	to.do("INCR", "{b}moved")
	f.until("both acknowledgements", func() bool { return to.do("WAIT", 2, 500) == int64(2) })
	replica.awaitReply(fmt.Sprint(" ", slot, " "), "CLUSTER", "NODES")
	to.conn.Do("SHUTDOWN", "NOSAVE")
	replica.do("CLUSTER", "FAILOVER", "TAKEOVER")
	f.awaitOutput(replica.addr+": resumed at offset", 1)
	replica.do("INCR", "{b}moved")
	f.finish()
	wantKeys(t, n, "0", "{b}moved")
	wantSameContents(t, n, from, replica)
}
