package server

import (
	"crypto/sha256"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func bothPorts() Listen { return Listen{Redis: "127.0.0.1:0", Sentinel: "127.0.0.1:0"} }

// wantReplies sends each list of commands on a new connection, and looks for a text in the replies.
func wantReplies(t *testing.T, addr string, wants map[string]string) {
	t.Helper()
	for commands, want := range wants {
		if got := dialLines(t, addr, commands+";QUIT")(""); !strings.Contains(got, want) {
			t.Errorf("%.100s: got %.300q, want %q", commands, got, want)
		}
	}
}

func wantHangUp(t *testing.T, addr string, commands ...string) {
	t.Helper()
	for _, command := range commands {
		if got := dialLines(t, addr, command+";QUIT")(""); got != "" {
			t.Errorf("%s: got %q, want the connection to be closed", command, got)
		}
	}
}

func TestSentinelPortIsOnlyASentinel(t *testing.T) {
	t.Parallel()
	s := run(t, Config{Listen: bothPorts()})
	_, port, _ := net.SplitHostPort(s.RedisAddr())
	const unknown = "-ERR unknown"
	wantReplies(t, s.SentinelAddr(), map[string]string{
		"HELLO 3": "mode\r\n$8\r\nsentinel\r\n", "INFO server": "redis_mode:sentinel\r\n", "INFO replication": "$0\r\n",
		"INFO": "name=mymaster,status=ok,address=" + s.RedisAddr(), "ROLE": "sentinel\r\n*1\r\n$8\r\nmymaster\r\n",
		"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster": port, "CLIENT TRACKING ON OPTIN;PING": "+OK\r\n+PONG",
		"GET k": unknown, "SET a 1;SET b 2": unknown, "MULTI": unknown, "EVAL return 0": unknown, "PUBLISH +switch-master x": unknown,
		"CONFIG GET *": unknown, "CLIENT KILL TYPE normal": unknown, "SSUBSCRIBE c": unknown,
		"PSUBSCRIBE " + strings.Join(numbered("p", 1000), " "): "-ERR too many subscriptions",
	})
	wantReplies(t, s.RedisAddr(), map[string]string{"HELLO 3": "standalone", "EXISTS a b": ":0"})
}

func TestSentinelPortNeedsATokenUnlessPublic(t *testing.T) {
	t.Parallel()
	for public, wants := range map[bool]map[string]string{
		false: {"SENTINEL MASTERS": "-NOAUTH", "ROLE": "-NOAUTH", "INFO": "-NOAUTH", "PSUBSCRIBE *": "-NOAUTH", "AUTH " + ownerToken + ";ROLE": "mymaster"},
		true:  {"SENTINEL MASTERS": "mymaster", "ROLE": "mymaster", "INFO": "mymaster", "PSUBSCRIBE *": ":1", "SENTINEL FAILOVER app": "-NOAUTH"},
	} {
		s := run(t, Config{Token: ownerToken, Listen: bothPorts(), Sentinel: Sentinel{Public: public}})
		wantReplies(t, s.SentinelAddr(), wants)
	}
}

func TestSentinelSubscribersGetEventsAndNoApplicationMessages(t *testing.T) {
	t.Parallel()
	const scoped = "fedcba9876543210fedcba9876543210"
	tokens := filepath.Join(t.TempDir(), "tokens")
	os.WriteFile(tokens, fmt.Appendf(nil, "app sha256:%x read write prefix=app/", sha256.Sum256([]byte(scoped))), 0o600)
	nodes := runSentinels(t, Config{Token: ownerToken, Tokens: tokens, Listen: bothPorts(), NotifyKeyspaceEvents: "KEA"})
	old := nodes[0]
	switched := "app " + spaced(old.RedisAddr()) + " 127.0.0.1 "
	var checks []func()
	for _, client := range [][2]string{{old.SentinelAddr(), ownerToken}, {old.SentinelAddr(), scoped}, {old.RedisAddr(), scoped}} {
		for subscribe, want := range map[string]string{ // of Lettuce, rueidis and node-redis
			"PSUBSCRIBE *": switched,
			"SUBSCRIBE +sentinel +slave -sdown +sdown +switch-master +reboot":                  switched,
			"PSUBSCRIBE switch-master [-+]sdown +slave +sentinel [-+]odown +slave-reconf-done": spaced(old.RedisAddr()) + " @ app ",
		} {
			read := dialLines(t, client[0], "AUTH "+client[1]+";"+subscribe+";PING")
			read("pong")
			checks = append(checks, func() {
				if got := read(want); strings.Contains(got, "secret") {
					t.Errorf("%s: got %q", subscribe, got)
				}
			})
		}
	}
	const owner = "AUTH " + ownerToken + ";"
	for _, n := range nodes[:2] {
		wantReplies(t, n.RedisAddr(), map[string]string{
			owner + "SET secret 1;PUBLISH orders secret;PUBLISH +switch-master secret;PUBLISH +sentinel secret;PUBSUB NUMPAT": strings.Repeat(":0\r\n", 4),
		})
	}
	wantReplies(t, old.SentinelAddr(), map[string]string{owner + "SENTINEL FAILOVER app": strings.Repeat("+OK\r\n", 3)})
	for _, check := range checks {
		check()
	}
}

func TestSentinelPortListsOnlySentinelPorts(t *testing.T) {
	t.Parallel()
	nodes := runThree(t, Config{Listen: bothPorts()}, func(_ *sentinelNode, cfg *Config) {
		if cfg.Name == numbered("n", 3)[2] {
			cfg.Listen.Sentinel = ""
		}
	})
	awaitMaster(t, slices.Clone(nodes))
	for asked, want := range map[string][]string{
		nodes[0].SentinelAddr(): {nodes[1].SentinelAddr()},
		nodes[0].RedisAddr():    {nodes[1].SentinelAddr(), nodes[2].RedisAddr()},
	} {
		c := redis.NewSentinelClient(testenv.Patient(&redis.Options{Addr: asked}))
		defer c.Close()
		var got []string
		for _, n := range c.Sentinels(t.Context(), "app").Val() {
			got = append(got, n["ip"]+":"+n["port"])
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s lists %q, want %q", asked, got, want)
		}
	}
	events := dialLines(t, nodes[0].SentinelAddr(), "SUBSCRIBE +sdown")
	events(":1\r\n")
	nodes[1].stop()
	events(spaced(nodes[1].SentinelAddr()) + " @ app 127.0.0.1 ")
}

func TestNodeWithoutAClusterSendsSentinelClientsAway(t *testing.T) {
	t.Parallel()
	s, err := New(Config{Listen: bothPorts(), Cluster: Cluster{BootstrapExpect: 3}})
	if err != nil {
		t.Fatal(err)
	}
	runUntil(t, s)
	c := redis.NewSentinelClient(testenv.Patient(&redis.Options{Addr: s.RedisAddr()}))
	defer c.Close()
	eventually(t, func() error { return c.Process(t.Context(), redis.NewCmd(t.Context(), "SENTINEL", "MYID")) }) // the store is open
	lookups := []string{"SENTINEL GET-MASTER-ADDR-BY-NAME app", "SENTINEL MASTER app", "SENTINEL SLAVES app"}
	wantHangUp(t, s.RedisAddr(), lookups...)
	wantHangUp(t, s.SentinelAddr(), append(lookups, "SENTINEL MASTERS", "HELLO 3", "PING", "SUBSCRIBE +switch-master")...)
	wantReplies(t, s.RedisAddr(), map[string]string{"SENTINEL MASTERS": "*0\r\n+OK"})
	wantReplies(t, s.SentinelAddr(), map[string]string{"SENTINEL CKQUORUM app": "-NOQUORUM"})
}

func TestAdvertisedSentinelPort(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ advertise, portAdvertise, want string }{
		{"", "", "10.0.0.1:26379"}, {"", ":1", "10.0.0.1:1"}, {"", "none", ""},
		{"db:7000", "", "db:26379"}, {"[::1]:7000", ":1", "[::1]:1"}, {"db:7000", "other", "other:26379"},
		{"none", "", ""}, {"none", "other:1", "other:1"},
	} {
		s := Sentinel{Advertise: c.advertise, PortAdvertise: c.portAdvertise}
		if got := s.portAddr(26379, "10.0.0.1:26379"); got != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
}

func TestSentinelPortSettingsAreChecked(t *testing.T) {
	t.Parallel()
	for want, cfg := range map[string]Config{
		"--sentinel needs --redis": {Listen: Listen{Sentinel: "127.0.0.1:0"}},
		`--sentinel "26379"`:       {Listen: Listen{Redis: "127.0.0.1:0", Sentinel: "26379"}},
		"--token":                  {Listen: Listen{Redis: "127.0.0.1:0", Sentinel: "0.0.0.0:0"}},
		"needs --sentinel":         {Sentinel: Sentinel{PortAdvertise: ":1"}},
		"bad port":                 {Listen: bothPorts(), Sentinel: Sentinel{PortAdvertise: "db:0"}},
	} {
		cfg.FlagNames = true
		if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
