package journal

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

const (
	segmentBytes = 128 << 10
	// segmentsAtOnce is how many segments are written or read together.
	segmentsAtOnce = 16
	// maxSkipped bounds the search for consecutive segments that are available.
	maxSkipped = 4096
	// maxSkippedForSpeed bounds the search for a segment that this node coordinates.
	maxSkippedForSpeed = 16
)

// NewSpan returns segments for some bytes. Segments are never reused, because a failed write may still arrive.
// During an outage it skips the numbers whose keys have no quorum, unless the span is too long for that. It prefers a
// single segment whose write needs no hop to another coordinator.
func (j *Journal) NewSpan(bytes int) format.Span {
	s := format.Span{
		Epoch: j.Epoch,
		First: j.number.Mark(j.lastSegment + 1),
		Count: uint64((bytes + segmentBytes - 1) / segmentBytes),
		Bytes: bytes,
	}
	view := j.store.Outages.Suspected()
	for skipped := range maxSkipped {
		isSlow := s.Count == 1 && skipped < maxSkippedForSpeed && j.store.HasAvoidableHop(s.Key(0))
		if available(view, s) && !isSlow {
			break
		}
		j.lastSegment++
		s.First = j.number.Mark(j.lastSegment + 1)
	}
	j.lastSegment += s.Count
	return s
}

func available(view storage.OutageView, s format.Span) bool {
	for i := range s.Count {
		if !view.Available(s.Key(i)) {
			return false
		}
	}
	return true
}

// StoreSpan writes the segments of a span, and consumes their contents. It builds a few at a time, so that the
// contents are not in memory twice.
func StoreSpan(ctx context.Context, store *storage.Store, s format.Span, contents *format.Rope) error {
	if s.Count > 0 {
		store.Before(storage.StepSpill)
	}
	for next := uint64(0); next < s.Count; {
		var ops []kv.Op
		for ; next < s.Count && len(ops) < segmentsAtOnce; next++ {
			segment := kv.Entry{Key: s.Key(next), Value: contents.Take(segmentBytes), ContentType: claim.Internal}
			ops = append(ops, opkind.NewBlind(kv.Put, segment))
		}
		if err := storage.FirstError(store.DoAll(ctx, ops)); err != nil {
			if storage.MayPass(err) {
				store.Outages.Probe(ctx) // The next span avoids the members that do not answer.
			}
			return err
		}
	}
	return nil
}

// Discard adds segments that no head refers to, and that may be stored, to the garbage.
func (j *Journal) Discard(s format.Span) { j.garbage = append(j.garbage, s) }

// HasSegments reports whether the journal has segments, including garbage.
func (j *Journal) HasSegments() bool { return len(j.Spans)+len(j.garbage) > 0 }

// TakeGarbage returns the operations that delete the garbage, and forgets it.
func (j *Journal) TakeGarbage() []kv.Op {
	var ops []kv.Op
	for _, s := range j.garbage {
		for i := range s.Count {
			ops = append(ops, opkind.NewBlind(kv.Delete, kv.Entry{Key: s.Key(i)}))
		}
	}
	j.garbage = nil
	return ops
}
