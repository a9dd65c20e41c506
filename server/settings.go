package server

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/base/shellword"
)

// settingNames returns the name that errors and log messages use for a Config field, given
// its path, such as "Listen.HTTP".
type settingNames func(field string) string

// setting returns a field's name for messages: its flag if c.FlagNames is set, and otherwise its path in Config.
func (c *Config) setting(field string) string {
	if flag, ok := flagOf[field]; ok && c.FlagNames {
		return flag
	}
	return "Config." + field
}

// dirSetting returns the setting that selects the disk store in a directory, as it is typed.
func (c *Config) dirSetting(dir string) string {
	if c.FlagNames {
		return "--data-dir " + shellword.Quote(dir)
	}
	return fmt.Sprintf("Config.Store = Store{URL: %q}", storeDisk+dir)
}

// flagOf maps Config fields to the flags of thunderdb serve that set them.
var flagOf = map[string]string{
	"Name":                     "--name",
	"Tokens":                   "--tokens",
	"Token":                    "--token",
	"Insecure":                 "--insecure",
	"Deployment":               "--deployment",
	"TLS.CA":                   "--tls-ca",
	"TLS.Cert":                 "--tls-cert",
	"TLS.Key":                  "--tls-key",
	"TLS.ClientAuth":           "--tls-client-auth",
	"TLS.Optional":             "--tls-optional",
	"TLS.MinVersion":           "--tls-min-version",
	"Listen.HTTP":              "--http",
	"RedisStrictOrder":         "--redis-strict-order",
	"RedisPerKey":              "--redis-per-key",
	"NotifyKeyspaceEvents":     "--notify-keyspace-events",
	"Listen.Redis":             "--redis",
	"Listen.Sentinel":          "--sentinel",
	"Listen.Gossip":            "--gossip",
	"Listen.Peer":              "--peer",
	"Listen.Advertise":         "--advertise",
	"Listen.GossipAdvertise":   "--gossip-advertise",
	"Listen.PeerAdvertise":     "--peer-advertise",
	"Listen.HTTPAdvertise":     "--http-advertise",
	"Listen.ConsoleAdvertise":  "--console-advertise",
	"Listen.AllowHost":         "--allow-host",
	"Listen.AllowOrigin":       "--allow-origin",
	"Cluster.Join":             "--join",
	"Cluster.Bootstrap":        "--bootstrap",
	"Cluster.BootstrapExpect":  "--bootstrap-expect",
	"Cluster.Replicas":         "--replicas",
	"Cluster.ForgetAfter":      "--forget-after",
	"Cluster.ReplaceAfter":     "--replace-after",
	"Cluster.IgnoreSpace":      "--ignore-space",
	"Cluster.HoldFeatureLevel": "--hold-feature-level",
	"Cluster.Replace":          "--replace",
	"Cluster.Weight":           "--weight",
	"Cluster.Zone":             "--zone",
	"Sentinel.Advertise":       "--sentinel-advertise",
	"Sentinel.PortAdvertise":   "--sentinel-port-advertise",
	"Sentinel.Names":           "--sentinel-name",
	"Sentinel.Public":          "--sentinel-public",

	"Listen.RedisCluster":          "--redis-cluster-addr",
	"Listen.RedisStandby":          "--redis-standby-addr",
	"Listen.RedisClusterAdvertise": "--redis-cluster-advertise",
	"Listen.RedisStandbyAdvertise": "--redis-standby-advertise",
	"Store.URL":                    "--store",
	"Store.NoSync":                 "--sync=false",
	"Store.Salvage":                "--salvage",
	"Store.MaxMemory":              "--max-memory",
	"Store.DiskCache":              "--disk-cache",
	"Store.Eviction":               "--eviction",
	"Limits.Value":                 "--max-value",
	"Limits.Transfer":              "--transfer-rate",
}
