package format

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

const journalFormat = 1

// SegmentPrefix starts the stored key of each segment. Its epoch and its number follow, both big-endian. The
// number is marked with the segment's journal.
var SegmentPrefix = namespace.Internal.Key([]byte("txn/log/"))

var headKeys = func() (keys [claim.Journals][]byte) {
	for j := range keys {
		keys[j] = namespace.Internal.Key(fmt.Appendf(nil, "%s/%d", claim.HeadName, j))
	}
	keys[0] = namespace.Internal.Key([]byte(claim.HeadName))
	return keys
}()

// HeadKey returns the stored key of a journal's head. The caller must not modify it.
func HeadKey(j claim.Journal) []byte { return headKeys[j] }

// Head is a journal's commit point.
type Head struct {
	// Epoch identifies an executor, and Seq its last commit. An epoch follows the clock and exceeds all earlier
	// seqs, so both keep rising even if a store loses the head.
	Epoch, Seq uint64
	// Executor is the executor's node, or "" once it has resigned.
	Executor string
	// Unclean is set if keys may have claims that no executor holds.
	Unclean bool
	// Trees is set if large collections may exist.
	Trees bool
	// Now is the time of the last commit, in Unix milliseconds.
	Now int64
	// LastWrite is the seq of the last commit that changed a key or a page.
	LastWrite uint64
	// Keys and results need no records up to KeysThrough, and pages need none up to PagesThrough.
	// PagesThrough <= KeysThrough <= Seq.
	KeysThrough, PagesThrough uint64
	// Spans hold the older records in order, and Tail the newest ones.
	Spans []Span
	Tail  []byte
}

// Span is a range of consecutive segments. It holds whole records, or shares its last one with the next span.
type Span struct {
	Epoch, First, Count uint64
	// Through is the seq of its last record, and Bytes is its size. Neither is stored.
	Through uint64
	Bytes   int
}

// Key returns the stored key of the span's segment i.
func (s *Span) Key(i uint64) []byte {
	key := binary.BigEndian.AppendUint64(slices.Clone(SegmentPrefix), s.Epoch)
	return binary.BigEndian.AppendUint64(key, s.First+i)
}

// Contains reports whether a segment belongs to the span.
func (s *Span) Contains(epoch, number uint64) bool {
	return s.Epoch == epoch && number-s.First < s.Count
}

// SplitSegmentKey is the inverse of [Span.Key].
func SplitSegmentKey(key []byte) (epoch, number uint64, ok bool) {
	name, ok := bytes.CutPrefix(key, SegmentPrefix)
	if !ok || len(name) != 16 {
		return 0, 0, false
	}
	return binary.BigEndian.Uint64(name), binary.BigEndian.Uint64(name[8:]), true
}

// Finished reports whether a new executor would have nothing to do.
func (h *Head) Finished() bool { return !h.Unclean && !h.Trees && len(h.Spans) == 0 }

// Encode returns the stored form, in which adjacent spans are joined.
func (h *Head) Encode() []byte {
	e := make(Encoder, 0, 128+len(h.Tail))
	e.Uint(journalFormat)
	e.Uint(h.Epoch)
	e.Uint(h.Seq)
	e.Uint(uint64(h.Now))
	e.Uint(h.LastWrite)
	e.Uint(h.KeysThrough)
	e.Uint(h.PagesThrough)
	e.Text(h.Executor)
	e.Bool(h.Unclean)
	e.Bool(h.Trees)
	e.Bytes(h.Tail)
	for rest := h.Spans; len(rest) > 0; {
		joined := rest[0]
		rest = rest[1:]
		for len(rest) > 0 && rest[0].Epoch == joined.Epoch && rest[0].First == joined.First+joined.Count {
			joined.Count += rest[0].Count
			rest = rest[1:]
		}
		e.Uint(joined.Epoch)
		e.Uint(joined.First)
		e.Uint(joined.Count)
	}
	return e
}

// DecodeHead is the inverse of [Head.Encode]. It returns the zero Head for no data.
func DecodeHead(data []byte) (Head, error) {
	if len(data) == 0 {
		return Head{}, nil
	}
	d := Decode(data)
	if err := feature.CheckFormat(d.Int(), journalFormat); err != nil {
		return Head{}, fmt.Errorf("read the transaction journal: %w", err)
	}
	h := Head{
		Epoch:        d.Uint(),
		Seq:          d.Uint(),
		Now:          int64(d.Uint()),
		LastWrite:    d.Uint(),
		KeysThrough:  d.Uint(),
		PagesThrough: d.Uint(),
		Executor:     d.Text(),
		Unclean:      d.Bool(),
		Trees:        d.Bool(),
		Tail:         d.Bytes(),
	}
	for d.More() {
		h.Spans = append(h.Spans, Span{Epoch: d.Uint(), First: d.Uint(), Count: d.Uint(), Through: h.Seq})
	}
	return h, d.Err()
}
