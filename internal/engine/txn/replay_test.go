package txn

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// segmentStore is a Substrate with only blind writes and reads.
type segmentStore struct {
	Substrate
	values map[string][]byte
}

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

// logResults appends a record with results to an executor's journal. Some may be staged.
func logResults(e *executor, store segmentStore, results [][]byte, staged int) {
	encode := func(results [][]byte) *rope {
		items := new(rope)
		for _, data := range results {
			items.loggedResult(&loggedResult{1, result{data: data}})
		}
		return items
	}
	write := func(s *span, contents *rope) {
		for i := range s.count {
			store.values[string(s.key(i))] = contents.take(segmentBytes)
		}
	}
	var rest *span
	if items := encode(results[len(results)-staged:]); staged > 0 {
		rest = new(e.journal.newSpan(items.len()))
		write(rest, items)
	}
	c := e.prepare(encode(results[:len(results)-staged]), rest, 0)
	write(&c.spilled, c.contents)
	e.journal.head, _ = decodeHead(c.encode())
	e.journal.tailThrough = c.tailThrough
}

func TestLogReaderReturnsWhatWasLogged(t *testing.T) {
	t.Parallel()
	for seed := range uint64(10) {
		dice, store := rand.New(rand.NewPCG(seed, 0)), segmentStore{values: map[string][]byte{}}
		l := New(Config{})
		l.Attach(store)
		e := newExecutor(l.endpoints.of(0), &head{epoch: 1})
		e.journal.seq = wholeValue
		var want [][]byte
		ends := map[uint64]int{0: 0} // by seq, how many results precede the next record
		for range 12 {
			results := make([][]byte, 1+dice.IntN(5))
			for i := range results {
				results[i] = bytes.Repeat([]byte{byte(dice.Int())}, dice.IntN(1<<dice.IntN(23)))
			}
			logResults(e, store, results, dice.IntN(2)*dice.IntN(len(results)+1))
			want = append(want, results...)
			ends[e.journal.seq] = len(want)
		}
		if got, r, err := readAll(t, e); err != nil || got != len(want) || r.whole != e.journal.seq {
			t.Fatalf("seed %d: read %d of %d results: %v", seed, got, len(want), err)
		}
		r := e.newLogReader()
		for at := 0; at < len(want); {
			items, _ := r.next(t.Context())
			for _, it := range items {
				if at++; !bytes.Equal(it.result.data, want[at-1]) {
					t.Fatalf("seed %d: result %d differs", seed, at)
				}
			}
		}
		// A lost segment ends the log, and the reader knows which record was the last whole one.
		keys := e.newLogReader().segments
		delete(store.values, string(keys[dice.IntN(len(keys))]))
		got, r, err := readAll(t, e)
		if got >= len(want) || got < ends[r.whole] || (got > ends[r.whole]) && !errors.Is(err, errMalformed) {
			t.Errorf("seed %d: after a loss, read %d of %d results through record %d: %v", seed, got, len(want), r.whole, err)
		}
	}
}

func readAll(t *testing.T, e *executor) (count int, r *logReader, err error) {
	for r = e.newLogReader(); ; {
		items, err := r.next(t.Context())
		if count += len(items); len(items) == 0 {
			return count, r, err
		}
	}
}
