package server

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
)

// Config says what a node is to be. The zero Config is a node alone, which keeps its
// entries in memory and listens at free ports of this machine's loopback.
//
// What is wrong with a field is said with its whole name, such as Config.Listen.HTTP.
type Config struct {
	// Name is unique in the cluster; "" is the name of this machine, which several
	// nodes on it cannot have.
	Name string
	// Token is what the nodes of a cluster have in common, and ask clients for. "" is
	// none: then whoever reaches the node may read and change everything.
	//
	// @FILE is for a file with a token on each line, which is read again when it changes.
	// All of them are taken, and the first is shown: so a token can be replaced while the
	// cluster runs, see docs/api.md. The line none stands for no token.
	Token string
	// Tokens is a file with further tokens, of clients that may do less: docs/api.md has its
	// format. It is read again when it changes, and needs Token. "" is none.
	Tokens string
	// Insecure allows Listen to name addresses that others than this machine reach, though
	// there is no Token.
	Insecure bool

	TLS     TLS
	Listen  Listen
	Cluster Cluster
	Store   Store
	Limits  Limits

	// Metrics are further ones for GET /metrics; nil is none.
	Metrics prometheus.Collector
	// BackupErr reports failing or overdue backups, as backup.Schedule.Err does. Every node's
	// status shows the error as a warning. BackupErr may be nil and must not block.
	BackupErr func() error `json:"-"`
	// Logger is nil for silence.
	Logger hclog.Logger
	// FlagNames makes errors and log messages name settings by their thunderdb serve flags
	// (--http) instead of their fields (Config.Listen.HTTP).
	FlagNames bool
	// Cut says whether the node is cut off from the other nodes at this moment, for
	// demonstrations and tests; clients reach it all the same. nil is never.
	Cut func() bool `json:"-"`
}

// Listen says where a node listens, each as host:port; "" is 127.0.0.1:0 but for Redis, and
// port 0 any that is free.
type Listen struct {
	HTTP   string // for clients
	Redis  string // for clients that speak Redis's protocol; "" is nowhere
	Gossip string // for other nodes, UDP and TCP
	Peer   string // for other nodes
	// Advertise is the host that others reach the node at, an IP or a name; "" is where
	// it listens.
	Advertise string
	// AllowHost is further names that clients may have for the node, such as that of a
	// proxy. Without a Token it answers to no others than these, Name, Advertise, the name
	// of the machine, localhost and IP addresses.
	AllowHost []string
}

// Cluster is a node's place among others.
type Cluster struct {
	// Join is the Gossip of nodes whose cluster this one joins; it tries them for ever. A
	// name may stand for many. Without any, the node founds a cluster.
	Join []string
	// Bootstrap has a node found a cluster also where Join names others, once most of
	// them are up and in none. It may be set on all of them.
	Bootstrap bool
	// Replicas is how many nodes hold each key in a cluster that this one founds, 1 to
	// MaxReplicas; 0 is 3, or as many as there are.
	Replicas int
	// Weight is the share of the keys that the node takes, relative to the others'; 0 is 1.
	Weight int
	// Zone is what the node may fail together with: copies are spread over zones.
	Zone string
	// ForgetAfter is how long a member may be down before it is removed, where others can
	// take over its copies. 0 is an hour, below 0 is for ever.
	ForgetAfter time.Duration
	// ReplaceAfter is how long a member may be down before a new node takes its place,
	// where nothing is lost by it. 0 is a minute, below 0 is for ever.
	ReplaceAfter time.Duration
	// Replace names members that are down for good, whose places this new node takes at
	// once.
	Replace []string
}

// Store says where a node keeps its entries.
type Store struct {
	// URL is memory, disk:DIR, redis://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...][/DB] or
	// memcached://HOST:PORT[,HOST:PORT...]; "" is memory.
	URL string
	// NoSync has a store on disk acknowledge writes before they are on the disk: a crash
	// loses the last ones.
	NoSync bool
	// MaxMemory is how many bytes a store in memory may take, above which writes fail; 0 is
	// half of Limits.Memory.
	MaxMemory int64
	// Discard has a node in memory end at once when it is asked to. Otherwise it leaves its
	// cluster first, which hands over what it holds: see Server.Run.
	Discard bool
}

// Limits is what a node may take, in bytes.
type Limits struct {
	// Memory is for all that the node does; 0 is what the container has, or else the
	// machine. Nodes in one process share that out by it.
	Memory int64
	// Value is the size of the largest value; 0 is 1 MiB.
	Value int64
	// Transfer is what the node fetches a second when data moves or is repaired; 0 is no
	// limit.
	Transfer int64
}

const (
	// MaxReplicas is how many replicas of a key there may be.
	MaxReplicas = node.MaxReplicas
	// maxValue is the largest Limits.Value: a value is in memory while it travels.
	maxValue = 64 << 20
	// foundingWait is for how long a founder looks for a cluster to join first, while
	// enough of its seeds are up.
	foundingWait = 5 * time.Second
)

// Validate returns what New would find wrong with a configuration without opening
// anything, nil where it is right.
func (c Config) Validate() error {
	_, err := c.withDefaults()
	return err
}

// withDefaults returns c with its zero fields filled.
func (c Config) withDefaults() (Config, error) {
	if c.Name == "" {
		c.Name, _ = os.Hostname() // "" is refused below
	}
	if c.Logger == nil {
		c.Logger = hclog.NewNullLogger()
	}
	for _, addr := range []*string{&c.Listen.HTTP, &c.Listen.Gossip, &c.Listen.Peer} {
		setDefault(addr, "127.0.0.1:0")
	}
	setDefault(&c.Store.URL, storeMemory)
	setDefault(&c.Cluster.Weight, 1)
	setDefault(&c.Cluster.ForgetAfter, time.Hour)
	setDefault(&c.Cluster.ReplaceAfter, time.Minute) // longer than a restart takes
	setDefault(&c.Limits.Value, 1<<20)
	return c, c.check()
}

func setDefault[T comparable](field *T, value T) {
	if *field == *new(T) {
		*field = value
	}
}

// check returns what is wrong with a configuration whose defaults are filled.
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
	if err := c.TLS.check(c.Token, c.setting); err != nil {
		return err
	}
	if err := c.Store.check(c.setting); err != nil {
		return err
	}
	if err := c.Listen.check(c.setting); err != nil {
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
	if min(c.Limits.Memory, c.Limits.Value, c.Limits.Transfer, c.Store.MaxMemory) < 0 {
		return errors.New("Config.Limits and Config.Store.MaxMemory: no number of bytes is below 0")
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
	case len(c.Replace) > 0 && len(c.Join) == 0:
		return fmt.Errorf("%s is for a node that joins a cluster: it needs %s", name("Cluster.Replace"), name("Cluster.Join"))
	}
	return nil
}
