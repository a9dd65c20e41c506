package server

import (
	"net"
	"strings"
	"testing"
)

func TestAdvertisedHost(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "10.0.0.5": "10.0.0.5", "db1.example.org": "db1.example.org", "localhost": "localhost",
		"::1": "::1", "[::1]": "::1", "fe80::1%eth0": "fe80::1%eth0",
	} {
		if got, err := advertisedHost(text); got != want || err != nil {
			t.Errorf("%q is %q, %v, want %q", text, got, err, want)
		}
	}
	for text, says := range map[string]string{
		"0.0.0.0": "wildcard", "::": "wildcard", "[::]": "wildcard", "224.0.0.1": "multicast",
		"http://10.0.0.5:8080": "not a URL", "10.0.0.5:7946": "Config.Listen.Gossip", "[::1]:7946": "Config.Listen.Gossip", "db1:7946": "Config.Listen.Gossip",
		"db1 db2": "one host", "db1,db2": "one host", "[db1": "one host",
	} {
		err := Config{Listen: Listen{Advertise: text}}.Validate()
		if err == nil || !strings.Contains(err.Error(), says) || !strings.HasPrefix(err.Error(), "Config.Listen.Advertise") {
			t.Errorf("%q: %v, want %s", text, err, says)
		}
	}
}

// What a node cannot listen at, or be found by, is named by its field, with what to do.
func TestNoListener(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	addr := taken.Addr().String()
	for says, at := range map[string]Listen{
		"Config.Listen.HTTP " + addr + ": listen":   {HTTP: addr},
		"Config.Listen.Peer " + addr + ": listen":   {Peer: addr},
		"Config.Listen.Gossip " + addr + ": listen": {Gossip: addr},
		"no such address":                           {HTTP: "192.0.2.1:0"},
		"Config.Listen.Advertise nosuch.invalid":    {Advertise: "nosuch.invalid"},
	} {
		if _, err := New(Config{Listen: at, Store: Store{URL: storeMemory}, Insecure: true}); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %s", err, says)
		}
	}
}
