package main

import (
	"bytes"
	"context"
	"fmt"
	"log"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	thunder "github.com/thunderdb/thunderdb/client"
)

// The ports of each node, which differ from the defaults of installed servers.
const (
	clientPort = 4101
	httpPort   = 4102
	peerPort   = 4103
	gossipPort = 4104
	proxyPort  = 4105
)

// system is a program with its settings.
type system struct {
	name, program string
	version       string // set by installed
	nodes         int
	memoryLimit   int  // of each node, in bytes, including its page cache; 0 for none
	compacts      bool // it keeps its data on disk, and reorganizes it from time to time
	staysEmpty    bool // startup is not checked with a write

	prefix    []string      // a command that runs the program
	roundTrip time.Duration // A proxy adds it to the links between the nodes, unless it is 0.

	args func(c *cluster, node int) ([]string, error)
	dial dialer

	// The rest may be nil.

	// form joins the nodes into one cluster, or returns an error if they are not one yet.
	form func(ctx context.Context, c *cluster) error
	// load stores records in the fastest way, and returns how long that took.
	load func(ctx context.Context, c *cluster, keys []string) (time.Duration, error)
	// join adds a node.
	join func(ctx context.Context, c *cluster) error
}

func (s *system) ours() bool { return strings.HasPrefix(s.name, "ThunderDB") }

// variant returns a copy with a longer name, and other clients unless dial is nil.
func (s system) variant(suffix string, dial dialer) *system {
	s.name += suffix
	if dial != nil {
		s.dial = dial
	}
	return &s
}

// installed returns the systems whose programs run, and sets their versions.
func installed(systems ...*system) []*system {
	return slices.DeleteFunc(systems, func(s *system) bool {
		ask := "--version"
		if s.ours() {
			ask = "version"
		}
		out, err := exec.Command(s.program, ask).CombinedOutput()
		s.version = string(regexp.MustCompile(`devel|\d+\.\d+\S*`).Find(out))
		if err != nil {
			log.Printf("skipping %s: %v", s.name, err)
		}
		return err != nil
	})
}

// thunderdb returns ThunderDB with further flags, in which DIR stands for a directory of each node.
func thunderdb(program, name string, nodes, replicas int, flags ...string) *system {
	return &system{
		name: "ThunderDB, " + name, program: program, nodes: nodes, dial: dialRedis, load: importFile,
		compacts: slices.Contains(flags, "disk:DIR"),
		args: func(c *cluster, i int) ([]string, error) {
			args := []string{
				"serve", "--name", fmt.Sprint("n", i), "--replicas", strconv.Itoa(replicas), "--redis", c.addr(i, clientPort),
				"--http", c.addr(i, httpPort), "--peer", c.addr(i, peerPort), "--gossip", c.addr(i, gossipPort),
			}
			if !slices.Contains(flags, "--store") {
				args = append(args, "--store", "memory")
			}
			if c.roundTrip > 0 {
				args = append(args, "--peer-advertise", c.peerAddr(i))
			}
			if i > 0 {
				args = append(args, "--join", c.addr(0, gossipPort))
			}
			return append(args, each(flags, func(flag string) string { return strings.ReplaceAll(flag, "DIR", c.path("data", i)) })...), nil
		},
		form: func(ctx context.Context, c *cluster) error {
			ctx, cancel := context.WithTimeout(ctx, time.Minute)
			defer cancel()
			return awaitStatus(ctx, c.addr(0, httpPort), 100*time.Millisecond, func(s *thunder.Cluster) bool {
				return s.Settled && len(s.Members) >= len(c.processes)
			})
		},
	}
}

func onDisk(program string) *system {
	s := thunderdb(program, "RF=3, disk", 3, 3, "--store", "disk:DIR")
	s.join = func(_ context.Context, c *cluster) error { return c.addNode() }
	return s
}

func overHTTP(program string) *system {
	s := onDisk(program).variant(", HTTP", dialHTTP)
	s.load = nil
	return s
}

func ownerRouted(program string) *system {
	s := thunderdb(program, "RF=1, owner-routed", 3, 1)
	s.dial = atOwner(dialRedis)
	s.load = loadByPipeline
	return s
}

// importFile loads records with `thunderdb import`.
func importFile(ctx context.Context, c *cluster, keys []string) (time.Duration, error) {
	if err := writeRecords(c.path("records", 0), keys); err != nil {
		return 0, err
	}
	began := time.Now()
	err := command(ctx, c.program, "import", "--addr", c.addr(0, httpPort), c.path("records", 0))
	return time.Since(began), err
}

// writeRecords writes a file for `thunderdb import`.
func writeRecords(path string, keys []string) error {
	var text bytes.Buffer
	for _, key := range keys {
		text.WriteString(key + " " + valueOf(key) + "\n")
	}
	return os.WriteFile(path, text.Bytes(), 0o600)
}

// redisServer returns one Redis with further flags.
func redisServer(name string, flags ...string) *system {
	return &system{
		name: "Redis, " + name, program: "redis-server", nodes: 1, dial: dialRedis, load: loadByPipeline,
		args: func(c *cluster, i int) ([]string, error) { return redisArgs(c, i, flags...), nil },
	}
}

func redisArgs(c *cluster, i int, flags ...string) []string {
	return append([]string{"--bind", c.Host(i), "--port", strconv.Itoa(clientPort), "--dir", c.dir, "--save", ""}, flags...)
}

func syncedRedis() *system {
	return redisServer("one node, fsync", "--appendonly", "yes", "--appendfsync", "always")
}

// etcdProgram is built by `make bench-etcd`, at the version in go.mod. An etcd on the PATH may be much older.
const etcdProgram = "../bin/etcd"

func etcd() *system {
	url := func(c *cluster, i, port int) string { return "http://" + c.addr(i, port) }
	return &system{
		name: "etcd, RF=3, disk", program: etcdProgram, nodes: 3, compacts: true, dial: dialEtcd,
		args: func(c *cluster, i int) ([]string, error) {
			var members []string
			for m := range max(c.nodes, i+1) {
				members = append(members, fmt.Sprintf("n%d=http://%s", m, c.peerAddr(m)))
			}
			state := "new"
			if i >= c.nodes {
				state = "existing"
			}
			electionTimeout := max(time.Second, 10*c.roundTrip) // This is the default, or ten round trips.
			return []string{
				"--name", fmt.Sprint("n", i), "--data-dir", c.path("data", i), "--election-timeout", fmt.Sprint(electionTimeout.Milliseconds()),
				"--listen-client-urls", url(c, i, clientPort), "--advertise-client-urls", url(c, i, clientPort),
				"--listen-peer-urls", url(c, i, peerPort), "--initial-advertise-peer-urls", "http://" + c.peerAddr(i),
				"--initial-cluster", strings.Join(members, ","), "--initial-cluster-state", state,
				"--listen-metrics-urls", url(c, i, httpPort),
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
			return c.addNode()
		},
	}
}

// leadByLast makes etcd's last node its leader, because that node is killed when latency is measured.
func leadByLast(ctx context.Context, c *cluster) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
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
