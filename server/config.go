package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// Config configures a node. The zero value is a single node with the memory store, listening on
// free loopback ports. A Config with a name, a seed or a fixed port must choose its store; see [Store].
type Config struct {
	// Name identifies the node and must be unique in the cluster. It defaults to the name saved in a disk or
	// custom store, or else to the host name. A joining node with the memory or disk store adds a suffix if
	// another node already uses the host name.
	Name string
	// Token is the cluster token. It authenticates nodes and fully privileged clients, and
	// encrypts the traffic between nodes. If it is empty, anyone who can reach the node has full access.
	//
	// "@FILE" names a file with one token per line, which is reloaded on change. The node accepts
	// all of them and uses the first, so tokens can be rotated without downtime. The line "none"
	// stands for no token. See docs/operate/security.md.
	Token string
	// Tokens is an optional file of scoped client tokens, as written by thunderdb token create.
	// It is reloaded on change and requires Token.
	Tokens string
	// Insecure allows non-loopback listen addresses without a Token.
	Insecure bool
	// RedisStrictOrder keeps pipelined Redis commands in order across keys even with RedisPerKey, and on the ports
	// for Redis Cluster clients. Elsewhere they always are.
	RedisStrictOrder bool
	// RedisPerKey makes MGET, MSET, DEL, UNLINK, EXISTS, TOUCH and LCS atomic only per key, and lets pipelined
	// commands of one kind run concurrently on different keys. Both are faster.
	// It applies to this node's clients, over any protocol.
	RedisPerKey bool
	// NotifyKeyspaceEvents selects Redis keyspace notifications, such as "KEA", until CONFIG SET
	// stores a value for the whole cluster.
	NotifyKeyspaceEvents string
	// Deployment says how the nodes are run, so that status can name the command that starts one:
	// "compose" for docker-compose.yml, "compose-machines" for deploy/compose, "kubernetes" for a StatefulSet, or
	// "systemd" for thunderdb.service. It may be empty. The first three restart a node that exits, so there a node
	// whose join is cancelled stays idle, and [Server.Run] returns only when its context ends. With "kubernetes", the
	// same holds for a node that has left.
	Deployment string

	TLS     TLS
	Listen  Listen
	Cluster Cluster
	Store   Store
	Limits  Limits

	Sentinel Sentinel

	// OpenStore opens a custom store, in place of Store.URL. The store must also implement [kv.Metadata],
	// [kv.Purger] and [kv.Scanner], with [kv.DefaultPartitions] partitions. Unless it reports through
	// [kv.Durable] that it survives a crash, the node drains it before shutting down. See docs/use/own-store.md.
	//
	// [Server.Run] calls OpenStore when it starts, and closes every store that it gets. It closes the store and
	// calls OpenStore again when the node has to rejoin its cluster. Open the same data each time: if the node
	// needs an empty store, it deletes the entries itself. The store must keep working after the context is
	// canceled, because the node uses it during shutdown.
	//
	// An error stops the node. The exception is a node that is recovering, which retries.
	OpenStore func(context.Context) (kv.Store, error) `json:"-"`

	// Metrics is an optional collector of additional metrics for GET /metrics.
	Metrics prometheus.Collector
	// BackupErr reports failing or overdue backups, as backup.Schedule.Err does. Every node's
	// status shows the error as a warning. BackupErr may be nil and must not block.
	BackupErr func() error `json:"-"`
	// Logger receives the node's log. The default discards it.
	Logger hclog.Logger
	// FlagNames makes errors and log messages name settings by their thunderdb serve flags
	// (--http) instead of their fields (Config.Listen.HTTP).
	FlagNames bool
	// Cut simulates a network partition, for tests and demos. While it returns true, traffic
	// with other nodes is dropped; clients are unaffected. It may be nil.
	Cut func() bool `json:"-"`
}

// Listen holds a node's listen addresses as host:port. Port 0 picks a free port.
type Listen struct {
	HTTP   string // HTTP API and web console; 127.0.0.1:0 by default
	Redis  string // Redis protocol; disabled by default
	Gossip string // membership, UDP and TCP; 127.0.0.1:0 by default
	Peer   string // replication between nodes; 127.0.0.1:0 by default
	// StandardPorts makes HTTP, Gossip and Peer default to the ports 8080, 7946 and 7947. If one of them
	// is in use, a node with Cluster.Join takes 8081, 7956 and 7957, or the next such set that is free.
	// A node with the disk store then prefers that set when it restarts, with or without Cluster.Join.
	StandardPorts bool
	// Sentinel is the address of a listener that serves only the Redis Sentinel protocol, conventionally on port
	// 26379. It is disabled by default, and requires Listen.Redis.
	Sentinel string
	// RedisCluster is the listen address for Redis Cluster clients. It is disabled by default.
	RedisCluster string
	// RedisStandby is the listen address at which this node serves the Redis Cluster clients of a failed node. The
	// default is the port of RedisCluster plus 10000.
	RedisStandby string
	// RedisClusterAdvertise and RedisStandbyAdvertise say where clients reach those two listeners, as behind
	// NAT. Each is host:port, :port or a host. The host of the first is the default of the second.
	RedisClusterAdvertise, RedisStandbyAdvertise string
	// Advertise is the IP address or host name at which others reach the node. The default is
	// the listen address. For a wildcard, it is the local address that routes to the other nodes,
	// and the node follows a change of that address.
	Advertise string
	// GossipAdvertise, PeerAdvertise and HTTPAdvertise say where others reach one listener, if that
	// is not its port at Advertise, as behind NAT. Each is host:port, :port or a host.
	GossipAdvertise, PeerAdvertise, HTTPAdvertise string
	// ConsoleAdvertise is the address that web consoles use in links to this node. Set it if browsers cannot reach
	// the advertised HTTP address. It is host:port, a host, or :port for the host in the browser's address bar.
	ConsoleAdvertise string
	// AllowHost lists additional names to accept in the Host header, such as a proxy's. To
	// prevent DNS rebinding, a node without a Token accepts only these, Name, Advertise, the
	// machine's host name, localhost and IP addresses.
	AllowHost []string
	// AllowOrigin lists the origins, such as https://app.example.org, whose web pages may use the routes for keys,
	// listings, batches, transactions and watches. An origin must match exactly, by scheme, host and port.
	AllowOrigin []string
}

// Cluster configures membership and replication.
type Cluster struct {
	// Join lists the gossip addresses of seed nodes, which are retried until one answers. A DNS
	// name may resolve to several.
	//
	// Without seeds, a node with an empty store bootstraps a new cluster. On a fixed gossip port it
	// first listens for two seconds, and rejoins a cluster that expects its name at that address.
	Join []string
	// New makes a node without seeds bootstrap immediately, even if a cluster expects it. It is for
	// temporary clusters, as in tests and demos.
	New bool
	// Temporary says that a cluster which this node creates discards its data when it stops, as the demo does. A node
	// with Store.Shared that joins such a cluster uses the memory store.
	Temporary bool
	// Bootstrap lets a node with seeds create a cluster, once a majority of them is up and none
	// is in a cluster. If DNS names in Join give fewer addresses than Replicas, the node first waits
	// a minute for more. Nodes that DNS hides from each other for longer create separate clusters,
	// so prefer BootstrapExpect.
	Bootstrap bool
	// BootstrapExpect lets the node create a cluster once this many nodes, itself included, are up
	// and in no cluster. A majority of its seeds must be among them. It can stay set on every node.
	BootstrapExpect int
	// Replicas is the replication factor, 1 to MaxReplicas; 3 by default. It applies only when
	// this node bootstraps the cluster. A key never has more replicas than there are members.
	Replicas int
	// Weight is the node's share of the keys relative to other nodes; 1 by default.
	Weight int
	// Zone is the node's failure domain, such as a rack. Replicas are spread across zones.
	Zone string
	// ForgetAfter is how long a member may be down before it is removed, if others can take
	// over its replicas. The default is one hour; a negative value means never.
	ForgetAfter time.Duration
	// ReplaceAfter is how long a member may be down before a joining node replaces it, if no
	// data is lost. The default is one minute; a negative value means never.
	ReplaceAfter time.Duration
	// Replace names permanently failed members that this new node replaces immediately.
	Replace []string
	// IgnoreSpace lets the node join, or change its weight or zone, even if a store lacks the space for that.
	IgnoreSpace bool
	// HoldFeatureLevel keeps the cluster at its feature level, so that an upgrade can be rolled back. A new cluster
	// still starts at the highest level.
	HoldFeatureLevel bool
}

// Store selects and configures the storage backend. See docs/reference/stores.md.
type Store struct {
	// URL is memory, disk:DIR, redis://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...][/DB] or
	// memcached://HOST:PORT[,HOST:PORT...]. It must be empty with Config.OpenStore.
	//
	// An Eviction policy or Discard alone selects memory. Otherwise URL defaults to memory only for a node
	// without a name, a seed and a fixed port, as in a test. [New] fails for any other node.
	URL string
	// Shared says that the directory in a URL of the form disk:DIR is for several nodes. Each keeps its store in a
	// subdirectory, which is named after Config.Name, or else after its gossip port. Unless Cluster.New is set, a node
	// stops instead of creating a cluster while the directory has a member's store that is not in use.
	Shared bool
	// NoSync makes the disk store acknowledge writes without fsync. A process or machine crash
	// then loses the latest writes.
	NoSync bool
	// Salvage makes a node start in quarantine, instead of stopping, if its disk store may have lost writes and no
	// other node has a replica. See docs/operate/recover.md.
	Salvage bool
	// MaxMemory is the capacity of the memory store in bytes. When it is full, writes fail with
	// client.ErrFull. The default is half of Limits.Memory. It does not select that store; see URL.
	MaxMemory int64
	// DiskCache is the size of the disk store's read cache in bytes. The default is an eighth of
	// Limits.Memory.
	DiskCache int64
	// Eviction makes a full memory store evict keys instead: allkeys-lru, allkeys-lfu, volatile-lru
	// or volatile-ttl. The default is noeviction. Use the same policy on all members.
	Eviction string
	// Discard makes a node with the memory store, or a custom one that is not durable, shut down without
	// draining. See [Server.Run].
	Discard bool
}

// Limits holds a node's resource limits, in bytes.
type Limits struct {
	// Memory is the node's total memory budget. The default is the memory of the container or
	// machine, so set it if the node shares its process with other nodes or a large application.
	Memory int64
	// Value is the maximum size of a value, at most 64 MiB. The default is from 1 to 16 MiB, as much as
	// the memory and store of every node in the cluster allow.
	Value int64
	// Transfer limits the bytes per second fetched for rebalancing and repair. 0 is unlimited.
	Transfer int64
}

const (
	// MaxReplicas is the highest replication factor.
	MaxReplicas = node.MaxReplicas
	// maxValue is the upper bound for Limits.Value. Values are buffered in memory, not streamed.
	maxValue = 64 << 20
)

// Validate checks c as [New] does, without opening files, listeners or the store.
func (c Config) Validate() error {
	_, err := c.withDefaults()
	return err
}

// withDefaults returns c with its zero fields filled.
func (c Config) withDefaults() (Config, error) {
	given := c
	if c.Name == "" {
		c.Name, _ = os.Hostname() // On failure, check rejects the empty name.
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	for _, addr := range []*string{&c.Listen.HTTP, &c.Listen.Gossip, &c.Listen.Peer} {
		*addr = cmp.Or(*addr, "127.0.0.1:0")
	}
	c.Cluster.Join = trimAll(c.Cluster.Join)
	if c.OpenStore == nil {
		c.Store.URL = cmp.Or(c.Store.URL, storeMemory)
	}
	c.Cluster.Weight = cmp.Or(c.Cluster.Weight, 1)
	c.Cluster.ForgetAfter = cmp.Or(c.Cluster.ForgetAfter, time.Hour)
	c.Cluster.ReplaceAfter = cmp.Or(c.Cluster.ReplaceAfter, time.Minute) // longer than a restart takes
	err := cmp.Or(c.check(), given.checkStoreIsChosen(), given.checkShared())
	c.Cluster.Join = withoutCredentials(c.Cluster.Join)
	return c, err
}

// trimAll returns a copy of a list without the spaces around its items.
func trimAll(list []string) (trimmed []string) {
	for _, item := range list {
		trimmed = append(trimmed, strings.TrimSpace(item))
	}
	return trimmed
}

// check validates a configuration after its defaults have been applied.
func (c *Config) check() error {
	if err := membership.CheckName(c.Name); err != nil {
		return fmt.Errorf("%s: %w", c.setting("Name"), err)
	}
	if c.Token != "" && !strings.HasPrefix(c.Token, tokenFile) { // New reads the file
		if err := CheckToken(c.Token); err != nil {
			return fmt.Errorf("%s: %w", c.setting("Token"), err)
		}
	}
	if c.Tokens != "" && c.Token == "" {
		return fmt.Errorf("%s needs %s: without a cluster token, clients are not authenticated", c.setting("Tokens"), c.setting("Token"))
	}
	if err := health.Deployment(c.Deployment).Validate(); err != nil {
		return fmt.Errorf("%s %q: %w", c.setting("Deployment"), c.Deployment, err)
	}
	if _, err := notify.ParseFlags(c.NotifyKeyspaceEvents); err != nil {
		return fmt.Errorf("%s: %w", c.setting("NotifyKeyspaceEvents"), err)
	}
	if err := c.TLS.check(c.Token, c.setting); err != nil {
		return err
	}
	if c.OpenStore != nil && c.Store.URL != "" {
		return fmt.Errorf("%s and %s both select a store: set only one", c.setting("OpenStore"), c.setting("Store.URL"))
	}
	if err := c.Store.check(c.setting); err != nil {
		return err
	}
	if err := c.checkNoCredentials(); err != nil {
		return err
	}
	if err := c.Listen.check(c.setting); err != nil {
		return err
	}
	if err := c.Sentinel.check(&c.Listen, c.setting); err != nil {
		return err
	}
	if c.Token == "" {
		if err := c.checkOpen(); err != nil {
			return err
		}
	}
	if err := c.Cluster.check(c.setting); err != nil {
		return err
	}
	if min(c.Limits.Memory, c.Limits.Value, c.Limits.Transfer, c.Store.MaxMemory, c.Store.DiskCache) < 0 {
		return errors.New("Config.Limits, Config.Store.MaxMemory and Config.Store.DiskCache: sizes must not be negative")
	}
	if c.Limits.Value > maxValue {
		return fmt.Errorf("%s %s: want at most 64MiB", c.setting("Limits.Value"), humanize.IBytes(uint64(c.Limits.Value)))
	}
	_, err := c.plan()
	return err
}

func (c *Cluster) check(name settingNames) error {
	for _, seed := range c.Join {
		if err := membership.CheckSeed(seed); err != nil {
			return fmt.Errorf("%s %q: %w", name("Cluster.Join"), seed, err)
		}
	}
	if err := membership.CheckZone(c.Zone); err != nil {
		return fmt.Errorf("%s: %w", name("Cluster.Zone"), err)
	}
	switch {
	case c.Weight < 1:
		return fmt.Errorf("%s %d: want at least 1", name("Cluster.Weight"), c.Weight)
	case c.Replicas < 0 || c.Replicas > MaxReplicas:
		return fmt.Errorf("%s %d: want 1 to %d", name("Cluster.Replicas"), c.Replicas, MaxReplicas)
	case c.BootstrapExpect < 0:
		return fmt.Errorf("%s %d: want at least 1", name("Cluster.BootstrapExpect"), c.BootstrapExpect)
	case c.New && len(c.Join) > 0:
		return fmt.Errorf("%s is for a node without %s", name("Cluster.New"), name("Cluster.Join"))
	case len(c.Replace) > 0 && len(c.Join) == 0:
		return fmt.Errorf("%s is for a node that joins a cluster: it needs %s", name("Cluster.Replace"), name("Cluster.Join"))
	}
	return nil
}
