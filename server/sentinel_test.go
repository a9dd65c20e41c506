package server

import (
	"bufio"
	"cmp"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/network/tlsconn"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

type sentinelNode struct {
	*Server
	stop func()
	cut  atomic.Bool // has an effect only with partitionable
}

// partitionable lets a test cut a node off. Its failure detection is then not relaxed.
func partitionable(n *sentinelNode, cfg *Config) { cfg.Cut = n.cut.Load }

// runThree starts three nodes with Redis listeners, and waits until each has a ring of all three.
func runThree(t *testing.T, cfg Config, edits ...func(*sentinelNode, *Config)) []*sentinelNode {
	var nodes []*sentinelNode
	cfg.Listen.Redis, cfg.Store.Discard = "127.0.0.1:0", true
	for _, cfg.Name = range numbered("n", 3) {
		n := new(sentinelNode)
		for _, edit := range edits {
			edit(n, &cfg)
		}
		s, err := New(cfg)
		if err != nil {
			t.Fatal(err)
		}
		n.Server, n.stop = s, runUntil(t, s)
		if err := s.AwaitReady(t.Context()); err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, n)
		cfg.Cluster.Join = []string{nodes[0].GossipAddr()}
	}
	eventually(t, func() error {
		for _, n := range nodes {
			if r := n.first.process.Node.Ring(); r == nil || len(r.Members()) < 3 || n.first.process.Node.NextRing() != nil {
				return fmt.Errorf("the ring of %s still changes", n.Name())
			}
		}
		return nil
	})
	return nodes
}

// runSentinels starts three nodes, and returns them with that of the name "app" first.
func runSentinels(t *testing.T, cfg Config) []*sentinelNode {
	return awaitMaster(t, runThree(t, cfg))
}

// awaitMaster starts the heartbeats, waits until all nodes agree on the name "app", and moves its node to the front.
func awaitMaster(t *testing.T, nodes []*sentinelNode) []*sentinelNode {
	var named []string
	eventually(t, func() error {
		named = nil
		for _, n := range nodes {
			v := n.first.process.Service.Sentinel.Lookup(t.Context(), "app")
			if len(v.Masters) == 0 || len(v.Nodes) < 3 || v.Quorum < 2 {
				return fmt.Errorf("%+v", v)
			}
			named = append(named, v.Masters[0].Node.Addr)
		}
		if len(slices.Compact(named)) > 1 {
			return fmt.Errorf("the nodes name %q", named)
		}
		return nil
	})
	at := slices.IndexFunc(nodes, func(n *sentinelNode) bool { return n.RedisAddr() == named[0] })
	nodes[0], nodes[at] = nodes[at], nodes[0]
	return nodes
}

// dialLines sends inline commands, and returns a function that reads up to a text, or with "" to the end.
func dialLines(t *testing.T, addr, commands string) (readUntil func(string) string) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	c.SetDeadline(time.Now().Add(patience))
	io.WriteString(c, strings.ReplaceAll(commands+";", ";", "\r\n"))
	in := bufio.NewReader(c)
	return func(end string) (text string) {
		t.Helper()
		for end == "" || !strings.Contains(text, end) {
			line, err := in.ReadString('\n')
			text += line
			if errors.Is(err, io.EOF) && end == "" {
				break
			} else if err != nil {
				t.Fatalf("waiting for %q: got %q, %v", end, text, err)
			}
		}
		return text
	}
}

func spaced(addr string) string { return strings.Replace(addr, ":", " ", 1) }

func TestSentinelCommands(t *testing.T) {
	t.Parallel()
	nodes := runSentinels(t, Config{Sentinel: Sentinel{Names: []string{"jobs"}}})
	master, asked := nodes[0], nodes[1]
	host, port, _ := net.SplitHostPort(master.RedisAddr())
	for _, protocol := range []int{2, 3} {
		c := redis.NewSentinelClient(testenv.Patient(&redis.Options{Addr: asked.RedisAddr(), Protocol: protocol}))
		defer c.Close()
		got, err := c.Master(t.Context(), "app").Result()
		for field, want := range map[string]string{"name": "app", "ip": host, "port": port, "flags": "master", "num-slaves": "0", "num-other-sentinels": "2", "quorum": "2"} {
			if got[field] != want || len(got["runid"]) != 40 {
				t.Errorf("RESP%d: got %v, %v, want %s %s", protocol, got, err, field, want)
			}
		}
		list := c.Sentinels(t.Context(), "app")
		want := map[string]bool{nodes[2].RedisAddr(): true, master.RedisAddr(): true}
		if len(list.Val()) != 2 || slices.ContainsFunc(list.Val(), func(n map[string]string) bool { return n["flags"] != "sentinel" || !want[n["ip"]+":"+n["port"]] }) {
			t.Errorf("RESP%d: %v", protocol, list)
		}
	}
	_, do := redisSession(t, asked.Server)
	do("SENTINEL GET-MASTER-ADDR-BY-NAME app", "["+spaced(master.RedisAddr())+"]")
	do("SENTINEL MASTERS", "[[name app *] [name jobs *] [name mymaster *]]")
	do("SENTINEL SLAVES app", "[]")
	do("SENTINEL REPLICAS app", "[]")
	do("SENTINEL GET-PRIMARY-ADDR-BY-NAME app", "["+spaced(master.RedisAddr())+"]")
	do("SENTINEL PRIMARY app", "[name app *]")
	do("SENTINEL PRIMARIES", "[[name app *] [name jobs *] [name mymaster *]]")
	do("SENTINEL CKQUORUM app", "OK 3 usable*")
	do("INFO sentinel", "*sentinel_masters:3*name=app,status=ok,address="+master.RedisAddr()+",slaves=0,sentinels=3*")
	do("ROLE", "[master 0 []]")

	events := dialLines(t, master.RedisAddr(), "SUBSCRIBE +switch-master")
	blocked := dialLines(t, master.RedisAddr(), "PING;BLPOP q 0")
	events(":1\r\n")
	blocked("PONG")
	do("SENTINEL FAILOVER app", "OK")
	events("app " + spaced(master.RedisAddr()) + " 127.0.0.1 ")
	if got := blocked(""); got != "" && got != "*-1\r\n" { // the latter if it had not yet blocked
		t.Errorf("a blocked client of the old node got %q", got)
	}
}

// Only the node that is cut off gets a short timeout, because on a slow machine the others would miss each other's heartbeats.
// Package discovery tests on a fake clock that they move the names of a silent node.
func TestSentinelOnAnIsolatedNode(t *testing.T) {
	t.Parallel()
	old := awaitMaster(t, runThree(t, Config{Listen: Listen{Sentinel: "127.0.0.1:0"}}, partitionable))[0]
	idle := dialLines(t, old.RedisAddr(), "SET k 1")
	stranded := dialLines(t, old.SentinelAddr(), "SUBSCRIBE +switch-master")
	idle("OK")
	stranded(":1\r\n")

	old.cut.Store(true)
	defer old.cut.Store(false)
	write := dialLines(t, old.RedisAddr(), "ECHO a;SET k 2;ECHO b")
	dialLines(t, old.RedisAddr(), "PING")("PONG") // the write's connection was accepted before this one
	old.first.process.Service.Sentinel.SetTimeout(time.Second)
	if got := write(""); got != "$1\r\na\r\n" {
		t.Errorf("a write got %q, want the connection to be closed", got)
	}
	idle("")
	stranded("")

	wantHangUp(t, old.RedisAddr(), "SENTINEL GET-MASTER-ADDR-BY-NAME app")
	wantHangUp(t, old.SentinelAddr(), "HELLO 3", "SENTINEL MASTERS")
	for command, want := range map[string]string{
		"SENTINEL MASTERS": "*0\r\n", "SENTINEL CKQUORUM app": "-NOQUORUM", "ROLE": "$5\r\nslave\r\n", "INFO replication": "role:slave",
	} {
		var got string
		eventually(t, func() error { // an isolated node closes connections that are a few seconds old
			got = dialLines(t, old.RedisAddr(), command+";QUIT")("")
			if got == "" {
				return fmt.Errorf("%s got no reply", command)
			}
			return nil
		})
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", command, got, want)
		}
	}
}

func TestSentinelAnnouncesTheFailureOfAMaster(t *testing.T) {
	t.Parallel()
	nodes := runSentinels(t, Config{})
	old := nodes[0]
	switches := dialLines(t, nodes[1].RedisAddr(), "SUBSCRIBE +switch-master")
	down := dialLines(t, nodes[1].RedisAddr(), "PSUBSCRIBE [-+]sdown [-+]odown")
	switches(":1\r\n")
	down(":2\r\n")
	master := "app " + spaced(old.RedisAddr())
	old.stop()
	switches(master)
	down("+sdown\r\n")
	down("master " + master + " #quorum 2/2\r\n")
}

func TestSentinelClientFailsOverByTLS(t *testing.T) {
	t.Parallel()
	t.Run("Redis port", func(t *testing.T) { failOverByTLS(t, Listen{}) })
	t.Run("Sentinel port", func(t *testing.T) { failOverByTLS(t, Listen{Sentinel: "127.0.0.1:0"}) })
}

func failOverByTLS(t *testing.T, listen Listen) {
	t.Parallel()
	dir := tlsconn.CertDir(t.TempDir())
	if err := errors.Join(dir.MakeCA(), dir.MakeNode("node", []string{"127.0.0.1"})); err != nil {
		t.Fatal(err)
	}
	const token = "0123456789abcdef"
	files := dir.Files("node")
	ca, err := files.ReadCA()
	if err != nil {
		t.Fatal(err)
	}
	nodes := runSentinels(t, Config{Listen: listen, Token: token, TLS: TLS{CA: files.CA, Cert: files.Cert, Key: files.Key}})
	c := redis.NewFailoverClient(&redis.FailoverOptions{ // it discovers the other Sentinels
		MasterName: "app", SentinelAddrs: []string{cmp.Or(nodes[0].SentinelAddr(), nodes[0].RedisAddr())},
		Password: token, SentinelPassword: token, TLSConfig: &tls.Config{RootCAs: ca},
		DialTimeout: testenv.ClientTimeout, ReadTimeout: testenv.ClientTimeout, WriteTimeout: testenv.ClientTimeout,
	})
	defer c.Close()
	if err := c.Set(t.Context(), "k", "v", 0).Err(); err != nil {
		t.Fatal(err)
	}
	nodes[0].stop()
	eventually(t, func() error { return c.Get(t.Context(), "k").Err() })
}

func TestSentinelPermissions(t *testing.T) {
	t.Parallel()
	const scoped = "fedcba9876543210fedcba9876543210"
	tokens := filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x write prefix=app/", sha256.Sum256([]byte(scoped))), 0o600)
	const lookup, found = "SENTINEL GET-MASTER-ADDR-BY-NAME app", "db.example.org\r\n$4\r\n7000"
	for public, steps := range map[bool][][2]string{
		false: {
			{lookup, "-NOAUTH"}, {"SUBSCRIBE +switch-master", "-NOAUTH"}, {"HELLO 3", "-NOAUTH"},
			{"AUTH " + scoped + ";" + lookup, found}, {"AUTH " + scoped + ";SUBSCRIBE +switch-master +replica-reconf-done", ":2"},
			{"AUTH " + scoped + ";SENTINEL FAILOVER app", "-NOPERM"}, {"AUTH " + scoped + ";SUBSCRIBE +switch-master news", "-NOPERM"},
		},
		true: {
			{lookup, found}, {"HELLO 3;SENTINEL MASTERS", "*2\r\n%"}, {"SUBSCRIBE +switch-master;PING", "pong"},
			{"SUBSCRIBE news", "-NOAUTH"}, {"PSUBSCRIBE *", "-NOAUTH"}, {"SENTINEL FAILOVER app", "-NOAUTH"}, {"HELLO 3;GET k", "-NOAUTH"}, {"INFO", "-NOAUTH"},
		},
	} {
		s := run(t, Config{
			Token: "0123456789abcdef", Tokens: tokens, Listen: Listen{Redis: "127.0.0.1:0"},
			Sentinel: Sentinel{Advertise: "db.example.org:7000", Public: public},
		})
		for _, step := range steps {
			if got := dialLines(t, s.RedisAddr(), step[0]+";QUIT")(""); !strings.Contains(got, step[1]) {
				t.Errorf("public %t: %s: got %q, want %q", public, step[0], got, step[1])
			}
		}
	}
}

func TestSentinelSettingsAreChecked(t *testing.T) {
	t.Parallel()
	for addr, valid := range map[string]bool{"none": true, "[::1]:6379": true, "db:6379": true, "db": false, ":6379": false, "db:0": false, "0.0.0.0:6379": false, "a b:1": false} {
		if err := (Config{Sentinel: Sentinel{Advertise: addr}}).Validate(); (err == nil) != valid {
			t.Errorf("%q: %v", addr, err)
		}
	}
	if err := (Config{Sentinel: Sentinel{Names: []string{"a b"}}}).Validate(); err == nil {
		t.Error("a name with a space is accepted")
	}
}

func TestGoRedisFollowsAnotherSentinelThanItsMaster(t *testing.T) {
	t.Parallel()
	nodes := runSentinels(t, Config{})
	began := time.Now()
	dialLines(t, nodes[0].RedisAddr(), "CLIENT SETINFO LIB-NAME go-redis(,go1.26);SENTINEL GET-MASTER-ADDR-BY-NAME app")("127.0.0.1")
	if took := time.Since(began); took < 50*time.Millisecond { // a lower bound holds under any load
		t.Errorf("the named node answered after %v, and could win the race of Sentinels", took)
	}
}

// Applications could use these channels before nodes answered as Sentinels.
func TestPublishingOnSentinelChannels(t *testing.T) {
	t.Parallel()
	const writer = "fedcba9876543210fedcba9876543210"
	tokens := filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x write", sha256.Sum256([]byte(writer))), 0o600)
	s := run(t, Config{Token: ownerToken, Tokens: tokens, Listen: Listen{Redis: "127.0.0.1:0"}, Sentinel: Sentinel{Public: true}})
	const subscribe = "SUBSCRIBE +sentinel +reboot +switch-master +slave-reconf-done"
	reader := dialLines(t, s.RedisAddr(), "AUTH "+ownerToken+";"+subscribe)
	reader(":4\r\n")
	dialLines(t, s.RedisAddr(), "AUTH "+ownerToken+";SUBSCRIBE +reboot")(":1\r\n") // an application
	dialLines(t, s.RedisAddr(), subscribe)(":4\r\n")                               // without a token, it receives only the node's own events
	for _, c := range [][3]string{
		{writer, "PUBLISH +switch-master forged", "-NOPERM"},
		{writer, "PUBLISH +sentinel forged", ":0\r\n"},
		{writer, "PUBLISH +reboot forged", ":1\r\n"},
		{ownerToken, "PUBLISH +switch-master first", ":1\r\n"},
		{writer, "PUBLISH +slave-reconf-done second", ":1\r\n"},
	} {
		if got := dialLines(t, s.RedisAddr(), "AUTH "+c[0]+";"+c[1]+";QUIT")(""); !strings.Contains(got, c[2]) {
			t.Fatalf("%s: got %q, want %q", c[1], got, c[2])
		}
	}
	if got := reader("second"); !strings.Contains(got, "first") || strings.Contains(got, "forged") {
		t.Errorf("the subscriber got %q", got)
	}
}
