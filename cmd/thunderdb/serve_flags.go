package main

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/thunderdb/thunderdb/server"
)

// serveOptions holds the flags of thunderdb serve.
type serveOptions struct {
	cfg     server.Config
	sync    bool
	data    initialData
	backups backupFlags
	log     *logFlags
}

func (o *serveOptions) addFlags(cmd *cobra.Command) {
	addFlagGroup(cmd, "Network", o.networkFlags)
	addFlagGroup(cmd, "Redis Sentinel", o.sentinelFlags)
	addFlagGroup(cmd, "Redis Cluster", o.redisClusterFlags)
	addFlagGroup(cmd, "Cluster", o.clusterFlags)
	addFlagGroup(cmd, "Failed nodes", o.failureFlags)
	addFlagGroup(cmd, "Storage", o.storageFlags)
	addFlagGroup(cmd, "Security", o.securityFlags)
	addFlagGroup(cmd, "Scheduled backups", o.scheduleFlags)
	addFlagGroup(cmd, "Logging", o.loggingFlags)
	_ = cmd.RegisterFlagCompletionFunc("replace", completeLost) // fails only if the flag does not exist
}

func (o *serveOptions) networkFlags(f *pflag.FlagSet) {
	l := &o.cfg.Listen
	f.StringVar(&l.HTTP, "http", standardHTTP, "`HOST:PORT` for HTTP clients")
	f.StringVar(&l.Redis, "redis", "", "`HOST:PORT` for Redis clients, such as 127.0.0.1:6379 (default: disabled)")
	f.StringVar(&o.cfg.NotifyKeyspaceEvents, "notify-keyspace-events", "", "`CLASSES` of Redis keyspace notifications, such as KEA; CONFIG SET overrides it")
	f.BoolVar(&o.cfg.RedisStrictOrder, "redis-strict-order", false, "keep pipelined Redis commands in order across keys even with --redis-per-key, and on Redis Cluster ports")
	f.BoolVar(&o.cfg.RedisPerKey, "redis-per-key", false, "make MGET, MSET, DEL and similar commands atomic only per key, and keep pipelines in order only per key (faster, for caches and bulk loads)")
	f.StringVar(&l.Gossip, "gossip", "127.0.0.1:7946", "`HOST:PORT` for gossip, UDP and TCP")
	f.StringVar(&l.Peer, "peer", "127.0.0.1:7947", "`HOST:PORT` for replication between nodes")
	f.StringVar(&l.Advertise, "advertise", "", "`HOST` at which others reach this node (default: the listen address or, for 0.0.0.0, the local address that routes to the other nodes)")
	f.StringVar(&l.GossipAdvertise, "gossip-advertise", "", "`[HOST]:PORT` at which other nodes reach --gossip, behind NAT or a published container port")
	f.StringVar(&l.PeerAdvertise, "peer-advertise", "", "`[HOST]:PORT` at which other nodes reach --peer, behind NAT or a published container port")
	f.StringVar(&l.HTTPAdvertise, "http-advertise", "", "`[HOST]:PORT` at which clients reach --http, as status and the console show it")
	f.StringVar(&l.ConsoleAdvertise, "console-advertise", "", "`[HOST]:PORT` at which browsers reach --http, for the console's links; without HOST, they keep the page's host (default: as --http-advertise)")
}

func (o *serveOptions) sentinelFlags(f *pflag.FlagSet) {
	s := &o.cfg.Sentinel
	f.StringVar(&o.cfg.Listen.Sentinel, "sentinel", "", "`HOST:PORT` for Sentinel clients, such as 127.0.0.1:26379; needs --redis (default: disabled)")
	f.StringVar(&s.Advertise, "sentinel-advertise", "", "`HOST:PORT` at which Sentinel clients reach --redis, or none (default: the port of --redis at --advertise)")
	f.StringVar(&s.PortAdvertise, "sentinel-port-advertise", "", "`[HOST]:PORT` at which clients reach --sentinel, or none (default: its port at the host of --sentinel-advertise)")
	f.StringSliceVar(&s.Names, "sentinel-name", nil, "master `NAME` to list besides mymaster, for redis-py and Celery; repeatable")
	f.BoolVar(&s.Public, "sentinel-public", false, "let Sentinel clients look up the nodes' addresses without a token")
}

func (o *serveOptions) redisClusterFlags(f *pflag.FlagSet) {
	l := &o.cfg.Listen
	f.StringVar(&l.RedisCluster, "redis-cluster-addr", "", "`HOST:PORT` for Redis Cluster clients, such as 127.0.0.1:7000; they must also reach --redis-standby-addr (default: disabled)")
	f.StringVar(&l.RedisStandby, "redis-standby-addr", "", "`HOST:PORT` for the cluster clients of a failed node (default: the port of --redis-cluster-addr plus 10000)")
	f.StringVar(&l.RedisClusterAdvertise, "redis-cluster-advertise", "", "`[HOST]:PORT` at which clients reach --redis-cluster-addr (default: its port at --advertise)")
	f.StringVar(&l.RedisStandbyAdvertise, "redis-standby-advertise", "", "`[HOST]:PORT` at which clients reach --redis-standby-addr (default: its port at the host of --redis-cluster-advertise)")
}

func (o *serveOptions) clusterFlags(f *pflag.FlagSet) {
	c := &o.cfg.Cluster
	f.StringVar(&o.cfg.Name, "name", "", "node `NAME`, unique in the cluster (default: the name in the disk store, or else the host name, with a suffix if that is taken)")
	f.StringSliceVar(&c.Join, "join", nil, "gossip `HOST:PORT` of a seed node; repeatable or comma-separated, and a DNS name may resolve to several")
	f.Lookup("join").Annotations = map[string][]string{suggestFor: {"--seed", "--seeds", "--peers", "--retry-join"}}
	f.IntVar(&c.BootstrapExpect, "bootstrap-expect", 0, "create a cluster once `N` nodes, including a majority of the --join nodes, have been up for 5 s and none is in a cluster; can stay set on every node")
	f.BoolVar(&c.Bootstrap, "bootstrap", false, "as --bootstrap-expect, but a majority of the --join nodes is enough, so a DNS name that omits nodes for over a minute can split the cluster; implied without --join")
	f.IntVar(&c.Replicas, "replicas", 3, "replication factor of a new cluster, 1 to 7; change it later with thunderdb replicas")
	f.IntVar(&c.Weight, "weight", 1, "this node's share of the keys, relative to other nodes")
	f.StringVar(&c.Zone, "zone", "", "failure `ZONE` of this node, such as a rack; replicas are spread across zones")
	f.BoolVar(&c.IgnoreSpace, "ignore-space", false, "join, or apply a new --weight or --zone, even if a store lacks the space for the rebalance")
	f.BoolVar(&c.HoldFeatureLevel, "hold-feature-level", false, "keep the cluster at its feature level, so that an upgrade can be rolled back")
	f.Var((*byteSize)(&o.cfg.Limits.Transfer), "transfer-rate", "bytes per second that this node fetches for rebalancing and repair, such as 64MiB (default: no limit)")
}

func (o *serveOptions) failureFlags(f *pflag.FlagSet) {
	c := &o.cfg.Cluster
	c.ForgetAfter = time.Hour
	c.ReplaceAfter = time.Minute
	f.Var((*duration)(&c.ForgetAfter), "forget-after", "remove a member that has been down this long, if others can take over its replicas; 0 is never")
	f.Var((*duration)(&c.ReplaceAfter), "replace-after", "let a joining node replace a member that has been down this long, if no data is lost; 0 is never")
	f.StringSliceVar(&c.Replace, "replace", nil, "`NAME` of a permanently failed member that this new node replaces immediately; repeatable")
	f.StringVar(&o.cfg.Deployment, "deployment", "", "`KIND` of deployment, so that status names the command that starts a member: compose, compose-machines, kubernetes or systemd; the Compose files set it, and the others are detected")
}

func (o *serveOptions) storageFlags(f *pflag.FlagSet) {
	f.StringVar(&o.cfg.Store.URL, "store", "", "storage backend `URL`: memory, disk:DIR, redis://[USER:PASSWORD@]HOST:PORT[,...][/DB] or memcached://HOST:PORT[,...] (default: on disk under ./thunderdb-data, or memory with --eviction)")
	annotate(f.Lookup("store"), suggestFor, "--storage")
	f.String("data-dir", "", "keep the data on disk in `DIR`, which is created if missing; short for --store disk:DIR")
	annotate(f.Lookup("data-dir"), suggestFor, "--dir", "--datadir", "--dbpath", "--disk", "--path", "--persist")
	f.BoolVar(&o.sync, "sync", true, "on the disk store, fsync before acknowledging a write; with --sync=false a process or machine crash loses the latest acknowledged writes")
	f.BoolVar(&o.cfg.Store.Salvage, "salvage", false, "if the disk store is too damaged to open and has no other replica, set its files aside and wait for thunderdb recover instead of exiting")
	f.Var((*byteSize)(&o.cfg.Store.MaxMemory), "max-memory", "capacity of the memory store, which --store memory or --eviction selects; when it is full and --eviction frees nothing, writes get 507 while reads and deletes continue (default: half of the container's or machine's memory)")
	f.Var((*byteSize)(&o.cfg.Store.DiskCache), "disk-cache", "size of the disk store's read cache; a larger one leaves less memory for requests (default: an eighth of the container's or machine's memory)")
	f.StringVar(&o.cfg.Store.Eviction, "eviction", "noeviction", "`POLICY` by which a full memory store evicts keys: noeviction, allkeys-lru, allkeys-lfu, volatile-lru or volatile-ttl; use the same on all members")
	f.Var((*byteSize)(&o.cfg.Limits.Value), "max-value", "maximum size of a value, up to 64MiB (default: 16MiB, or down to 1MiB if a node of the cluster has little memory)")
	f.StringVar(&o.data.path, "data", "", "load `FILE` as the initial data of a new cluster, which serves no keys until then; for the data directory, see --data-dir")
	f.BoolVar(&o.data.layout.Header, "data-header", false, "the table of --data has a header row, or with =false it has none (default: as for thunderdb import)")
}

func (o *serveOptions) securityFlags(f *pflag.FlagSet) {
	f.StringVar(&o.cfg.Tokens, "tokens", "", "`FILE` of scoped client tokens (see thunderdb token create); reloaded on change; needs --token")
	f.BoolVar(&o.cfg.TLS.ClientAuth, "tls-client-auth", false, "require a client certificate signed by --tls-ca (mTLS)")
	f.BoolVar(&o.cfg.TLS.Optional, "tls-optional", false, "also accept plaintext connections, while enabling TLS node by node")
	f.StringVar(&o.cfg.TLS.MinVersion, "tls-min-version", "", "oldest TLS `VERSION` that clients and proxies may use, 1.2 or 1.3; nodes always use 1.3 with each other (default: 1.3)")
	f.StringSliceVar(&o.cfg.Listen.AllowHost, "allow-host", nil, "additional `HOST` name to accept, such as a proxy's; repeatable. Without --token, unknown names are rejected to prevent DNS rebinding")
	f.StringSliceVar(&o.cfg.Listen.AllowOrigin, "allow-origin", nil, "let web pages of `ORIGIN`, such as https://app.example.org, read, write and watch keys (CORS); repeatable")
	f.BoolVar(&o.cfg.Insecure, "insecure", false, insecureUsage)
}

func (o *serveOptions) scheduleFlags(f *pflag.FlagSet) {
	b := &o.backups
	b.every = time.Hour
	b.keep = 7 * 24 * time.Hour
	f.StringVar(&b.target, "backup", "", "back up the cluster to `TARGET`: a directory shared by all nodes, or s3://BUCKET/PREFIX. One of the nodes with this flag runs each backup")
	f.Var((*duration)(&b.every), "backup-every", "interval between backups")
	f.Var((*duration)(&b.keep), "backup-keep", "retention: delete older backups unless a newer one depends on them; the newest is always kept; 0 keeps all")
}

func (o *serveOptions) loggingFlags(f *pflag.FlagSet) {
	f.Var(&o.log.level, "log-level", logLevelUsage)
	f.Var(&o.log.format, "log-format", "log format")
}

// standardHTTP is the default of --http.
const standardHTTP = "127.0.0.1:8080"

const logLevelUsage = "log `LEVEL`: trace, debug, info, warn or error"
