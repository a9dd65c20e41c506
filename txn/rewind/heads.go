package rewind

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A journal's head tells whether it has committed, without the help of its executor. So a listing does not depend on
// an executor that is idle or has failed. A journal is down if its head cannot be read, and gossip confirms that it has
// no majority. One that is down both before and after a scan has not committed meanwhile.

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
	// isDown says that only the journal's number is known.
	isDown bool
}

// heads has the heads of all journals that have ever had an executor, or are down.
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

func (all heads) anyDown() bool {
	return slices.ContainsFunc(all, func(h head) bool { return h.isDown })
}

// of returns the zero value for a journal without a head.
func (all heads) of(j claim.Journal) head {
	for _, h := range all {
		if h.journal == j {
			return h
		}
	}
	return head{}
}

// mayHaveWritten reports whether a journal may have committed a key between an earlier head and this one.
func (h *head) mayHaveWritten(earlier head) bool {
	return h.isDown != earlier.isDown || h.lastWrite != earlier.lastWrite
}

const allJournals format.JournalSet = 1<<claim.Journals - 1

// knownJournals is the format.JournalSet that the registry last had.
type knownJournals struct{ atomic.Uint64 }

// readHeads reads the registry together with the heads of the known journals. That is one round trip unless a journal is
// new. While the registry is down, any journal may have started.
func (r *Reader) readHeads(ctx context.Context) (heads, error) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(format.RequestTimeout)) // A long listing has a late deadline.
	defer cancel()
	for wanted := format.JournalSet(r.known.Load()).With(0); ; {
		journals := slices.Collect(wanted.All())
		ops := []kv.Op{storage.GetOp(format.RegistryKey)}
		for _, j := range journals {
			ops = append(ops, storage.GetOp(format.HeadKey(j)))
		}
		results := r.Node.DoAll(ctx, ops)
		registry, err := storage.RegistryOf(&results[0])
		switch {
		case err == nil:
			r.known.Or(uint64(registry.Started))
		case r.isDown(format.RegistryKey, err):
			registry.Started = allJournals
		default:
			return nil, fmt.Errorf("list keys: find the journals of transactions: %w", err)
		}
		if registry.Started&^wanted == 0 {
			return r.decodeHeads(journals, results[1:])
		}
		wanted |= registry.Started
	}
}

// isDown reports whether gossip explains the error of a key's read.
func (r *Reader) isDown(key []byte, err error) bool {
	return errors.Is(err, peer.ErrUnavailable) && !r.Node.MajorityUp(key)
}

func (r *Reader) decodeHeads(journals []claim.Journal, results []kv.Result) (all heads, err error) {
	for i, j := range journals {
		found, err := storage.HeadOf(&results[i])
		switch {
		case r.isDown(format.HeadKey(j), err):
			all = append(all, head{executor: executor{journal: j}, isDown: true})
		case err != nil:
			return nil, fmt.Errorf("list keys: check transaction journal %d for commits: %w", j, err)
		case found.Epoch != 0:
			all = append(all, head{
				executor:  executor{journal: j, epoch: found.Epoch, member: found.Executor},
				lastWrite: found.LastWrite,
				stored:    results[i].Entry.Version,
			})
		}
	}
	return all, nil
}
