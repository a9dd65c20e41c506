package rewind

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/kv"
)

// A journal's head tells whether it has committed, without the help of its executor. So a listing does not depend on
// an executor that is idle or has failed.

// executor identifies the executor of a journal.
type executor struct {
	journal claim.Journal
	epoch   uint64
	member  string // It is empty if the executor has resigned.
}

// head is what a listing needs of a journal's head.
type head struct {
	executor
	lastWrite uint64
	stored    kv.Version
}

// heads has the heads of all journals that have ever had an executor.
type heads []head

func (all heads) executors() (executors []executor) {
	for _, h := range all {
		executors = append(executors, h.executor)
	}
	return executors
}

// activeSince returns the executors whose journal may have been written since a time, in Unix milliseconds.
func (all heads) activeSince(millis int64) (active []executor) {
	since := kv.Reading(millis - skew.WriteLag.Milliseconds())
	for _, h := range all {
		if h.stored.Time >= since {
			active = append(active, h.executor)
		}
	}
	return active
}

// lastWriteOf returns 0 for a journal without a head.
func (all heads) lastWriteOf(j claim.Journal) uint64 {
	for _, h := range all {
		if h.journal == j {
			return h.lastWrite
		}
	}
	return 0
}

// knownJournals is the format.JournalSet that the registry last had.
type knownJournals struct{ atomic.Uint64 }

// readHeads reads the registry together with the heads of the known journals. That is one round trip unless a journal is new.
func (r *Reader) readHeads(ctx context.Context) (heads, error) {
	for {
		known := format.JournalSet(r.known.Load()).With(0)
		journals := slices.Collect(known.All())
		ops := []kv.Op{storage.GetOp(format.RegistryKey)}
		for _, j := range journals {
			ops = append(ops, storage.GetOp(format.HeadKey(j)))
		}
		results := r.Node.DoAll(ctx, ops)
		registry, err := storage.RegistryOf(&results[0])
		if err != nil {
			return nil, fmt.Errorf("list keys: find the journals of transactions: %w", err)
		}
		if registry.Started&^known == 0 {
			return decodeHeads(journals, results[1:])
		}
		r.known.Or(uint64(registry.Started))
	}
}

func decodeHeads(journals []claim.Journal, results []kv.Result) (all heads, err error) {
	for i, j := range journals {
		found, err := storage.HeadOf(&results[i])
		if err != nil {
			return nil, fmt.Errorf("list keys: check transaction journal %d for commits: %w", j, err)
		}
		if found.Epoch != 0 {
			all = append(all, head{
				executor:  executor{journal: j, epoch: found.Epoch, member: found.Executor},
				lastWrite: found.LastWrite,
				stored:    results[i].Entry.Version,
			})
		}
	}
	return all, nil
}
