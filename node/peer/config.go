package peer

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/witness"
)

// Limits that hold where a configuration leaves them zero.
const (
	defaultTimeout    = 10 * time.Second
	defaultQueueBytes = 16 << 20
	defaultFrameBytes = 1 << 20
	defaultMaxFrame   = 64 << 20
	defaultStall      = 3 * time.Second
	defaultHandshake  = 2 * time.Second
	defaultDrain      = 5 * time.Second
	defaultConns      = 512
)

// Identity is who a node is.
type Identity struct {
	Name string
	// Boot tells two lives of the same name apart.
	Boot uint64
	// Cluster returns the identity of the cluster that the node belongs to, or
	// "" as long as it knows none. It is called for every connection and from
	// several goroutines.
	Cluster func() string
	// Storage returns the identity of the store whose entries the node serves;
	// 0, or a nil Storage, where it has none. It is called as Cluster is, and for
	// every frame that is served.
	Storage func() uint64
	// Secrets returns what only the nodes of the cluster know: they prove to each other
	// that they know one of them, before anything else, see proof.go. This node answers by
	// the first. An empty one stands for no secret: where it is among them, who calls this
	// node need prove nothing; where it is the first, this node proves nothing when it calls
	// others. There is at least one. A nil Secrets is for a cluster that is open to all. It
	// is called as Cluster is, and for every control call.
	Secrets func() [][]byte
	// Levels returns the node's feature levels; nil means all 0. It is called as Storage is.
	Levels func() membership.Levels
	// Witness, if set, exchanges notes with each peer before anything else, and refuses all peers once it has found that
	// the store is an old copy. Only package node can set it.
	Witness *witness.Witness
	// Secret is the only secret if Secrets is nil.
	//
	// Deprecated: Use Secrets.
	Secret string
}

// DialFunc opens a connection to a host:port. It gives up when ctx ends.
type DialFunc func(ctx context.Context, addr string) (net.Conn, error)

// ClientConfig is what the clients of a node have in common. Only Self is
// required.
type ClientConfig struct {
	Self   Identity
	Clock  *kv.Clock    // nil: a clock of its own
	Logger hclog.Logger // nil: silence
	Dial   DialFunc     // nil: TCP
	// Removed, if set, reports whether the ring is known not to contain a store. A [Directory] does not
	// count its node when it looks for a majority.
	Removed func(storage uint64) bool

	// Timeout is the deadline of a call whose context has none; 0 means 10 s. A large call gets more time.
	Timeout time.Duration
	// QueueBytes is how much may wait in one lane, counted in bytes of keys,
	// values and a little for each operation; 0 means 16 MiB. A call that alone
	// is larger is let in when nothing else waits.
	QueueBytes int
	// FrameBytes ends a frame: it is sent once it has grown to this size. 0
	// means 1 MiB.
	FrameBytes int
	// MaxFrame is the size in bytes of the largest frame that is sent or
	// accepted, and so the limit of an operation. 0 means 64 MiB.
	MaxFrame int
	// Stall is how long a peer that something was asked of may stay silent
	// before its connection is given up; 0 means 3 s. A peer that is at work
	// says so every quarter of its own ServerConfig.Stall, which must not be
	// much longer than this.
	Stall time.Duration
	// Handshake bounds dialling and the handshake; 0 means 2 s.
	Handshake time.Duration

	cutOff    *atomic.Bool    // of the node's Directory, if any
	distances *distance.Table // It is shared by the clients of a Directory.
}

// withDefaults returns cfg with its zero fields filled.
func (cfg ClientConfig) withDefaults() ClientConfig {
	cfg.Self = cfg.Self.withDefaults()
	cfg.Clock = clockOr(cfg.Clock)
	cfg.Logger = loggerOr(cfg.Logger)
	if cfg.distances == nil {
		cfg.distances = new(distance.Table)
	}
	if cfg.Dial == nil {
		cfg.Dial = socket.Dial
	}
	setDefault(&cfg.Timeout, timelimit.Of(defaultTimeout))
	setDefault(&cfg.QueueBytes, defaultQueueBytes)
	setDefault(&cfg.FrameBytes, defaultFrameBytes)
	setDefault(&cfg.MaxFrame, defaultMaxFrame)
	setDefault(&cfg.Stall, timelimit.Of(defaultStall))
	setDefault(&cfg.Handshake, timelimit.Of(defaultHandshake))
	return cfg
}

// ServerConfig is how a node answers its peers. Only Self is required.
type ServerConfig struct {
	Self   Identity
	Clock  *kv.Clock    // nil: a clock of its own
	Logger hclog.Logger // nil: silence

	// Timeout is the deadline of a control call that states none; 0 means 10 s.
	Timeout time.Duration
	// FrameBytes ends a frame of replies, as in ClientConfig.
	FrameBytes int
	// MaxFrame is the size in bytes of the largest frame and the largest
	// control call that is accepted; 0 means 64 MiB.
	MaxFrame int
	// KnownHost reports whether a request's Host, port included, names the node; nil is
	// true for all. It keeps out pages whose own name leads here (DNS rebinding), where
	// there is no secret to do that.
	KnownHost func(host string) bool
	// Memory is what may be held at once of requests and their answers.
	Memory Memory
	// Conns returns how many connections other nodes may have open; nil: 512.
	Conns func() int
	// Hangs reports whether what serves a call may be stuck for long: then a
	// connection that has waited for it is closed, for its lane would be blocked.
	// nil: it never is.
	Hangs func() bool
	// CutOff is [Directory.CutOff], which every reply passes on; nil means false.
	CutOff func() bool
	// Directory, if set, is that of the same node. Replies pass on what it knows of the node's speed.
	Directory *Directory
	// Receiving, if set, is called every 100 ms while a large request arrives; see [Directory.Receiving].
	Receiving func(peer string)
	// Stall is how long a peer may take nothing of a reply before its
	// connection is closed; 0 means 3 s. See also ClientConfig.
	Stall time.Duration
	// Drain is how long what is in flight may go on once Serve's context has
	// ended; 0 means 5 s.
	Drain time.Duration
}

// withDefaults returns cfg with its zero fields filled.
func (cfg ServerConfig) withDefaults() ServerConfig {
	cfg.Self = cfg.Self.withDefaults()
	cfg.Clock = clockOr(cfg.Clock)
	cfg.Logger = loggerOr(cfg.Logger)
	setDefault(&cfg.Timeout, timelimit.Of(defaultTimeout))
	setDefault(&cfg.FrameBytes, defaultFrameBytes)
	setDefault(&cfg.MaxFrame, defaultMaxFrame)
	setDefault(&cfg.Stall, timelimit.Of(defaultStall))
	setDefault(&cfg.Drain, defaultDrain)
	if cfg.Directory == nil {
		cfg.Directory = new(Directory) // It never finds the node slow.
	}
	if cfg.Conns == nil {
		cfg.Conns = func() int { return defaultConns }
	}
	return cfg
}

func (id Identity) withDefaults() Identity {
	if id.Cluster == nil {
		id.Cluster = func() string { return "" }
	}
	if id.Levels == nil {
		id.Levels = func() membership.Levels { return membership.Levels{} }
	}
	if id.Storage == nil {
		id.Storage = func() uint64 { return 0 }
	}
	if id.Secrets == nil {
		id.Secrets = fixedSecret(id.Secret)
	}
	return id
}

func setDefault[T ~int | ~int64](field *T, value T) {
	if *field == 0 {
		*field = value
	}
}

func clockOr(c *kv.Clock) *kv.Clock {
	if c == nil {
		return kv.NewClock(nil)
	}
	return c
}

func loggerOr(l hclog.Logger) hclog.Logger {
	if l == nil {
		return hclog.NewNullLogger()
	}
	return l
}
