// Package txn runs functions atomically on any keys of a cluster, and makes them strictly
// serializable with each other and with plain operations. It knows no commands.
//
// A cluster has about one replicated journal per node. One node at a time is a journal's executor. It runs
// requests serially, in batches, and commits each batch with one compare-and-swap on the journal.
// docs/design/transactions.md explains the protocol, and package txnmodel checks it.
//
//   - home.go chooses a request's journal, and endpoint.go is a node's part in one.
//   - foreign.go decides about the keys of other journals, and pull.go and handoff.go move them.
//   - registry.go lists the journals, and pause.go pauses them.
//   - origin.go sends a node's requests, and route.go finds or becomes the executor.
//   - executor.go, session.go, batch.go and validate.go run them, and waiters.go wakes those that block;
//     tx.go and pages.go are what a Program sees.
//   - sequence.go runs the transactions of a pipeline together, and guess.go finds computed keys early.
//   - meter.go limits a request's part in a batch, and background.go runs those that need more.
//   - answer.go keeps large answers in parts, and results.go and download.go deliver them.
//   - journal.go commits, writeback.go moves the values to their keys, and recover.go takes over.
//   - operations.go performs plain operations on keys that transactions are using.
//   - sweep.go frees unused pages, and leftovers.go cleans up after failed executors.
//   - room.go limits growth in a full cluster, and evict.go makes room in a cache.
//   - snapshot.go and export.go keep exports consistent, and import.go builds large collections.
package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/logthrottle"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/base/work"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

var (
	// ErrTooLarge is returned for a transaction above a limit. It matches kv.ErrTooLarge.
	ErrTooLarge error = &classified{"the transaction is too large", kv.ErrTooLarge}
	// ErrOutgrown is returned by one of Config.Bounded to leave its operation to the executor.
	ErrOutgrown = errors.New("the operation needs the transaction executor")
	// ErrUnblocked is returned for a blocked request that was stopped before it could proceed.
	ErrUnblocked = errors.New("the request stopped waiting")
)

// classified is an error with its own text that matches another.
type classified struct {
	text  string
	class error
}

func (e *classified) Error() string { return e.text }
func (e *classified) Unwrap() error { return e.class }

func tooLarge(format string, args ...any) error {
	return fmt.Errorf("%w: %s; nothing was changed", ErrTooLarge, fmt.Sprintf(format, args...))
}

// Program is the body of a transaction. It may run several times, and only its last run counts. An
// error discards its writes, and reaches the caller as a kv.Refusal unless it matches an error of
// package kv. The answer must not change afterwards.
type Program func(tx *Tx, args [][]byte) (answer []byte, err error)

// Change runs the function of a kv.Update, or of a kv.Get, on a key that may be a large collection.
// After an error it must have written nothing.
type Change func(tx *Tx, key []byte, args [][]byte) (answer []byte, err error)

// Substrate is the node that a Layer runs on; see [node.Substrate].
type Substrate interface {
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	Now() int64
	PinTombstones() (since int64, release func())
	Name() string
	Room() (free, total int64)
	Enabled(wait bool) error
	Members() []string
	Replicas(key []byte) []string
	Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error)
	SendOn(ctx context.Context, name string, channel uint8, message []byte) ([]byte, error)
}

// Config describes a Layer. All nodes need the same Programs, Changes and Functions.
type Config struct {
	Programs map[string]Program
	// Functions are those of the node. Changes replaces some of them at the executor.
	Functions map[string]kv.Func
	Changes   map[string]Change
	// Bounded has variants of Functions that fail with ErrOutgrown instead of using much memory.
	Bounded map[string]kv.Func
	// Shrinks names the functions that can free space, which a full store leaves to the executor.
	Shrinks map[string]bool
	// Adds names the functions that add their arguments to a collection.
	Adds map[string]bool
	// MaxValue is the largest value in bytes; 0 means 1 MiB.
	MaxValue int
	// ValueLimit, if set, returns a limit for new values that may be below MaxValue, and may change.
	ValueLimit func() int
	// Inline says when collections move into pages. The zero value means 8 KiB, MaxValue and 32 KiB.
	Inline collection.Limits
	// Cache is the memory for pages in bytes; 0 means 64 MiB. A node's executors share it. Snapshots may take twice as much.
	Cache int
	// Memory is the node's pool for what requests hold; nil means one of 512 MiB.
	Memory *work.Pool
	// ShortBytes returns how much memory a request may use in a batch; nil means Memory.SmallBytes.
	ShortBytes func() int
	// StageBytes is the size above which a background run writes its own journal segments; 0 means 4 MiB.
	StageBytes int
	// Retain is how long journal 0 keeps a group that two requests on several groups have used within that time.
	// 0 means 1 s, which is also the most.
	Retain time.Duration
	// Upgraded reports whether the cluster has enabled feature.LargeAnswers, LargeTransactions and Journals; nil means that it has.
	Upgraded func() bool
	// Lossy says that the store may evict any entry, so that only what needs the executor should go there.
	Lossy  bool
	Logger hclog.Logger
	// Committed, if set, is called for each key that a commit has written. It must not block.
	Committed func(*kv.Entry)
	// Step, if set, is called before each step of the protocol. Tests use it to inject faults.
	Step func(Step)
}

// Step names a point in the protocol.
type Step string

// The steps, in the order of an executor's life.
const (
	StepFence     Step = "fence"
	StepReplay    Step = "replay"
	StepServe     Step = "serve"
	StepClaim     Step = "claim"
	StepValidate  Step = "validate"
	StepSpill     Step = "spill"
	StepCommit    Step = "commit"
	StepReply     Step = "reply"
	StepWriteBack Step = "write back"
	StepTruncate  Step = "truncate"
	StepSweep     Step = "sweep"
	// StepPull precedes a request for a handoff, and StepHandOff the writes that complete one.
	StepPull    Step = "pull"
	StepHandOff Step = "hand off"
	// StepValidateAside is reached by a background run, not by the executor's goroutine.
	StepValidateAside Step = "validate aside"
)

// Layer is one node's part in transactions. It is safe for concurrent use.
type Layer struct {
	cfg       Config
	own       map[string]Program // the programs that have no allowance
	node      Substrate
	endpoints endpoints
	homes     homes
	hints     claim.Recent // keys whose operations go straight to the executor
	stats     counters
	logged    logthrottle.Throttle
	made      *rate.Limiter // in bytes; see mayMake
}

// New returns a layer. Its node needs Functions, and must be attached before Run.
func New(cfg Config) *Layer {
	cfg.MaxValue, cfg.Cache = cmp.Or(cfg.MaxValue, 1<<20), cmp.Or(cfg.Cache, 64<<20)
	cfg.Inline = collection.Limits{Soft: cmp.Or(cfg.Inline.Soft, 8<<10), Hard: cmp.Or(cfg.Inline.Hard, cfg.MaxValue), Rewrite: cmp.Or(cfg.Inline.Rewrite, 32<<10)}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	cfg.StageBytes, cfg.Retain = cmp.Or(cfg.StageBytes, batchBytes), cmp.Or(cfg.Retain, time.Second)
	if cfg.Memory == nil {
		cfg.Memory = work.Fixed(512 << 20)
	}
	if cfg.ShortBytes == nil {
		cfg.ShortBytes = cfg.Memory.SmallBytes
	}
	if cfg.ValueLimit == nil {
		cfg.ValueLimit = func() int { return cfg.MaxValue }
	}
	if cfg.Upgraded == nil {
		cfg.Upgraded = func() bool { return true }
	}
	if cfg.Step == nil {
		cfg.Step = func(Step) {}
	}
	own := builtins()
	programs := maps.Clone(own)
	delete(own, operationsProgram) // it runs the commands of clients
	maps.Copy(programs, cfg.Programs)
	changes := map[string]Change{inlineChange.Func: readInline}
	maps.Copy(changes, cfg.Changes)
	cfg.Programs, cfg.Changes = programs, changes
	burst := cfg.Memory.Capacity() / 8
	l := &Layer{cfg: cfg, own: own, made: rate.NewLimiter(rate.Limit(2*burst), burst)}
	l.endpoints.l = l
	return l
}

// The programs of the layer itself.
const (
	operationsProgram = "operations"
	countProgram      = "count"
	sweepProgram      = "sweep"
	clearProgram      = "clear"
	evictProgram      = "evict"
	settleProgram     = "settle"
	touchProgram      = "touch"
	reclaimProgram    = "reclaim"
	scanProgram       = "scan"
	strayProgram      = "stray pages"
	snapshotProgram   = "snapshot"
	importProgram     = "import"
	handOffProgram    = "hand off"
	pauseProgram      = "pause"
)

func builtins() map[string]Program {
	return map[string]Program{
		operationsProgram: runOperations, countProgram: countClaims, sweepProgram: sweepTree, touchProgram: touchKeys,
		reclaimProgram: reclaimKeys, scanProgram: requestScan, strayProgram: deleteStrayPages,
		clearProgram: clearKeys, evictProgram: evictTree, settleProgram: settleSpace,
		snapshotProgram: serveSnapshot, importProgram: runImportStep, handOffProgram: handOff, pauseProgram: pauseJournal,
	}
}

// Attach gives the layer its node.
func (l *Layer) Attach(n Substrate) { l.node = n }

// Memory returns the node's pool, or nil for a nil Layer.
func (l *Layer) Memory() *work.Pool {
	if l == nil {
		return nil
	}
	return l.cfg.Memory
}

// Enabled returns nil if the cluster runs transactions, and otherwise node.ErrNotReady or
// feature.ErrDisabled. A nil Layer runs none.
func (l *Layer) Enabled() error {
	if l == nil {
		return errNoLayer
	}
	return l.node.Enabled(true)
}

// Request is a transaction.
type Request struct {
	Program string
	Args    [][]byte
	// Keys is about how many keys it uses. Large transactions get more time.
	Keys int
	// Group is that of the keys that it is expected to use. A wrong one costs only time.
	Group Group
	// Extensible says that the caller sends the request again after a NeedsTimeError.
	Extensible bool
	// Waiter is the caller of a program that may block. Without it, blocking fails with ErrUnblocked.
	Waiter Waiter
}

// NeedsTimeError is returned for a request that uses far more keys than it said. It has changed nothing, and
// should be sent again with this as its Keys.
type NeedsTimeError int

func (NeedsTimeError) Error() string { return "the transaction needs more time for its keys" }

// Waiter tells when a request should stop waiting. Its methods are called on the goroutine of [Layer.Do].
type Waiter interface {
	// Gone returns a channel that is closed once nobody can receive the answer. It is called if the
	// program blocks or is slow to start.
	Gone() <-chan struct{}
	// Expired returns a channel that is closed when the wait times out. It is called once the program has blocked.
	Expired() <-chan struct{}
}

// Timeout returns how long the request may take, not counting the time for which it is blocked.
func (r *Request) Timeout() time.Duration {
	return timelimit.Of(requestTimeout) + time.Duration(r.Keys)*timePerKey
}

const (
	requestTimeout = 10 * time.Second
	timePerKey     = time.Millisecond
)

// Do runs a transaction at most once, and returns its program's answer. ctx does not limit the time
// for which it is blocked. Errors are those of a write: the outcome is unknown after
// peer.ErrUnavailable without peer.ErrNotSent, and nothing was changed after any other.
func (l *Layer) Do(ctx context.Context, req Request) ([]byte, error) {
	answer, err := l.DoInParts(ctx, req)
	return answer.Join(), err
}

// DoInParts is [Layer.Do] without the copy that joins the parts of a large answer.
func (l *Layer) DoInParts(ctx context.Context, req Request) (Answer, error) {
	if err := l.Enabled(); err != nil {
		return Answer{}, err
	}
	return l.home(req.Group).doInParts(ctx, req)
}

// do is [Layer.Do] for a request that starts at this journal.
func (at *endpoint) do(ctx context.Context, req Request) ([]byte, error) {
	answer, err := at.doInParts(ctx, req)
	return answer.Join(), err
}

func (at *endpoint) doInParts(ctx context.Context, req Request) (Answer, error) {
	ctx, cancel := withDeadline(ctx, req.Timeout())
	defer cancel()
	for tries := 0; ; tries++ {
		c, err := at.origin.enqueue(ctx, &req)
		if err != nil {
			return Answer{}, err
		}
		if answer, err := at.l.wait(ctx, c, req.Waiter); !awaitEviction(ctx, err, tries) {
			return answer, err
		}
	}
}

// withDeadline gives a context a timeout unless it has one.
func withDeadline(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// Run serves requests until ctx ends. This node's executors then write everything back.
func (l *Layer) Run(ctx context.Context) error {
	l.endpoints.start(ctx)
	l.standBy(ctx)
	l.endpoints.wait()
	return nil
}
