package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/internal/network/localaddr"
)

// twoNetworks returns the network of the machine h1. It is 10.0.0.1 among the nodes, and has its
// default route and its first private address on a Docker bridge.
func twoNetworks(seeds, others []string) *network {
	lan, bridge := netip.MustParsePrefix("10.0.0.1/24"), netip.MustParsePrefix("172.17.0.1/16")
	names := map[string]string{"h1": "127.0.1.1", "localhost": "127.0.0.1", "gateway": "192.0.2.1"}
	return &network{
		Machine: localaddr.Machine{Prefixes: []netip.Prefix{bridge, lan}, Source: func(target netip.Addr) (netip.Addr, bool) {
			if lan.Contains(target) {
				return lan.Addr(), true
			}
			return bridge.Addr(), true
		}},
		lookup: func(_ context.Context, host string) ([]netip.Addr, error) {
			if names[host] == "" {
				return nil, errors.New("no such host")
			}
			return []netip.Addr{netip.MustParseAddr(names[host])}, nil
		},
		privateIP: func() (string, error) { return bridge.Addr().String(), nil },
		seeds:     parseAddrs(seeds),
		others:    parseAddrs(others),
	}
}

func TestAnnouncedAddresses(t *testing.T) {
	t.Parallel()
	neighbor := []string{"10.0.0.2:7946"}
	const lan = "10.0.0.1:0 10.0.0.1:7947 10.0.0.1:8080"
	for name, c := range map[string]struct {
		listen        Listen // wildcards with the default ports, unless set
		seeds, others []string
		want          string // gossip, peer and HTTP, or a part of the error
	}{
		"nobody is known":               {want: "172.17.0.1:0 172.17.0.1:7947 172.17.0.1:8080"},
		"a seed":                        {seeds: neighbor, want: lan},
		"a known node":                  {others: neighbor, want: lan},
		"its own address as a seed":     {seeds: []string{"10.0.0.1:7946", "10.1.0.1:7946"}, want: lan},
		"a neighbor and stale seeds":    {seeds: []string{"10.1.0.1:7946", "10.2.0.1:7946", "10.0.0.2:7946"}, want: lan},
		"a node announces its bridge":   {seeds: []string{"10.0.0.1:7946"}, others: []string{"172.17.0.1:7946"}, want: lan},
		"only gossip is bound":          {listen: Listen{Gossip: "10.0.0.1:7946"}, want: lan},
		"its name resolves to loopback": {listen: Listen{Advertise: "h1"}, seeds: neighbor, want: "10.0.0.1:0 10.0.0.1:7947 h1:8080"},
		"NAT": {
			listen: Listen{Advertise: "gateway", GossipAdvertise: ":17946", PeerAdvertise: ":17947", HTTPAdvertise: "db.example.org:80"},
			seeds:  neighbor, want: "192.0.2.1:17946 gateway:17947 db.example.org:80",
		},
		"IPv6": {
			listen: Listen{GossipAdvertise: "[2001:db8::1]:1", PeerAdvertise: "2001:db8::1"},
			seeds:  neighbor, want: "[2001:db8::1]:1 [2001:db8::1]:7947 10.0.0.1:8080",
		},
		"an unknown name": {listen: Listen{PeerAdvertise: "nowhere:1"}, want: "--peer-advertise nowhere: the name does not resolve"},

		"peer on loopback": {listen: Listen{Peer: "127.0.0.1:7947"}, seeds: neighbor, want: "--peer 127.0.0.1:7947 is on loopback, but the seed 10.0.0.2:7946"},
		"all on loopback": {
			listen: Listen{Gossip: "127.0.0.1:7946", Peer: "127.0.0.1:7947"}, seeds: neighbor,
			want: "--gossip 127.0.0.1:7946 and --peer 127.0.0.1:7947 are on loopback",
		},
		"gossip bound to its name": {listen: Listen{Gossip: "h1:7946"}, seeds: neighbor, want: "--gossip h1:7946 resolves to the loopback address 127.0.1.1"},
		"localhost is advertised":  {listen: Listen{Advertise: "localhost"}, seeds: neighbor, want: "--advertise localhost is a loopback address"},
		"loopback with a seed on this machine": {
			listen: Listen{Peer: "127.0.0.1:7947"}, seeds: []string{"10.0.0.1:7956", "10.0.0.2:7946"}, want: "10.0.0.1:0 127.0.0.1:7947 10.0.0.1:8080",
		},
		"a proxy in front of the peer port": {listen: Listen{Peer: "127.0.0.1:7947", Advertise: "10.0.0.1"}, seeds: neighbor, want: lan},
	} {
		cfg := Config{Listen: c.listen, FlagNames: true}
		cfg.Listen.Gossip = cmp.Or(c.listen.Gossip, ":7946")
		cfg.Listen.Peer = cmp.Or(c.listen.Peer, "0.0.0.0:7947")
		n := twoNetworks(c.seeds, c.others)
		gossip, err := cfg.gossipBind(n)
		if err != nil {
			t.Fatal(err)
		}
		at := bound{gossip: gossip, peer: netip.MustParseAddrPort(cfg.Listen.Peer), http: netip.MustParseAddrPort("[::]:8080")}
		announced, err := cfg.announce(at, n)
		if err == nil {
			err = cfg.checkLoopback(at, announced, n)
		}
		got := fmt.Sprint(announced.gossip, " ", announced.peer, " ", announced.http)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestBadAdvertisedAddressesAreRefused(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		":0":           "bad port",
		"db:70000":     "bad port",
		"0.0.0.0:7947": "wildcard",
		"http://db:1":  "not a URL",
		"db:1:2":       "want HOST:PORT",
		"7947":         "write :7947",
	} {
		err := Config{Listen: Listen{PeerAdvertise: text}, FlagNames: true}.Validate()
		if err == nil || !strings.Contains(err.Error(), "--peer-advertise") || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
