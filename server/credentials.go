package server

import (
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/redact"
)

// checkNoCredentials refuses an address that may hold a password. It must precede the other checks of addresses,
// whose errors quote them. Those that pass also appear in the log and in the cluster's status.
func (c *Config) checkNoCredentials() error {
	settings := map[string][]string{
		"Cluster.Join":           c.Cluster.Join,
		"Listen.Advertise":       {c.Listen.Advertise},
		"Listen.AllowHost":       c.Listen.AllowHost,
		"Sentinel.Advertise":     {c.Sentinel.Advertise},
		"Sentinel.PortAdvertise": {c.Sentinel.PortAdvertise},
	}
	for _, a := range slices.Concat(c.Listen.all(), c.Listen.advertised()) {
		settings["Listen."+a.field] = []string{a.addr}
	}
	for _, field := range slices.Sorted(maps.Keys(settings)) {
		for _, addr := range settings[field] {
			if shown := redact.Address(addr); shown != addr {
				return fmt.Errorf("%s %q: this address takes no user, password or query", c.setting(field), shown)
			}
		}
	}
	return nil
}
