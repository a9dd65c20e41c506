package antientropy

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
)

// batchEntries and batchBytes limit the size of a batch. firstFetch is the number of keys in a stream's first
// fetch, when the size of the values is still unknown.
const (
	batchEntries = 1000
	batchBytes   = 1 << 20
	firstFetch   = 64
)

// stream copies entries from one replica to another, in batches. A nil stream copies nothing.
type stream struct {
	x        *exchange
	src, dst Replica
	fetch    int // keys per fetch, adjusted so that one fetch fills about one batch

	keys []wanted // keys waiting to be fetched from src
	// batch holds the entries waiting to be applied to dst, and partitions the partition of each.
	batch      []kv.Entry
	partitions []int
	bytes      int

	readFailures, writeFailures int // consecutive failures to read from src and to write to dst
	// full counts consecutive values that dst has rejected for lack of space. After maxFailures, dst is sent
	// only tombstones, which free space.
	full int
}

// wanted is a key whose entry dst lacks.
type wanted struct {
	partition int
	key       []byte
}

func newStream(x *exchange, src, dst Replica) *stream {
	return &stream{x: x, src: src, dst: dst, fetch: firstFetch}
}

// idle reports whether the stream has no buffered keys or entries.
func (s *stream) idle() bool { return s == nil || (len(s.keys) == 0 && len(s.batch) == 0) }

// closed reports whether the stream is nil, or has given up after repeated failures.
func (s *stream) closed() bool {
	return s == nil || s.readFailures >= maxFailures || s.writeFailures >= maxFailures
}

// admit reports whether the stream can still copy e. If not, it marks the partition as not done.
func (s *stream) admit(partition int, e *kv.Entry) bool {
	if !s.closed() && (s.full < maxFailures || e.Deleted) {
		return true
	}
	s.x.undone[partition] = true
	return false
}

// want queues a fetch for an entry that was listed without its value.
func (s *stream) want(ctx context.Context, partition int, e *kv.Entry) {
	if !s.admit(partition, e) {
		return
	}
	s.keys = append(s.keys, wanted{partition, slices.Clone(e.Key)}) // The clone avoids retaining the whole page.
	if len(s.keys) >= s.fetch {
		s.get(ctx)
	}
}

// offer adds an entry, which must include its value, to the batch. If the batch is full, it is applied first.
func (s *stream) offer(ctx context.Context, partition int, e *kv.Entry) {
	if !s.admit(partition, e) {
		return
	}
	size := sizeOf(e)
	wouldOverflow := len(s.batch) > 0 && s.bytes+size > batchBytes
	if len(s.batch) >= batchEntries || wouldOverflow {
		s.apply(ctx)
	}
	s.batch = append(s.batch, *e)
	s.partitions = append(s.partitions, partition)
	s.bytes += size
}

// flush copies all buffered keys and entries. If that fails, their partitions are marked as not done.
func (s *stream) flush(ctx context.Context) {
	if s == nil {
		return
	}
	s.get(ctx)
	s.apply(ctx)
}

// get fetches the entries for the queued keys, and adds them to the batch.
func (s *stream) get(ctx context.Context) {
	for len(s.keys) > 0 && !s.closed() && ctx.Err() == nil {
		asked := s.keys[:min(len(s.keys), s.fetch)]
		keys := make([][]byte, len(asked))
		for i := range asked {
			keys[i] = asked[i].key
		}
		found, errs := s.src.Get(ctx, keys)
		if len(found) == 0 || len(found) > len(keys) || len(found) != len(errs) {
			err := fmt.Errorf("got %d entries and %d errors for %d keys", len(found), len(errs), len(keys))
			s.readFailures++
			s.failKeys(asked, err)
			s.keys = s.keys[len(asked):]
			continue
		}
		s.take(ctx, asked[:len(found)], found, errs)
		s.keys = s.keys[len(found):]
	}
	for _, k := range s.keys {
		s.x.undone[k.partition] = true
	}
	s.keys = nil
}

// take handles the response to a fetch: it adds the entries to the batch, records errors, and applies the rate
// limit.
func (s *stream) take(ctx context.Context, asked []wanted, found []kv.Entry, errs []error) {
	size := 0
	var failed []wanted
	var failure error
	for i := range found {
		switch {
		case errors.Is(errs[i], kv.ErrNotFound): // The entry was removed after it was listed.
		case errs[i] != nil:
			failed = append(failed, asked[i])
			failure = errs[i]
		default:
			size += sizeOf(&found[i])
			s.offer(ctx, asked[i].partition, &found[i])
		}
	}
	if failure != nil {
		s.failKeys(failed, failure)
	}
	if len(failed) == len(found) {
		s.readFailures++ // The source is probably unreachable.
		return
	}
	s.readFailures = 0
	timelimit.Heartbeat(ctx)
	s.adjust(len(found), size)
	if err := s.x.opts.wait(ctx, size); err != nil {
		s.failKeys(asked, err)
	}
}

// adjust sizes the next fetch to fill one batch, based on the average entry size in the last fetch. The size at
// most doubles, because the next entries may be larger.
func (s *stream) adjust(entries, size int) {
	fit := batchBytes / max(size/entries, 1)
	s.fetch = max(min(fit, 2*s.fetch, batchEntries), 1)
}

func (s *stream) failKeys(keys []wanted, err error) {
	partitions := make([]int, len(keys))
	for i := range keys {
		partitions[i] = keys[i].partition
	}
	s.x.fail(fmt.Errorf("fetch from %s: partition %s: %w", s.src.Name(), name(partitions), err), partitions...)
}

// apply writes the batch to dst, and empties it.
func (s *stream) apply(ctx context.Context) {
	if len(s.batch) > 0 {
		s.applyAll(ctx, s.batch, s.partitions)
	}
	s.batch = nil
	s.partitions = nil
	s.bytes = 0
}

// applyAll writes entries to dst. If a single entry may have caused a failure, it bisects the batch to isolate
// that entry.
func (s *stream) applyAll(ctx context.Context, entries []kv.Entry, partitions []int) {
	if s.writeFailures >= maxFailures || ctx.Err() != nil { // Failures of src do not affect entries that are already fetched.
		for _, p := range partitions {
			s.x.undone[p] = true
		}
		return
	}
	if s.full >= maxFailures {
		entries, partitions = s.deletions(entries, partitions)
		if len(entries) == 0 {
			return
		}
	}
	states, err := deliver(ctx, s.dst, entries)
	refused := errors.Is(err, kv.ErrConflict)
	switch half := len(entries) / 2; {
	case err == nil, refused && len(states) == len(entries):
		s.count(entries, partitions, states)
	case refused && half == 0:
		s.count(entries, partitions, []admission.Delivery{admission.Pending})
	case half > 0 && (refused || ofOneEntry(err)):
		s.applyAll(ctx, entries[:half], partitions[:half])
		s.applyAll(ctx, entries[half:], partitions[half:])
	case errors.Is(err, kv.ErrFull) && !entries[0].Deleted:
		s.full++
		s.fail(partitions, err)
	default:
		s.failEntries(partitions, err)
	}
}

// deletions returns the tombstones among entries, and their partitions, for a dst that is full.
func (s *stream) deletions(entries []kv.Entry, partitions []int) (deleted []kv.Entry, at []int) {
	for i := range entries {
		if s.admit(partitions[i], &entries[i]) {
			deleted = append(deleted, entries[i])
			at = append(at, partitions[i])
		}
	}
	return deleted, at
}

// ofOneEntry reports whether an error from Apply may concern a single entry rather than the whole replica.
func ofOneEntry(err error) bool {
	return errors.Is(err, kv.ErrTooLarge) || errors.Is(err, kv.ErrFull)
}

func (s *stream) failEntries(partitions []int, err error) {
	s.writeFailures++
	s.fail(partitions, err)
}

func (s *stream) fail(partitions []int, err error) {
	s.x.fail(fmt.Errorf("apply to %s: partition %s: %w", s.dst.Name(), name(partitions), err), partitions...)
}

// count records which entries dst has stored or rejected, and reports the progress.
func (s *stream) count(entries []kv.Entry, partitions []int, states []admission.Delivery) {
	moved := &s.x.moved
	taken := 0
	size := 0
	for i := range entries {
		switch e := &entries[i]; states[i] {
		case admission.Pending:
			key := slices.Clone(e.Key)
			moved.Refused = append(moved.Refused, key)
			if e.Deleted {
				s.x.refusedDeletions = append(s.x.refusedDeletions, key)
			}
			s.x.undone[partitions[i]] = true
			s.x.changed[partitions[i]] = true
		case admission.Delivered:
			taken++
			size += sizeOf(e)
			if !e.Deleted {
				s.full = 0
			}
			s.x.changed[partitions[i]] = true
		}
	}
	moved.Entries += taken
	moved.Bytes += int64(size)
	s.writeFailures = 0
	if s.x.opts.Progress != nil && taken > 0 {
		s.x.opts.Progress(size, taken)
	}
}

// name formats the first and last partition of a batch for an error message.
func name(partitions []int) string {
	first := partitions[0]
	last := partitions[len(partitions)-1]
	if first == last {
		return fmt.Sprint(first)
	}
	return fmt.Sprintf("%d to %d", first, last)
}
