package server

import (
	"fmt"
	"maps"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/redact"
	"github.com/thunderdb/thunderdb/membership"
)

// checkNoCredentials refuses an address that may hold a password. It must precede the other checks of addresses,
// whose errors quote them. Those that pass also appear in the log and in the cluster's status.
func (c *Config) checkNoCredentials() error {
	settings := map[string][]string{
		"Listen.Advertise":       {c.Listen.Advertise},
		"Sentinel.Advertise":     {c.Sentinel.Advertise},
		"Sentinel.PortAdvertise": {c.Sentinel.PortAdvertise},
	}
	// A node starts if only some items of these lists are useless, so they are refused only if their own checks would fail.
	if slices.ContainsFunc(c.Cluster.Join, isBadSeed) {
		settings["Cluster.Join"] = c.Cluster.Join
	}
	if slices.ContainsFunc(c.Listen.AllowHost, isBadHost) {
		settings["Listen.AllowHost"] = c.Listen.AllowHost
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

func isBadSeed(seed string) bool { return membership.CheckSeed(seed) != nil }

// withoutCredentials returns seeds as logs may show them. A seed with credentials names no host either way.
func withoutCredentials(seeds []string) (shown []string) {
	for _, seed := range seeds {
		shown = append(shown, redact.Address(seed))
	}
	return shown
}
