package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/export"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/keyspace"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/session"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// This file gives the layer's users what its subpackages implement, so that they need only one import.

type (
	// Request is a transaction.
	Request = origin.Request
	// Waiter tells when a request should stop waiting.
	Waiter = origin.Waiter
	// Block describes what a request waits for.
	Block = session.Block
	// Answer is what a program has returned, in parts.
	Answer = format.Answer
	// Encoder builds arguments and answers.
	Encoder = format.Encoder
	// Decoder reads what an Encoder has written.
	Decoder = format.Decoder
	// Group stands for keys that have the same home.
	Group = format.Group
	// Groups finds the group of a request.
	Groups = format.Groups
	// NeedsTimeError asks for a request to be sent again, with this as its Keys if it is larger than it has said.
	NeedsTimeError = format.NeedsTimeError
	// CopyLimit makes a request fail with a LargeValuesError instead of copying large values.
	CopyLimit = format.CopyLimit
	// LimitedKey is a key of a CopyLimit.
	LimitedKey = format.LimitedKey
	// LargeValuesError has the indexes of the keys that exceed a CopyLimit.
	LargeValuesError = format.LargeValuesError
	// Snapshot corrects the pages of one listing, so that it has each transaction entirely or not at all.
	Snapshot = export.Snapshot
	// Import replaces a key atomically with a collection of any size.
	Import = origin.Import
	// Step names a point in the protocol.
	Step = storage.Step
)

var (
	// ErrTooLarge is returned for a transaction above a limit. It matches kv.ErrTooLarge.
	ErrTooLarge = format.ErrTooLarge
	// ErrUnblocked is returned for a blocked request that was stopped before it could proceed.
	ErrUnblocked = format.ErrUnblocked
	// ErrOutgrown is returned by one of Config.Bounded to leave its operation to the executor.
	ErrOutgrown = origin.ErrOutgrown
	// ErrSnapshotLost is returned by a Snapshot that cannot continue. A new one may succeed.
	ErrSnapshotLost = export.ErrSnapshotLost
)

// SubstituteOrWait is the Detour of a request that may run at another journal while its own is down.
const SubstituteOrWait = origin.SubstituteOrWait

// The steps, in the order of an executor's life.
const (
	StepFence         = storage.StepFence
	StepReplay        = storage.StepReplay
	StepServe         = storage.StepServe
	StepClaim         = storage.StepClaim
	StepValidate      = storage.StepValidate
	StepSpill         = storage.StepSpill
	StepCommit        = storage.StepCommit
	StepReply         = storage.StepReply
	StepWriteBack     = storage.StepWriteBack
	StepTruncate      = storage.StepTruncate
	StepSweep         = storage.StepSweep
	StepPull          = storage.StepPull
	StepHandOff       = storage.StepHandOff
	StepValidateAside = storage.StepValidateAside
)

// Decode returns a Decoder of data.
func Decode(data []byte) *Decoder { return format.Decode(data) }

// GroupOf returns the group of a key: that of its hash tag, or else of its database.
func GroupOf(db namespace.ID, key []byte) Group { return format.GroupOf(db, key) }

// Home returns the journal that runs a group's requests, unless transactions on several groups are using its keys.
func (l *Layer) Home(g Group) claim.Journal { return l.homes.Of(g) }

// Locate returns the executor of journal 0, and those of all journals that have one or could not be read.
// Both results are empty while the layer is not enabled.
func (l *Layer) Locate(ctx context.Context) (first client.Executor, all []client.Executor) {
	if !l.running() {
		return first, nil
	}
	return l.homes.LocateAll(ctx, l.store)
}

// LocateKey is like Locate for the home journal of a key.
func (l *Layer) LocateKey(ctx context.Context, db namespace.ID, key []byte) client.Executor {
	if !l.running() {
		return client.Executor{}
	}
	return l.homes.Locate(ctx, GroupOf(db, key))
}

// Expects implements [node.TransactionLayer].
func (l *Layer) Expects(op *kv.Op) bool { return l.diverter.Expects(op) }

// Complete implements [node.TransactionLayer].
func (l *Layer) Complete(ctx context.Context, ops []kv.Op, results []kv.Result, which []int) {
	l.diverter.Complete(ctx, ops, results, which)
}

// CorrectCounts implements [node.TransactionLayer].
func (l *Layer) CorrectCounts(ctx context.Context, count func() ([]node.KeyCount, error)) ([]node.KeyCount, error) {
	if !l.running() {
		return count()
	}
	return keyspace.CorrectCounts(ctx, l.store, l.client, count)
}

// BuildPage implements [node.TransactionLayer].
func (l *Layer) BuildPage(ctx context.Context, lister node.Lister, req node.ListRequest, build node.PageBuilder) (node.Page, error) {
	return l.pages.Read(ctx, lister, req, build)
}

// Inline makes a Get return a large collection in inline form, read atomically, or kv.ErrTooLarge if
// that exceeds Config.MaxValue. Its result must go through [Inlined]. Other operations stay unchanged.
func Inline(op *kv.Op) { origin.Inline(op) }

// Inlined completes the result of an operation that was passed to [Inline]. It removes the fields of a
// hash that have expired by a clock.
func Inlined(op *kv.Op, r *kv.Result, clock func() time.Time) { origin.Inlined(op, r, clock) }

// Measure replaces the Size of each stub in a listing with that of its collection.
func (l *Layer) Measure(ctx context.Context, entries []node.Listed) error {
	if !l.running() {
		return nil
	}
	return l.diverter.Measure(ctx, entries)
}

// Snapshot opens a snapshot for a listing of all databases with values, in the order of partitions.
// The caller must close it, and must list nothing before.
func (l *Layer) Snapshot(ctx context.Context, req *node.ListRequest, partitions int) (*Snapshot, error) {
	if err := l.Enabled(); err != nil {
		return nil, err
	}
	return l.inboxes.Open(ctx, l.journals, l.node.Now, req, partitions)
}

// Outgrown reports whether an entry is an inline collection that belongs in pages.
func (l *Layer) Outgrown(e *kv.Entry) bool { return l.cfg.Inline.Exceeded(e) }

// Import starts to replace a stored key if cond, which may be nil, holds. With an id and after above
// 0, it continues the import that any node has suspended with the same id, key and part.
func (l *Layer) Import(key []byte, t collection.Type, cond *kv.Condition, id string, after int) *Import {
	return origin.NewImport(l, key, t, cond, id, after)
}
