// Package service is the only way from a client's request to the node. HTTP, Redis and the embedded client
// parse a request, call a [Session], and encode its result. The service validates, checks permissions and
// limits, accounts for memory, and routes. docs/design/requests.md follows a request through it.
//
// It may change in any release. To embed a node, use package server.
//
//   - keys.go, list.go, folders.go and collection.go serve plain keys; command.go, script.go, multi.go and watch_set.go
//     serve Redis commands; conditional.go and watch.go serve POST /v1/txn and watches.
//   - route.go decides where a command, MULTI or script runs, and atomic.go makes MGET, MSET and DEL atomic.
//   - perform.go and results.go call the node, and read_memory.go and memory.go account for what it returns.
//   - admission.go makes those calls wait under overload.
//   - observe.go reports requests to package top.
//
// A PUT enters through [Session.Do] (keys.go), and a SET through [Session.Start] (results.go). Both reach
// perform.go, which calls [node.Node.Do] or [node.Node.DoAll]. The comment of package node has the next steps.
package service

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/budget"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
	"github.com/thunderdb/thunderdb/service/redis/roster"
	"github.com/thunderdb/thunderdb/service/top"
	"github.com/thunderdb/thunderdb/service/watch"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// Node is the node below a service. Its methods must be safe for concurrent use, even before the node is ready.
type Node interface {
	// Do performs op. A Get returns its value either appended to dst[:0], or in other memory that is never
	// modified. The caller reuses op, its byte slices and dst, so after Do returns, even with an error, only the
	// reply may refer to them.
	Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply
	// DoAll performs ops and returns their replies in the same order. Operations on the same key take effect in
	// order. The batch is not atomic, and operations on different keys may run in any order.
	DoAll(ctx context.Context, ops []kv.Op) []node.Reply
	// List returns one page of the cluster's keys. It fails with node.ErrBadCursor, kv.ErrNoScan,
	// node.ErrNotReady, or the error from an unreachable peer.
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	// Atomic returns pages that show each transaction wholly or not at all.
	Atomic(build node.PageBuilder) node.PageSource
	// Engines is called once.
	Engines() Engines

	// [node.Node] documents the remaining methods.

	Count(ctx context.Context) ([]node.KeyCount, error)
	CountSlots(ctx context.Context, slots keyhash.SlotRange) (node.KeyCount, error)
	Flush(ctx context.Context, db int) error
	Publish(ctx context.Context, messages []kv.Op) []int
	PinTombstones() (since int64, release func())
	Isolated() bool
	CheckFeature(level feature.Level, what string) error
}

// Engines are what runs on top of a node. All but Transactions may be nil.
type Engines struct {
	Transactions  *txn.Layer
	Watches       *watch.Hub
	Notifications *notify.Bus
	Publications  *pubqueue.Queue
	Sentinel      *discovery.Sentinel
	Roster        *roster.Roster
	Top           *top.Monitor
	Bookmarks     *keyscan.Bookmarks
	// HasKeyIndexes reports whether the replicas probably have a usable key index. A wrong answer affects only speed.
	HasKeyIndexes func() bool
	// Scripts is shared by the services of a node, so that its limits and SCRIPT FLUSH cover all clients.
	Scripts *Scripts
	Sizes   *Sizes
	// Ledger accounts for the subscriptions, tracked keys and unsent events of all of the node's clients.
	Ledger *clientmem.Ledger
	// Gate bounds the work in progress for all network clients of the node.
	Gate *overload.Gate
	// Requests counts the clients' calls for keys, to which bulk loads yield.
	Requests *atomic.Int64
	// Startup is closed when requests need not wait any longer; see [Service.AwaitStartup].
	Startup <-chan struct{}
	// AwaitedData returns an error while clients must not use keys, because the cluster's initial data is not loaded. The
	// load itself uses the service, so the front ends call this.
	AwaitedData func() error
	// NoteRestore is that of the node.
	NoteRestore func(ctx context.Context, replacesAll bool) error
	// PerKeyCommands replaces the route AllKeys with PerKey. The front end then chooses the Order WithinKey by default.
	PerKeyCommands bool
}

// Limits bounds one request.
type Limits struct {
	Key, Value int // bytes of each
	Keys       int // of a Command, and steps of a conditional transaction
	Reply      int // bytes that either may return
}

// Config holds a front end's settings. All fields but InFlight are required.
type Config struct {
	Limits
	// Memory is the budget for the requests and replies of the front end's clients.
	Memory *clientmem.Memory
	// InFlight counts the front end's requests. One that waits for memory does not count, so that large
	// requests do not get small ones refused.
	InFlight *atomic.Int64
	// Timeout limits each call to the node.
	Timeout time.Duration
	// Now is the clock by which keys expire.
	Now    func() time.Time
	Logger hclog.Logger
}

// Service serves a node to the clients of one front end. It is safe for concurrent use.
type Service struct {
	Config
	Engines
	// Reading is the budget for values while the node reads them. No client can hold it for long.
	Reading *budget.Budget

	node     Node
	pool     *work.Pool
	sessions sync.Pool
	recounts recounts
}

// New returns a service of n. It starts nothing.
func New(cfg Config, n Node) *Service {
	s := &Service{Config: cfg, Reading: budget.New(max(1, cfg.Memory.Size()/2)), node: n, Engines: n.Engines()}
	s.recounts.turn = make(chan struct{}, 1)
	if s.Scripts == nil {
		s.Scripts = NewScripts(nil, s.Notifications)
	}
	if s.Roster == nil {
		s.Roster = roster.New()
	}
	if s.Top == nil {
		s.Top = top.New("", cfg.Logger)
	}
	if s.Sizes == nil {
		s.Sizes = &Sizes{Logger: cfg.Logger}
	}
	s.pool = s.Transactions.Memory()
	if s.Ledger == nil {
		s.Ledger = clientmem.NewLedger(s.pool)
	}
	if s.Gate == nil {
		s.Gate = overload.New(defaultQueue, s.Isolated)
	}
	if s.HasKeyIndexes == nil {
		s.HasKeyIndexes = func() bool { return false }
	}
	if s.AwaitedData == nil {
		s.AwaitedData = func() error { return nil }
	}
	if s.NoteRestore == nil {
		s.NoteRestore = func(context.Context, bool) error { return nil }
	}
	if s.InFlight == nil {
		s.InFlight = new(atomic.Int64)
	}
	return s
}

// CheckFeature returns nil if the cluster has enabled a feature level. what names the operation in the error.
func (s *Service) CheckFeature(level feature.Level, what string) error {
	if level == 0 {
		return nil
	}
	return s.node.CheckFeature(level, what)
}

// Isolated reports whether the node knows that it has lost its majority.
func (s *Service) Isolated() bool { return s.node.Isolated() }

// Expiry returns the kv.Entry.Expires for a TTL that starts now. The TTL is as for validate.ParseTTL.
func (s *Service) Expiry(ttl string) (int64, error) {
	d, err := validate.ParseTTL(ttl)
	if err != nil {
		return 0, err
	}
	return validate.Expiry(s.Now().Add(d))
}
