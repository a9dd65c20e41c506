// Package txn runs functions atomically on any keys of a cluster, and makes them strictly
// serializable with each other and with plain operations. It knows no commands.
//
// One node at a time is the executor. It runs requests serially, in batches, and commits each batch
// with one compare-and-swap on a replicated journal. docs/design/transactions.md explains the
// protocol, and package txnmodel checks it.
//
//   - origin.go sends a node's requests, and route.go finds or becomes the executor.
//   - executor.go, session.go, batch.go and validate.go run them;
//     tx.go and pages.go are what a Program sees.
//   - journal.go commits, writeback.go moves the values to their keys, and recover.go takes over.
//   - operations.go performs plain operations on keys that transactions are using.
//   - sweep.go frees unused pages, and leftovers.go cleans up after failed executors.
//   - room.go limits growth in a full cluster.
//   - snapshot.go and export.go keep exports consistent, and import.go builds large collections.
package txn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/claim"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Limits of one transaction.
const (
	MaxRequestBytes = 32 << 20 // of its arguments
	MaxWriteBytes   = 64 << 20 // of the keys, values and pages that it writes
	MaxKeys         = 100_000  // that it reads or writes
	MaxReplyBytes   = 48 << 20
)

var (
	// ErrTooLarge is returned for a transaction above a limit. It matches kv.ErrTooLarge.
	ErrTooLarge error = &classified{"the transaction is too large", kv.ErrTooLarge}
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
	Name() string
	Room() (free, total int64)
	Enabled(wait bool) error
	Members() []string
	Replicas(key []byte) []string
	Send(ctx context.Context, name string, urgent bool, message []byte) ([]byte, error)
}

// Config describes a Layer. All nodes need the same Programs, Changes and Functions.
type Config struct {
	Programs map[string]Program
	// Functions are those of the node. Changes replaces some of them at the executor.
	Functions map[string]kv.Func
	Changes   map[string]Change
	// Shrinks names the functions that can free space, which a full store leaves to the executor.
	Shrinks map[string]bool
	// MaxValue is the largest value in bytes; 0 means 1 MiB.
	MaxValue int
	// Inline says when collections move into pages. The zero value means 8 KiB and MaxValue.
	Inline collection.Limits
	// Cache is the memory for pages in bytes; 0 means 64 MiB. Snapshots may take twice as much.
	Cache  int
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
)

// Layer is one node's part in transactions. It is safe for concurrent use.
type Layer struct {
	cfg    Config
	node   Substrate
	origin *origin
	router router
	hints  claim.Recent // keys whose operations go straight to the executor
	stats  counters
	// deposed is set from when this node's executor has failed until its successor knows.
	deposed atomic.Bool
}

// New returns a layer. Its node needs Functions, and must be attached before Run.
func New(cfg Config) *Layer {
	cfg.MaxValue, cfg.Cache = cmp.Or(cfg.MaxValue, 1<<20), cmp.Or(cfg.Cache, 64<<20)
	cfg.Inline = collection.Limits{Soft: cmp.Or(cfg.Inline.Soft, 8<<10), Hard: cmp.Or(cfg.Inline.Hard, cfg.MaxValue)}
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	if cfg.Step == nil {
		cfg.Step = func(Step) {}
	}
	programs := builtins()
	maps.Copy(programs, cfg.Programs)
	changes := map[string]Change{inlineChange.Func: readInline}
	maps.Copy(changes, cfg.Changes)
	cfg.Programs, cfg.Changes = programs, changes
	l := &Layer{cfg: cfg}
	l.origin, l.router = newOrigin(l), router{l: l, starts: make(chan *executor), stopped: make(chan struct{})}
	return l
}

// The programs of the layer itself.
const (
	operationsProgram = "operations"
	countProgram      = "count"
	sweepProgram      = "sweep"
	touchProgram      = "touch"
	reclaimProgram    = "reclaim"
	scanProgram       = "scan"
	strayProgram      = "stray pages"
	snapshotProgram   = "snapshot"
	importProgram     = "import"
)

func builtins() map[string]Program {
	return map[string]Program{
		operationsProgram: runOperations, countProgram: countClaims, sweepProgram: sweepTree, touchProgram: touchKeys,
		reclaimProgram: reclaimKeys, scanProgram: requestScan, strayProgram: deleteStrayPages,
		snapshotProgram: serveSnapshot, importProgram: runImportStep,
	}
}

// Attach gives the layer its node.
func (l *Layer) Attach(n Substrate) { l.node = n }

// Of returns the layer of a node that the client protocols serve, or nil if it has none.
func Of(served any) *Layer {
	if n, ok := served.(interface{ Transactions() *Layer }); ok {
		return n.Transactions()
	}
	return nil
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
	// Wait is called if the program blocks. It returns a channel that is closed when the caller no
	// longer wants to wait. Without Wait, a program that blocks fails with ErrUnblocked.
	Wait func() <-chan struct{}
}

// Timeout returns how long the request may take, not counting the time for which it is blocked.
func (r *Request) Timeout() time.Duration {
	return requestTimeout + time.Duration(min(r.Keys, MaxKeys))*timePerKey
}

const (
	requestTimeout = 10 * time.Second
	timePerKey     = time.Millisecond
)

// Do runs a transaction at most once, and returns its program's answer. ctx does not limit the time
// for which it is blocked. Errors are those of a write: the outcome is unknown after
// peer.ErrUnavailable without peer.ErrNotSent, and nothing was changed after any other.
func (l *Layer) Do(ctx context.Context, req Request) ([]byte, error) {
	if err := l.Enabled(); err != nil {
		return nil, err
	}
	ctx, cancel := withDeadline(ctx, req.Timeout())
	defer cancel()
	c, err := l.origin.enqueue(ctx, &req)
	if err != nil {
		return nil, err
	}
	return l.origin.wait(ctx, c, req.Wait)
}

// withDeadline gives a context a timeout unless it has one.
func withDeadline(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	if _, limited := ctx.Deadline(); limited {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, timeout)
}

// Run serves requests until ctx ends. If this node is the executor, it then writes everything back.
func (l *Layer) Run(ctx context.Context) error {
	var parts sync.WaitGroup
	parts.Go(func() { l.origin.run(ctx) })
	parts.Go(func() { l.standBy(ctx) })
	l.router.run(ctx)
	parts.Wait()
	return nil
}

// pause waits, and reports whether ctx is still live.
func pause(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}
