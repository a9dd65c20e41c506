package httpapi

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/budget"
)

// Config holds the settings of a Server. Its zero value is ready to use.
type Config struct {
	// Software is the version of this binary, told in the metrics; "" is
	// "unknown".
	Software string
	// Accepts reports whether a token is that of who may do everything. Where it takes "", so
	// may requests without a token, or with one that is not known; nil is for all requests.
	// It is not asked for requests of health.
	Accepts func(token string) bool
	// Clients has tokens for less, where there is an Accepts; nil is none.
	Clients *Clients
	// KnownHost reports whether a request's Host, port included, names the server; nil is
	// true for all. Others are refused, but for those of health.
	KnownHost func(host string) bool
	Limits    Limits
	Timeouts  Timeouts
	// Memory is what requests may hold while their clients send and read: bodies, answers,
	// long headers and lines; nil is 1 GiB. What is small does not count. What the node is
	// reading for them takes up to half as much beside it.
	Memory *budget.Budget
	// Now is the clock that a TTL counts from; nil is time.Now.
	Now func() time.Time
	// Token is the token that requests must send if Accepts is nil.
	//
	// Deprecated: Use Accepts.
	Token string
}

// Limits bounds what one request, and all of them together, may take. A zero
// field stands for its default; a negative one is refused.
type Limits struct {
	Key        int // bytes of a key; 1,024 by default
	Value      int // bytes of a value; 1 MiB by default
	BatchOps   int // operations in a batch; 10,000 by default
	BatchBytes int // bytes of a batch's body, and of POST /put; 16 MiB by default
	InFlight   int // requests served at once, bulk loads and health checks aside; 4,096 by default
	// Connections is how many may be open. Above it those are closed that have waited for
	// their clients longest. 65,536 by default.
	Connections int
	Header      int // bytes of a request's line and headers; 64 KiB by default
	// BodyBytes is the size of Config.Memory if that is nil.
	//
	// Deprecated: Use package server, which derives it from Limits.Memory.
	BodyBytes int
}

// Timeouts bounds how long things take. A zero field stands for its default; a
// negative one is refused.
type Timeouts struct {
	// Read is how long a request, its body included, may take to arrive; 30 s
	// by default. It does not bind streams.
	Read time.Duration
	// Request is how long the cluster may take for an operation before it is
	// answered with 504; 10 s by default.
	Request time.Duration
	// Write is how long after its arrival a request may take to be answered in
	// full; 60 s by default. It does not bind streams.
	Write time.Duration
	// Stream is how long a bulk load, an export or a snapshot may make no
	// progress at all; 60 s by default.
	Stream time.Duration
	// Idle is how long a connection may wait for its next request; 2 min by
	// default.
	Idle time.Duration
	// Age is how long a connection is used: it outlives the certificates that it began
	// with. The next answer says that it is the last. 10 min by default.
	Age time.Duration
	// Drain is how long requests in flight may go on when the server stops;
	// 10 s by default.
	Drain time.Duration
}

// withDefaults returns cfg with its zero fields filled, or an error that names
// every field that is negative.
func (cfg Config) withDefaults() (Config, error) {
	if err := cfg.applyDeprecated(); err != nil {
		return cfg, err
	}
	cfg.Software = cmp.Or(cfg.Software, "unknown")
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Memory == nil {
		cfg.Memory = budget.New(1 << 30)
	}
	l, t := &cfg.Limits, &cfg.Timeouts
	return cfg, errors.Join(
		setDefault(&l.Key, 1024, "key limit"),
		setDefault(&l.Value, 1<<20, "value limit"),
		setDefault(&l.BatchOps, 10_000, "batch limit"),
		setDefault(&l.BatchBytes, 16<<20, "batch byte limit"),
		setDefault(&l.InFlight, 4096, "limit of requests in flight"),
		setDefault(&l.Connections, 1<<16, "limit of connections"),
		setDefault(&l.Header, 64<<10, "header limit"),
		setDefault(&t.Read, timelimit.Of(30*time.Second), "read timeout"),
		setDefault(&t.Request, timelimit.Of(10*time.Second), "request timeout"),
		setDefault(&t.Write, time.Minute, "write timeout"),
		setDefault(&t.Stream, time.Minute, "stream timeout"),
		setDefault(&t.Idle, 2*time.Minute, "idle timeout"),
		setDefault(&t.Age, 10*time.Minute, "maximum connection age"),
		setDefault(&t.Drain, timelimit.Of(10*time.Second), "drain timeout"),
	)
}

// setDefault gives a zero field its default.
func setDefault[T int | time.Duration](field *T, value T, name string) error {
	if *field < 0 {
		return fmt.Errorf("%s: %v is negative", name, *field)
	}
	*field = cmp.Or(*field, value)
	return nil
}
