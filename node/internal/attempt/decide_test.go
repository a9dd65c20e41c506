package attempt

import (
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// In these tests the coordinator has storage 3, the attempt may have versions 10 to 49, and the
// barrier is 50.
var (
	ticketed   = kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte("k")}, Tag: Ticket{ID: 7, Floor: 10, Limit: 50}.Append(nil)}
	twoOfThree = quorum.Joint{{Of: 0b111, Need: 2}}
)

func at(time uint64) kv.Version { return kv.Version{Time: time, Node: 3} }

func other(kind Kind, version, base uint64) Record {
	return Record{Version: at(version), Stored: true, Kind: kind, Base: at(base)}
}

// own returns the record of the attempt. A Derived one holds the outcome of an update, or of a plain write
// that has shared its entry with one.
func own(kind Kind, version, base uint64) Record {
	trace := AppendPlain(nil, kind, &ticketed, &kv.Result{}, false)
	if kind == Derived {
		trace = AppendOutcome(NewTrace(kind, at(base)), &ticketed, &kv.Result{})
	}
	r := Record{Version: at(version), Stored: true}
	r.parseTrace(trace, map[uint64]bool{7: true})
	return r
}

// attemptIn returns the operation whose record is in the logs: an update if that is Derived, or else a put.
func attemptIn(logs ...[]Record) *kv.Op {
	op := ticketed
	for _, r := range slices.Concat(logs...) {
		if r.Kind == Derived && len(r.Outcomes) > 0 {
			op.Verb = kv.Update
			op.Change = &kv.Change{Func: "append"}
		}
	}
	return &op
}

func TestDecide(t *testing.T) {
	t.Parallel()
	type log = []Record
	update, set, overwrite := own(Derived, 20, 5), own(PlainLatest, 20, 0), other(Plain, 30, 0)
	earlier, failed := other(Copy, 20, 0), update
	earlier.Age, failed.Stored = time.Minute, false
	for name, c := range map[string]struct {
		logs      []log  // of the replicas that answer, before the barrier
		base      uint64 // of the barrier
		restarted bool   // the first replica
		want      Verdict
	}{
		"never arrived":                    {logs: []log{{}, {}}, base: 5, want: NotApplied},
		"one log is too short":             {logs: []log{{}, {}}, base: 5, restarted: true, want: Unknown},
		"one replica answers":              {logs: []log{{}}, base: 5, want: Unknown},
		"adopted by the barrier":           {logs: []log{{update}, {}}, base: 20, want: Applied},
		"adopted by a later update":        {logs: []log{{update}, {other(Derived, 30, 20)}}, base: 30, want: Applied},
		"skipped by the barrier":           {logs: []log{{update}, {}}, base: 5, want: NotApplied},
		"skipped by a later update":        {logs: []log{{set}, {other(Derived, 30, 5)}}, base: 30, want: NotApplied},
		"on a majority, then overwritten":  {logs: []log{{update, overwrite}, {update}}, base: 30, want: Applied},
		"on a minority, then overwritten":  {logs: []log{{update, overwrite}, {}, {}}, base: 30, want: NotApplied},
		"update perhaps read, overwritten": {logs: []log{{update, overwrite}, {}}, base: 30, want: Unknown},
		"a store may have taken it":        {logs: []log{{update, overwrite}, {failed}, {}}, base: 30, want: Unknown},
		"set perhaps read, overwritten":    {logs: []log{{set, overwrite}, {}}, base: 30, want: Applied},
		"set perhaps stamped too low":      {logs: []log{{own(Plain, 20, 0), overwrite}, {}}, base: 30, want: Unknown},
		"a copy may be the write":          {logs: []log{{other(Copy, 20, 0)}, {}}, base: 20, want: Unknown},
		"an unlogged base may be it":       {logs: []log{{}, {}}, base: 20, want: Unknown},
		"a copy predates it":               {logs: []log{{earlier}, {}}, base: 20, want: NotApplied},
		"a copy is identified":             {logs: []log{{other(Derived, 20, 5)}, {other(Copy, 20, 0)}}, base: 20, want: NotApplied},
	} {
		witnesses := []Witness{{Storage: 1}, {Storage: 2}, {Storage: 3}}
		for i, records := range c.logs {
			w := &witnesses[i]
			w.Records, w.Span, w.Elapsed = append(records, other(Restamp, 50, c.base)), time.Hour, time.Second
		}
		if c.restarted {
			witnesses[0].Span = time.Millisecond
		}
		if got, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(attemptIn(c.logs...)); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
		if got, _ := NewEvidence(witnesses, twoOfThree, kv.Version{}).Decide(attemptIn(c.logs...)); got == NotApplied {
			t.Errorf("%s: not applied, although no barrier stops the coordinator", name)
		}
	}
}

func TestPurgedHistoryIsNotTakenForSkipped(t *testing.T) {
	t.Parallel()
	deleted, barrier := other(Plain, 30, 0), Record{Version: at(50), Stored: true, Kind: Restamp}
	witnesses := []Witness{
		{Storage: 1, Span: time.Hour, Records: []Record{own(Derived, 20, 5), deleted, barrier}},
		{Storage: 2, Span: time.Hour, Records: []Record{deleted, barrier}},
		{Storage: 3}, // may have stored the update too
	}
	if got, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(attemptIn(witnesses[0].Records)); got != Unknown {
		t.Errorf("verdict %d, want Unknown", got)
	}
}

func TestDecideAfterAFlushOrEviction(t *testing.T) {
	t.Parallel()
	type log = []Record
	flush, floor := kv.Version{Time: 30}, evict.Floor(30, 0)
	update, set, deleted := own(Derived, 20, 5), own(PlainLatest, 20, 0), other(Plain, 40, 0)
	for name, c := range map[string]struct {
		logs    [2]log
		base    kv.Version // of the barrier
		flushed bool       // the third replica answers, and has ignored the barrier
		want    Verdict
	}{
		"set perhaps read, evicted":     {logs: [2]log{{set}}, base: floor, want: Unknown},
		"set perhaps read, flushed":     {logs: [2]log{{set}}, base: flush, want: Applied},
		"update perhaps read, flushed":  {logs: [2]log{{update}}, base: flush, want: Unknown},
		"on a minority, flushed twice":  {logs: [2]log{{update}}, base: flush, flushed: true, want: NotApplied},
		"never arrived, evicted":        {base: floor, want: NotApplied},
		"never arrived, flushed":        {base: flush, want: NotApplied},
		"skipped above the floor":       {logs: [2]log{{own(Derived, 35, 5)}}, base: floor, want: NotApplied},
		"purged after an earlier flush": {logs: [2]log{{own(Derived, 35, 32), deleted}, {deleted}}, base: flush, want: Unknown},
	} {
		witnesses := []Witness{{Storage: 1}, {Storage: 2}, {Storage: 3, Span: time.Hour, Flushed: c.flushed}}
		for i, records := range c.logs {
			witnesses[i].Records = append(records, Record{Version: at(50), Stored: true, Kind: Restamp, Base: c.base})
			witnesses[i].Span = time.Hour
		}
		if got, _ := NewEvidence(witnesses, twoOfThree, at(50)).Decide(attemptIn(c.logs[:]...)); got != c.want {
			t.Errorf("%s: verdict %d, want %d", name, got, c.want)
		}
	}
}

// logged passes a trace through a log, and decides as if two replicas had reported it.
func logged(trace []byte) (Verdict, kv.Result) {
	l, e := NewLog(0), kv.Entry{Key: ticketed.Key, Version: at(20)}
	l.Add([]kv.Op{{Entry: e, Tag: trace}}, []kv.Result{{Entry: e}}, []int{0})
	w := Witness{Records: l.Search(Query{Keys: []uint64{KeyHash(e.Key)}, IDs: []uint64{7}}).Records[KeyHash(e.Key)]}
	return NewEvidence([]Witness{w, w}, twoOfThree, kv.Version{}).Decide(&ticketed)
}

func TestResultsAreRecovered(t *testing.T) {
	t.Parallel()
	recovered := func(r kv.Result) (Verdict, kv.Result) {
		return logged(AppendOutcome(NewTrace(Derived, at(5)), &ticketed, &r))
	}
	want := kv.Result{Existed: true, Entry: kv.Entry{Key: ticketed.Key, Value: []byte("42"), Version: at(19), Expires: 9, ContentType: "t"}}
	if verdict, got := recovered(want); verdict != Applied || !reflect.DeepEqual(got, want) {
		t.Errorf("verdict %d, %+v, want %+v", verdict, got, want)
	}
	for _, err := range []error{kv.ErrPrecondition, kv.Refusal("not an integer")} {
		if _, got := recovered(kv.Result{Err: err}); !errors.Is(got.Err, err) {
			t.Errorf("got %v, want %v", got.Err, err)
		}
	}
	if verdict, _ := recovered(kv.Result{Entry: kv.Entry{Value: make([]byte, maxTrace)}}); verdict != Unknown {
		t.Errorf("verdict %d for a result that does not fit", verdict)
	}
}

func TestLogIsBoundedAndSaysWhatItCovers(t *testing.T) {
	t.Parallel()
	l, op := NewLog(0), kv.Op{Entry: kv.Entry{Version: at(20)}, Tag: make([]byte, maxTrace)}
	l.since = l.since.Add(-time.Hour)
	for range 2 * maxLogBytes / maxTrace {
		l.Add([]kv.Op{op}, make([]kv.Result, 1), []int{0})
	}
	if span := l.Search(Query{}).Span; l.size > maxLogBytes || span >= time.Hour || l.Highest() != 20 {
		t.Errorf("%d bytes cover %v, up to %d", l.size, span, l.Highest())
	}
}

func FuzzTrace(f *testing.F) {
	f.Add(AppendPlain(nil, Plain, &ticketed, &kv.Result{Existed: true}, false))
	f.Add(AppendOutcome(NewTrace(Derived, at(5)), &ticketed, &kv.Result{Entry: kv.Entry{Value: []byte("v")}}))
	f.Fuzz(func(t *testing.T, trace []byte) {
		if verdict, _ := logged(trace); verdict == NotApplied {
			t.Error("not applied, without a barrier")
		}
	})
}

func TestOutcomeKeepsTheReplacedExpiry(t *testing.T) {
	t.Parallel()
	ticket, _ := TicketOf(&ticketed)
	want := kv.Result{Expired: 1_800_000_000_000}
	for _, trace := range [][]byte{AppendPlain(nil, Plain, &ticketed, &want, false), AppendOutcome(NewTrace(Derived, at(1)), &ticketed, &want)} {
		var r Record
		r.parseTrace(trace, map[uint64]bool{ticket.ID: true})
		if got, ok := r.result(&ticketed, ticket.ID); !ok || got.Expired != want.Expired {
			t.Errorf("kind %d: got %+v, %t", r.Kind, got, ok)
		}
	}
}

func TestReplacedWriteKeepsItsOwnResult(t *testing.T) {
	t.Parallel()
	later := ticketed
	later.Tag = Ticket{ID: 8, Floor: 10, Limit: 50}.Append(nil)
	want := kv.Result{Existed: true, Expired: 1_800_000_000_000, Entry: kv.Entry{Version: at(19)}}
	stored := AppendPlain(nil, Plain, &later, &kv.Result{}, false)
	trace := AppendReplaced(slices.Clone(stored), &ticketed, &want, false)
	if added := len(trace) - len(stored); added > MaxReplacedOutcome {
		t.Errorf("the outcome takes %d bytes, want at most %d", added, MaxReplacedOutcome)
	}
	verdict, got := logged(trace)
	if verdict != Applied || got.Entry.Version != want.Entry.Version || !got.Existed || got.Expired != want.Expired {
		t.Errorf("verdict %d, %+v, want %+v", verdict, got, want)
	}
}
