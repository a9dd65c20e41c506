package journal

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// segmentStore is a node with only blind writes and reads.
type segmentStore struct {
	storage.Node
	values map[string][]byte
}

func (segmentStore) Ring() *ring.Ring { return nil }

func (s segmentStore) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i, op := range ops {
		if value, ok := s.values[string(op.Key)]; ok {
			results[i].Entry.Value = value
		} else {
			results[i].Err = kv.ErrNotFound
		}
	}
	return results
}

// logResults appends a record with results to a journal. Some may be staged.
func logResults(j *Journal, store segmentStore, results [][]byte, staged int) {
	encode := func(results [][]byte) *format.Rope {
		items := new(format.Rope)
		for _, data := range results {
			items.ResultItem(&format.LoggedResult{Session: 1, Result: format.Result{Data: data}})
		}
		return items
	}
	write := func(s *format.Span, contents *format.Rope) {
		for i := range s.Count {
			store.values[string(s.Key(i))] = contents.Take(segmentBytes)
		}
	}
	var rest *format.Span
	if items := encode(results[len(results)-staged:]); staged > 0 {
		rest = new(j.NewSpan(items.Len()))
		write(rest, items)
	}
	c := j.Prepare(Record{Items: encode(results[:len(results)-staged]), Staged: rest})
	write(&c.spilled, c.contents)
	j.Head, _ = format.DecodeHead(c.head.Encode())
	j.tailThrough = c.tailThrough
}

func TestLogReaderReturnsWhatWasLogged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		dice, store := rand.New(rand.NewPCG(seed, 0)), segmentStore{values: map[string][]byte{}}
		j := New(&storage.Store{Node: store}, 0, &format.Head{Epoch: 1})
		j.Seq = format.WholeValue
		var want [][]byte
		ends := map[uint64]int{0: 0} // by seq, how many results precede the next record
		for range 12 {
			results := make([][]byte, 1+dice.IntN(5))
			for i := range results {
				results[i] = bytes.Repeat([]byte{byte(dice.Int())}, dice.IntN(1<<dice.IntN(23)))
			}
			logResults(j, store, results, dice.IntN(2)*dice.IntN(len(results)+1))
			want = append(want, results...)
			ends[j.Seq] = len(want)
		}
		if got, r, err := readAll(t, j); err != nil || got != len(want) || r.Whole != j.Seq {
			t.Fatalf("seed %d: read %d of %d Results: %v", seed, got, len(want), err)
		}
		r := j.NewReader()
		for at := 0; at < len(want); {
			items, _ := r.Next(t.Context())
			for _, it := range items {
				at++
				if !bytes.Equal(it.Result.Data, want[at-1]) {
					t.Fatalf("seed %d: result %d differs", seed, at)
				}
			}
		}
		// A lost segment ends the log, and the reader knows which record was the last whole one.
		keys := j.NewReader().segments
		delete(store.values, string(keys[dice.IntN(len(keys))]))
		got, r, err := readAll(t, j)
		if got >= len(want) || got < ends[r.Whole] || (got > ends[r.Whole]) && !errors.Is(err, format.ErrMalformed) {
			t.Errorf("seed %d: after a loss, read %d of %d results through record %d: %v", seed, got, len(want), r.Whole, err)
		}
	}
}

func readAll(t *testing.T, j *Journal) (count int, r *Reader, err error) {
	for r = j.NewReader(); ; {
		items, err := r.Next(t.Context())
		count += len(items)
		if len(items) == 0 {
			return count, r, err
		}
	}
}

// A damaged journal yields errors, never panics.
func FuzzReader(f *testing.F) {
	f.Add([]byte{2, 1, byte(format.ResultItem)})
	f.Fuzz(func(t *testing.T, data []byte) {
		_, _ = (&Reader{store: new(storage.Store), tail: data}).Next(t.Context())
	})
}

func TestReaderDecodesARecordThatIsSplitAtAnyByte(t *testing.T) {
	t.Parallel()
	e := firstExecutor(t)
	e.commitRecord(Record{Items: resultItem(7, 200)})
	record := e.Journal.Tail
	for split := range record {
		r := Reader{buffer: bytes.Clone(record[:split])}
		items := r.decode()
		r.buffer = append(r.buffer, record[split:]...)
		items = append(items, r.decode()...)
		if len(items) != 1 || r.Whole != e.Journal.Seq {
			t.Errorf("split at byte %d: read %d items through record %d, want 1 through %d", split, len(items), r.Whole, e.Journal.Seq)
		}
	}
}
