package txn

import (
	"cmp"
	"fmt"
	"maps"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/spill"
)

// Program is the body of a transaction. It may run several times, and only its last run counts. An
// error discards its writes, and reaches the caller as a kv.Refusal unless it matches an error of
// package kv. The answer must not change afterwards.
type Program func(tx *Tx, args [][]byte) (answer []byte, err error)

// Change runs the function of a kv.Update, or of a kv.Get, on a key that may be a large collection.
// After an error it must have written nothing.
type Change func(tx *Tx, key []byte, args [][]byte) (answer []byte, err error)

// Config describes a Layer. All nodes need the same Programs, Changes and Functions.
type Config struct {
	Programs map[string]Program
	// Exclusive names the programs that run at journal 0 while the others are paused, so that those cannot add keys to their ranges.
	Exclusive []string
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
	// Cache is the memory for pages in bytes; 0 means 64 MiB. A node's executors share it.
	Cache int
	// SpillDirs take the saved state of snapshots. If they cannot, that may take 2.5 times Cache in memory.
	SpillDirs []*spill.Dir
	// Memory is the node's pool for what requests hold; nil means one of 512 MiB.
	Memory *work.Pool
	// ShortBytes returns how much memory a request may use in a batch; nil means Memory.SmallBytes.
	ShortBytes func() int
	// StageBytes is the size above which a background run writes its own journal segments; 0 means 4 MiB.
	StageBytes int
	// Retain is how long journal 0 keeps a group that two requests on several groups have used within that time.
	// 0 means 1 s, which is also the most.
	Retain time.Duration
	// Local, if set, is the node's own store. Only its summaries are read.
	Local kv.Store
	// Lossy says that the store may evict any entry, so that only what needs the executor should go there.
	Lossy  bool
	Logger hclog.Logger
	// Committed, if set, is called for each key that a commit has written. It must not block.
	Committed func(*kv.Entry)
	// Publications, if set, sends the messages of committed transactions. PublicationOf then finds those of one of
	// Functions in its answer.
	Publications  *pubqueue.Queue
	PublicationOf func(change *kv.Change, answer []byte) pubqueue.Publication
	// Step, if set, is called before each step of the protocol. Tests use it to inject faults.
	Step func(Step)
}

// setDefaults replaces the zero values, and adds the programs and changes that run the plain operations of clients.
func (cfg *Config) setDefaults() {
	cfg.MaxValue = cmp.Or(cfg.MaxValue, 1<<20)
	cfg.Cache = cmp.Or(cfg.Cache, 64<<20)
	cfg.StageBytes = cmp.Or(cfg.StageBytes, batchBytes)
	cfg.Retain = cmp.Or(cfg.Retain, time.Second)
	cfg.Inline.Soft = cmp.Or(cfg.Inline.Soft, 8<<10)
	cfg.Inline.Hard = cmp.Or(cfg.Inline.Hard, cfg.MaxValue)
	cfg.Inline.Rewrite = cmp.Or(cfg.Inline.Rewrite, 32<<10)
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	if cfg.Memory == nil {
		cfg.Memory = work.Fixed(512 << 20)
	}
	if cfg.ShortBytes == nil {
		cfg.ShortBytes = cfg.Memory.SmallBytes
	}
	if cfg.ValueLimit == nil {
		cfg.ValueLimit = func() int { return cfg.MaxValue }
	}

	programs := map[string]Program{format.OperationsProgram: runOperations, format.MultiKeyProgram: runMultiKey, format.FlushProgram: runFlush}
	maps.Copy(programs, cfg.Programs)
	cfg.Programs = programs
	changes := map[string]Change{format.InlineFunction: readInline}
	maps.Copy(changes, cfg.Changes)
	cfg.Changes = changes
}

// checkValue returns an error if a value grows beyond the limit. One from the time of a higher limit may
// stay as large as it is. old may be nil.
func (cfg *Config) checkValue(old, next *kv.Entry) error {
	size := len(next.Value)
	limit := cfg.ValueLimit()
	if size > limit && (old == nil || size > len(old.Value)) {
		return fmt.Errorf("%w: the value would have %d bytes, the limit is %d", kv.ErrTooLarge, size, limit)
	}
	return nil
}
