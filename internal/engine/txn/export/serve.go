package export

import (
	"bytes"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
)

// One answer has at most maxSavedKeys, and about maxSavedBytes. The executor may have to fetch maxUnreadKeys of them.
const (
	maxSavedKeys  = 10_000
	maxSavedBytes = 1 << 20
	maxUnreadKeys = 256
)

// Source is the run of a program in a batch, as far as Serve needs it. It ignores the writes of that batch.
type Source interface {
	Prefetch(key []byte)
	// CommittedKey returns nil if the run has failed.
	CommittedKey(key []byte) *kv.Entry
	// CommittedPages must not be written to.
	CommittedPages() collection.Pages
}

// Serve is format.SnapshotProgram, for a journal with the given LastWrite. It writes nothing, and repeating it
// changes nothing.
func (all *Saved) Serve(src Source, lastWrite uint64, args [][]byte) ([]byte, error) {
	d := format.Decode(bytes.Join(args, nil))
	kind, id := decodeRequest(d)
	if d.Err() != nil || id.partitions < 1 || id.partitions > ring.MaxPartitions {
		return nil, format.ErrMalformed
	}
	if kind == closeRequest {
		delete(all.open, id.id)
		return nil, nil
	}
	var answer format.Encoder
	s := all.open[id.id]
	if s == nil && kind != openRequest && id.lastWrite != lastWrite {
		answer.Text("the transaction executor has changed, or did not hear from the export for a minute")
		return answer, nil
	}
	if s == nil {
		s = all.openSnapshot(id, lastWrite)
	}
	s.heard = time.Now()
	answer.Text(s.failure)
	if s.failure != "" {
		return answer, nil
	}

	var err error
	switch kind {
	case openRequest:
		answer.Uint(s.lastWrite)
	case keysRequest:
		s.advance(decodePosition(d))
		s.appendKeys(src, &answer, decodePosition(d))
	case partRequest:
		var part []byte
		part, err = readPart(savedPages{src.CommittedPages(), s}, collection.Type(d.Uint()), d.Bytes(), d.Int())
		answer.Bytes(part)
	}
	return answer, errors.Join(err, d.Err())
}

// savedBefore yields the saved keys in order, from the reader's position up to end, which is excluded.
func (s *snapshot) savedBefore(end position) iter.Seq[position] {
	return func(yield func(position) bool) {
		for partition := s.behind.partition; partition <= min(end.partition, s.partitions); partition++ {
			for _, key := range slices.Sorted(maps.Keys(s.keys[partition])) {
				if at := (position{partition, []byte(key)}); !at.before(end) || !yield(at) {
					return
				}
			}
		}
	}
}

// appendKeys appends the saved keys from the reader's position up to end, which is excluded. Before them it
// appends where it has stopped, which may be earlier.
func (s *snapshot) appendKeys(src Source, answer *format.Encoder, end position) {
	var saved []position
	unread := 0
	for at := range s.savedBefore(end) {
		if len(saved) == maxSavedKeys || unread == maxUnreadKeys {
			end = at
			break
		}
		saved = append(saved, at)
		if s.keys[at.partition][string(at.key)] == nil {
			unread++
			src.Prefetch(at.key)
		}
	}
	var found format.Encoder
	for _, at := range saved {
		if len(found) > maxSavedBytes {
			end = at
			break
		}
		e := s.keys[at.partition][string(at.key)]
		if e == nil {
			e = src.CommittedKey(at.key) // reading it reveals a blind write over its claim
		}
		if e != nil {
			found.Bytes(at.key)
			found.Entry(e)
		}
	}
	end.encode(answer)
	*answer = append(*answer, found...)
}

// savedPages reads pages as of a snapshot.
type savedPages struct {
	collection.Pages
	of *snapshot
}

func (p savedPages) Page(tree collection.TreeID, id collection.PageID) ([]byte, error) {
	if t := p.of.trees[tree]; t != nil && t.pages[id] != nil {
		return t.pages[id], nil
	}
	return p.Pages.Page(tree, id)
}

// readPart returns the elements of a tree from an index on, as an inline collection.
func readPart(p collection.Pages, t collection.Type, stub []byte, from int) (_ []byte, err error) {
	defer collection.Recover(&err)
	c, err := collection.OpenPaged(t, stub, p)
	if err != nil {
		return nil, err
	}
	if from < 0 || from >= c.Len() {
		return nil, format.ErrMalformed
	}
	likely := min(format.PartElements, 1+format.PartBytes/max(1, c.Size()/c.Len())) // all of these are prefetched
	var elements []collection.Element
	size := 0
	for e := range c.Range(from, min(from+likely, c.Len())) {
		size += len(e.Name) + len(e.Value)
		if size > format.PartBytes && len(elements) > 0 {
			break
		}
		elements = append(elements, e)
	}
	return format.EncodePart(t, elements), nil
}
