package server

import (
	"net"
	"net/netip"
	"os"
	"strings"
)

// knownHost returns what tells whether the Host of a request names this node. A web page
// whose own name leads here (DNS rebinding) could do everything otherwise, for its requests
// and the node are of one origin then. Unless the node is open, all names are let through: no
// page knows the token.
func (c *Config) knownHost(open func() bool) func(host string) bool {
	machine, _ := os.Hostname()
	listens, _, _ := net.SplitHostPort(c.Listen.HTTP)
	names := map[string]bool{}
	// Who sends no Host is no browser.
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
