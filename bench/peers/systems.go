package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	thunder "github.com/thunderdb/thunderdb/client"
)

// The ports of each node. They are none that an installed server has by default.
const (
	clientPort = 4101
	httpPort   = 4102
	peerPort   = 4103
	gossipPort = 4104
)

// system is a program with its settings.
type system struct {
	name       string
	program    string
	nodes      int
	cold       bool // it holds coldKeyCount keys, and caches are not warmed
	pipelines  bool // its clients send several requests before they read an answer
	fewClients bool // it is not measured with more than connections

	args func(c *cluster, node int) ([]string, error)
	dial func(c *cluster, node int) (client, error)

	// The rest may be nil.

	// form makes one cluster of the nodes, or tells that they are none yet.
	form func(ctx context.Context, c *cluster) error
	// load stores records in the fastest way that there is, and returns how long that took.
	load func(ctx context.Context, c *cluster, keys []string) (time.Duration, error)
	// join adds a node. Latency is measured of the systems that have it.
	join func(ctx context.Context, c *cluster) error
}

// systems returns all that are compared. Those that promise the same stand together.
func systems(program string) []*system {
	single := thunderdb(program, "one node", 1, 1, false)
	disk := thunderdb(program, "RF=3, disk", 3, 3, true)
	disk.join = func(_ context.Context, c *cluster) error { return c.add() }
	byHTTP := thunderdb(program, "RF=3, disk, HTTP", 3, 3, true)
	byHTTP.dial, byHTTP.pipelines, byHTTP.load = dialHTTP, false, nil
	cold := thunderdb(program, "RF=3, disk, 3M keys", 3, 3, true)
	cold.cold = true
	routed := thunderdb(program, "RF=1, owner-routed", 3, 1, false)
	routed.dial, routed.load = dialOwner, pipe
	return []*system{
		single, redisServer(), memcached(),
		thunderdb(program, "RF=1", 3, 1, false), routed, redisCluster(), olric("RF=1", 1),
		thunderdb(program, "RF=3", 3, 3, false), olric("RF=3", 3),
		disk, cold, byHTTP, etcd(),
	}
}

func (s *system) ours() bool { return strings.HasPrefix(s.name, "ThunderDB") }

// version returns that of the program, or an error where it is not installed.
func (s *system) version() (string, error) {
	ask := "--version"
	if s.ours() {
		ask = "version"
	}
	out, err := exec.Command(s.program, ask).CombinedOutput()
	return string(regexp.MustCompile(`devel|\d+\.\d+\S*`).Find(out)), err
}

func thunderdb(program, name string, nodes, copies int, disk bool) *system {
	return &system{
		name: "ThunderDB, " + name, program: program, nodes: nodes, pipelines: true, dial: dialRedis, load: importFile,
		args: func(c *cluster, i int) ([]string, error) {
			args := []string{
				"serve", "--name", fmt.Sprint("n", i), "--replicas", strconv.Itoa(copies), "--redis", c.addr(i, clientPort),
				"--http", c.addr(i, httpPort), "--peer", c.addr(i, peerPort), "--gossip", c.addr(i, gossipPort),
			}
			if i > 0 {
				args = append(args, "--join", c.addr(0, gossipPort))
			}
			if disk {
				args = append(args, "--store", "disk:"+c.path("data", i))
			}
			return args, nil
		},
		form: func(ctx context.Context, c *cluster) error {
			to, err := thunder.New(c.addr(0, httpPort))
			if err != nil {
				return err
			}
			defer to.Close()
			status, err := to.Cluster(ctx)
			if err == nil && (len(status.Members) < len(c.processes) || !status.Settled) {
				err = fmt.Errorf("%d members are not settled", len(status.Members))
			}
			return err
		},
	}
}

// importFile loads records by `thunderdb import`.
func importFile(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	var text bytes.Buffer
	for _, key := range keys {
		text.WriteString(key + " " + valueOf(key) + "\n")
	}
	if err := os.WriteFile(c.path("records", 0), text.Bytes(), 0o600); err != nil {
		return 0, err
	}
	began := time.Now()
	err := command(ctx, c.program, "import", "--addr", c.addr(0, httpPort), c.path("records", 0))
	return time.Since(began), err
}

func redisServer() *system {
	return &system{
		name: "Redis, one node", program: "redis-server", nodes: 1, pipelines: true, dial: dialRedis, load: pipe,
		args: func(c *cluster, i int) ([]string, error) { return redisArgs(c, i), nil },
	}
}

func redisArgs(c *cluster, i int) []string {
	return []string{"--bind", c.host(i), "--port", strconv.Itoa(clientPort), "--dir", c.dir, "--save", ""}
}

func redisCluster() *system {
	return &system{
		name: "Redis Cluster, RF=1", program: "redis-server", nodes: 3, pipelines: true, dial: dialRedisCluster, load: pipe,
		args: func(c *cluster, i int) ([]string, error) {
			return append(redisArgs(c, i), "--cluster-enabled", "yes", "--cluster-config-file", c.path("nodes", i),
				"--cluster-announce-ip", c.host(i), "--bind-source-addr", c.host(i)), nil
		},
		form: func(ctx context.Context, c *cluster) error {
			return command(ctx, "redis-cli", "--cluster", "create",
				c.addr(0, clientPort), c.addr(1, clientPort), c.addr(2, clientPort), "--cluster-yes")
		},
	}
}

func memcached() *system {
	return &system{
		name: "Memcached, one node", program: "memcached", nodes: 1, dial: dialMemcached,
		args: func(c *cluster, i int) ([]string, error) {
			return []string{"--listen", c.addr(i, clientPort), "--user", "nobody", "--memory-limit", "1024", "--conn-limit", "2048"}, nil
		},
	}
}

// olricConfig has writes wait for a majority. Reads ask one copy.
const olricConfig = `
server: {bindAddr: %[1]s, bindPort: %[2]d, replicaCount: %[3]d, writeQuorum: %[4]d, readQuorum: 1, replicationMode: 0, memberCountQuorum: 1}
logging: {level: WARN, output: stderr}
memberlist: {environment: local, bindAddr: %[1]s, bindPort: %[5]d, joinRetryInterval: 100ms, maxJoinAttempts: 20, peers: [%[6]s]}
`

func olric(name string, copies int) *system {
	return &system{
		name: "Olric, " + name, program: "olric-server", nodes: 3, pipelines: true, dial: dialOlric,
		fewClients: copies > 1, // with 1,000 it did not answer within 10 s
		args: func(c *cluster, i int) ([]string, error) {
			seed := ""
			if i > 0 {
				seed = strconv.Quote(c.addr(0, gossipPort))
			}
			config := fmt.Appendf(nil, olricConfig, c.host(i), clientPort, copies, copies/2+1, gossipPort, seed)
			return []string{"-c", c.path("config", i)}, os.WriteFile(c.path("config", i), config, 0o600)
		},
		form: func(_ context.Context, c *cluster) error {
			conn, err := redis.Dial("tcp", c.addr(0, clientPort))
			if err != nil {
				return err
			}
			defer conn.Close()
			members, err := redis.Values(conn.Do("CLUSTER.MEMBERS"))
			if err == nil && len(members) < c.nodes {
				err = fmt.Errorf("there are %d members", len(members))
			}
			return err
		},
	}
}

func etcd() *system {
	url := func(c *cluster, i, port int) string { return "http://" + c.addr(i, port) }
	return &system{
		name: "etcd, RF=3, disk", program: "etcd", nodes: 3, dial: dialEtcd,
		args: func(c *cluster, i int) ([]string, error) {
			var members []string
			for m := range max(c.nodes, i+1) {
				members = append(members, fmt.Sprintf("n%d=%s", m, url(c, m, peerPort)))
			}
			state := "new"
			if i >= c.nodes {
				state = "existing"
			}
			return []string{
				"--name", fmt.Sprint("n", i), "--data-dir", c.path("data", i),
				"--listen-client-urls", url(c, i, clientPort), "--advertise-client-urls", url(c, i, clientPort),
				"--listen-peer-urls", url(c, i, peerPort), "--initial-advertise-peer-urls", url(c, i, peerPort),
				"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", state,
			}, nil
		},
		form: leadByLast,
		join: func(ctx context.Context, c *cluster) error {
			to, err := connectEtcd(c, 0)
			if err != nil {
				return err
			}
			defer to.Close()
			if _, err := to.MemberAdd(ctx, []string{url(c, c.nodes, peerPort)}); err != nil {
				return err
			}
			return c.add()
		},
	}
}

// leadByLast makes etcd's last node its leader, for that one is killed when latency is measured.
func leadByLast(ctx context.Context, c *cluster) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for i := range c.nodes {
		to, err := connectEtcd(c, i)
		if err != nil {
			return err
		}
		defer to.Close()
		last, err := to.Status(ctx, c.addr(c.nodes-1, clientPort))
		if err != nil || last.Leader == last.Header.MemberId {
			return err
		}
		_, _ = to.MoveLeader(ctx, last.Header.MemberId) // only the leader can
	}
	return fmt.Errorf("node %d does not lead", c.nodes-1)
}
