package server

import (
	"net"
	"net/netip"
	"os"
	"strings"
)

// knownHost returns a function that reports whether a Host header names this node. This prevents DNS rebinding,
// in which a web page's host name resolves to the node and gives the page same-origin access. open reports
// whether the node accepts requests without a token. If it does not, every host is allowed, because the page does
// not know the token.
func (c *Config) knownHost(open func() bool) func(host string) bool {
	machine, _ := os.Hostname()
	listens, _, _ := net.SplitHostPort(c.Listen.HTTP)
	names := map[string]bool{}
	// An empty Host is safe, because browsers always send one.
	for _, name := range append([]string{"", "localhost", machine, c.Name, listens, c.Listen.Advertise}, c.Listen.AllowHost...) {
		names[strings.ToLower(name)] = true
	}
	for _, a := range c.Listen.advertised() {
		host, _, _ := splitAdvertised(a.addr) // Listen.check has passed
		names[strings.ToLower(host)] = true
	}
	return func(host string) bool {
		if !open() {
			return true
		}
		name := host
		if bare, _, err := net.SplitHostPort(host); err == nil {
			name = bare
		}
		if names[strings.ToLower(name)] {
			return true
		}
		_, err := netip.ParseAddr(strings.Trim(name, "[]"))
		return err == nil
	}
}
