package bulk

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/distance"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/test/testkit/ringtest"
)

const requestTimeout = 10 * time.Second

// fault replaces one write.
type fault func(w *faultyWriter, op *kv.Op) kv.Result

// faultyWriter is a cluster of one key, whose first writes meet faults.
type faultyWriter struct {
	fakeWriter
	entry     kv.Entry
	faults    []fault
	down      bool
	purged    bool
	writes    int
	events    int
	lastWrite time.Time
}

func (w *faultyWriter) NotifyStored(*kv.Op)    { w.events++ }
func (w *faultyWriter) Reading() uint64        { return w.entry.Version.Time }
func (w *faultyWriter) MajorityUp([]byte) bool { return !w.down }

// set stores a value, or a tombstone for "".
func (w *faultyWriter) set(value string) {
	w.entry = kv.Entry{Value: []byte(value), Deleted: value == "", Version: kv.Version{Time: w.Reading() + kv.Reading(1), Node: 1}}
}

func (w *faultyWriter) WriteBatch(_ context.Context, ops []kv.Op, results []kv.Result) error {
	for i := range ops {
		write := works
		if w.writes < len(w.faults) {
			write = w.faults[w.writes]
		}
		w.writes++
		w.lastWrite = time.Now()
		results[i] = write(w, &ops[i])
	}
	return nil
}

func (w *faultyWriter) DoAll(_ context.Context, ops []kv.Op) []kv.Result {
	results := make([]kv.Result, len(ops))
	for i := range results {
		results[i].Entry = w.entry
		if len(w.entry.Value) == 0 {
			results[i].Err = kv.ErrNotFound
		}
		if seesPurges := ops[i].If != nil && ops[i].If.Since != 0; w.purged && !seesPurges {
			results[i].Entry = kv.Entry{}
		}
	}
	return results
}

func works(w *faultyWriter, op *kv.Op) kv.Result {
	if op.If != nil && len(w.entry.Value) > 0 {
		return kv.Result{Err: kv.ErrPrecondition}
	}
	w.set(string(op.Value))
	w.NotifyStored(op)
	return kv.Result{}
}

func fails(err error) fault {
	return func(*faultyWriter, *kv.Op) kv.Result { return kv.Result{Err: err} }
}

// unanswered loses the reply to a write, while the key gets some values.
func unanswered(values ...string) fault {
	return func(w *faultyWriter, _ *kv.Op) kv.Result {
		for _, value := range values {
			w.set(value)
		}
		return kv.Result{Err: peer.ErrUnavailable}
	}
}

func deletedAndPurged(w *faultyWriter, op *kv.Op) kv.Result {
	w.purged = true
	return unanswered(string(op.Value), "")(w, op)
}

// load stores records, and returns the counts and the last failure.
func (w *faultyWriter) load(t *testing.T, records ...Record) (counts string, failure error) {
	t.Helper()
	w.ring.Store(ringtest.New(t, 1, 1))
	loader := NewLoader(&member.Self{Name: "n1", Timeout: requestTimeout, Distances: distance.NewTable(0)}, w, nil, 0)
	l := loader.Start(t.Context(), func(f Failure) { failure = f.Err })
	for _, record := range records {
		if err := l.Add(record); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if stored := l.Stored(); int64(w.events) != stored {
		t.Errorf("%d stored records have sent %d events", stored, w.events)
	}
	return fmt.Sprintf("%d stored, %d existing", l.Stored(), l.Existing()), failure
}

func TestWhichRecordsAreSentAgain(t *testing.T) {
	t.Parallel()
	const stored, both, skipped, neither = "1 stored, 0 existing", "2 stored, 0 existing", "0 stored, 1 existing", "0 stored, 0 existing"
	put := []Record{{Value: []byte("a")}}
	twoPuts := []Record{{Value: []byte("a")}, {Value: []byte("b")}}
	putToAll := []Record{{Value: []byte("a"), Need: kv.All}}
	create := []Record{{Value: []byte("a"), Create: true}}
	unsent := fails(peer.NotSent(peer.ErrUnavailable))
	for name, tt := range map[string]struct {
		records       []Record
		before        string
		faults        []fault
		counts, after string
		failure       error
	}{
		"not sent":                       {put, "old", []fault{unsent, unsent}, stored, "a", nil},
		"refused":                        {put, "old", []fault{fails(kv.ErrFull)}, neither, "old", kv.ErrFull},
		"request lost":                   {put, "old", []fault{unanswered()}, stored, "a", nil},
		"reply lost":                     {put, "old", []fault{unanswered("a")}, stored, "a", nil},
		"overwritten by a client":        {put, "old", []fault{unanswered("a", "new")}, neither, "new", peer.ErrUnavailable},
		"deleted by a client":            {put, "old", []fault{unanswered("a", "")}, neither, "", peer.ErrUnavailable},
		"deleted and purged":             {put, "old", []fault{deletedAndPurged}, neither, "", peer.ErrUnavailable},
		"unknown, and then refused":      {put, "old", []fault{unanswered(), fails(kv.ErrFull)}, neither, "old", peer.ErrUnavailable},
		"unknown at consistency all":     {putToAll, "", []fault{unanswered("a")}, neither, "a", peer.ErrUnavailable},
		"two requests lost":              {twoPuts, "", []fault{unanswered(), unanswered()}, both, "b", nil},
		"two replies lost":               {twoPuts, "", []fault{unanswered(), unanswered("b")}, both, "b", nil},
		"overtaken by a later record":    {twoPuts, "", []fault{unsent}, stored, "b", peer.ErrNotSent},
		"create: request lost":           {create, "", []fault{unanswered()}, stored, "a", nil},
		"create: reply lost":             {create, "", []fault{unanswered("a")}, stored, "a", nil},
		"create: the key had that value": {create, "a", []fault{unanswered()}, skipped, "a", nil},
		"create: written by a client":    {create, "", []fault{unanswered("new")}, skipped, "new", nil},
		"create: its promise was ended":  {create, "", []fault{unanswered("")}, stored, "a", nil},
		"create: only a minority has it": {create, "", []fault{unanswered(), fails(kv.ErrPrecondition)}, stored, "a", nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := &faultyWriter{faults: tt.faults}
				w.set(tt.before)
				counts, failure := w.load(t, tt.records...)
				if counts != tt.counts || string(w.entry.Value) != tt.after || !errors.Is(failure, tt.failure) {
					t.Errorf("got %s, value %q, %v; want %s, value %q, %v", counts, w.entry.Value, failure, tt.counts, tt.after, tt.failure)
				}
			})
		})
	}
}

func TestLoadOutlastsAnUnansweredAttempt(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, create := range []bool{false, true} {
			quietAt := time.Now().Add(requestTimeout + kv.MaxAhead)
			w := &faultyWriter{faults: []fault{unanswered()}}
			w.load(t, Record{Value: []byte("a"), Create: create})
			if early := time.Until(quietAt); early > 0 {
				t.Errorf("create=%t: the load has ended %v too early", create, early)
			}
			if sentAtOnce := w.lastWrite.Before(quietAt); sentAtOnce != create {
				t.Errorf("create=%t: the record was sent again at %v, and the first attempt ends at %v", create, w.lastWrite, quietAt)
			}
		}
	})
}

func TestLoadStopsResendingDuringALongOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		wholeBatch := Record{Value: make([]byte, batchBytes)}
		for down, wantWrites := range map[bool]int{true: 3, false: 3 + maxRetries} {
			w := &faultyWriter{down: down}
			for range 100 {
				w.faults = append(w.faults, fails(peer.NotSent(peer.ErrUnavailable)))
			}
			_, failure := w.load(t, wholeBatch, wholeBatch, wholeBatch)
			if w.writes != wantWrites || !errors.Is(failure, peer.ErrNotSent) {
				t.Errorf("down=%t: got %d writes and %v, want %d and an error", down, w.writes, failure, wantWrites)
			}
		}
	})
}
