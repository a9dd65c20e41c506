// Package storage is how transactions reach the replicated stores. It divides large operations, repeats those that
// fail for a passing reason, and has the functions that run at a key's coordinator.
//
// Every write in this package can be repeated, and a deposed executor can make it late without harm.
//
// It also knows where those stores are: which journal a key belongs to (home.go), which keys have no quorum
// (outage.go), and how to ask a member (message.go).
package storage

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// ChunkOps is how many operations the node gets at once, so that other requests can pass.
	ChunkOps = 256
	// ChunkBytes limits the size of their values in the same way.
	ChunkBytes = 1 << 20
	// RoundTripOps is how many small operations DoAll performs in one round trip.
	RoundTripOps = concurrency * ChunkOps

	// concurrency is how many chunks of one call are in flight.
	concurrency = 3
	// timeout bounds each small request to the node.
	timeout = 5 * time.Second
)

// Node performs operations on stored entries, without interpreting claims.
type Node interface {
	DoAll(ctx context.Context, ops []kv.Op) []kv.Result
	List(ctx context.Context, req node.ListRequest) (node.Page, error)
	Name() string
	// Ring may return nil.
	Ring() *ring.Ring
	// Replicas returns a key's replicas, starting with its coordinator.
	Replicas(key []byte) []string
}

// Store is the cluster's stores, as seen through one node. It is safe for concurrent use.
type Store struct {
	Node Node
	// Memory and MaxValue bound how much one round trip may read.
	Memory   *work.Pool
	MaxValue int
	// Pace, unless it is nil, limits how fast all scans together list the pages of trees.
	Pace *rate.Limiter
	// Outages may be nil.
	Outages *OutageDetector
	// OnStep may be nil; see Before.
	OnStep func(Step)
}

// Do performs one operation, and repeats it like DoAll.
func (s *Store) Do(ctx context.Context, op kv.Op) kv.Result { return s.DoAll(ctx, []kv.Op{op})[0] }

// DoAll performs any number of operations, and repeats those that fail for a passing reason.
func (s *Store) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	if len(ops) > ChunkOps && areSmall(ops) {
		return s.doByStripe(ctx, ops)
	}
	return s.doChunks(ctx, ops, concurrency)
}

// doChunks performs operations with a number of chunks in flight.
func (s *Store) doChunks(ctx context.Context, ops []kv.Op, inFlight int) []kv.Result {
	results := make([]kv.Result, len(ops))
	var running sync.WaitGroup
	slots := make(chan struct{}, inFlight)
	for next := 0; next < len(ops); {
		from := next
		to := from + chunkLen(ops[from:])
		next = to
		do := func() {
			copy(results[from:], s.doChunk(ctx, ops[from:to]))
			<-slots
		}
		slots <- struct{}{}
		if to == len(ops) {
			do()
		} else {
			running.Go(do)
		}
	}
	running.Wait()
	return results
}

// chunkLen returns how many of the first operations form a chunk.
func chunkLen(ops []kv.Op) int {
	n := 0
	for size := 0; n < min(len(ops), ChunkOps) && size < ChunkBytes; n++ {
		size += valueBytes(ops[n : n+1])
	}
	return n
}

func (s *Store) doChunk(ctx context.Context, ops []kv.Op) []kv.Result {
	const retries = 3
	backoff := sleep.Backoff{First: 40 * time.Millisecond, Max: time.Second}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(timeout)+timelimit.ForTransfer(valueBytes(ops)))
	defer cancel()
	results := s.Node.DoAll(ctx, ops)
	for retry := range retries {
		if !slices.ContainsFunc(results, func(r kv.Result) bool { return MayPass(r.Err) }) {
			break
		}
		view := s.Outages.Known() // Retries of a key without a quorum would only hold up the other keys.
		var again []kv.Op
		var earlier []*kv.Result
		for i := range results {
			if MayPass(results[i].Err) && view.Available(ops[i].Key) {
				again = append(again, ops[i])
				earlier = append(earlier, &results[i])
			}
		}
		if len(again) == 0 || !sleep.For(ctx, backoff.Delay(retry)) {
			break
		}
		for i, r := range s.Node.DoAll(ctx, again) {
			if errors.Is(r.Err, kv.ErrFull) && !errors.Is(earlier[i].Err, peer.ErrNotSent) {
				continue // kv.ErrFull would say that nothing was applied, but the earlier try may have been
			}
			*earlier[i] = r
		}
	}
	return results
}

// MayPass reports whether an operation has failed for a reason that may pass, as opposed to being answered.
func MayPass(err error) bool {
	if err == nil {
		return false
	}
	answers := [...]error{kv.ErrNotFound, kv.ErrPrecondition, kv.ErrRefused, kv.ErrFull, kv.ErrTooLarge, peer.ErrLater}
	return !slices.ContainsFunc(answers[:], func(answer error) bool { return errors.Is(err, answer) })
}

func valueBytes(ops []kv.Op) int {
	size := 0
	for i := range ops {
		size += len(ops[i].Value) + ChangeBytes(ops[i].Change)
	}
	return size
}

// ChangeBytes returns the size of the arguments of a change, which may be nil.
func ChangeBytes(c *kv.Change) int {
	if c == nil {
		return 0
	}
	size := 0
	for _, arg := range c.Args {
		size += len(arg)
	}
	return size
}

// ReadError returns the error of a read. A missing key is no error.
func ReadError(r *kv.Result) error {
	if r.Err == nil || errors.Is(r.Err, kv.ErrNotFound) {
		return nil
	}
	return fmt.Errorf("read for a transaction: %w", r.Err)
}

// FirstError returns the first error among results, or nil.
func FirstError(results []kv.Result) error {
	for i := range results {
		if results[i].Err != nil {
			return results[i].Err
		}
	}
	return nil
}
