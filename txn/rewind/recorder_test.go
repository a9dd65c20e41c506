package rewind

import (
	"fmt"
	"math"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/cache"
)

const testEpoch = 7

var folder = node.Span{Order: node.ByKey, Partitions: 8, Ranges: kv.Ranges{kv.PrefixRange([]byte("f/"))}}

// testRecorder is a recorder whose clock only its own calls advance.
type testRecorder struct {
	*Recorder
	t *testing.T
}

func newTestRecorder(t *testing.T) testRecorder {
	r := NewRecorder(func(to uint64) uint64 { return to })
	r.Start(testEpoch)
	return testRecorder{r, t}
}

// send passes a request about the folder through its encoding.
func (r testRecorder) send(req request, epoch uint64) (answer, error) {
	r.t.Helper()
	req.span = folder
	req.withValues = true
	data, err := r.Answer(req.encode(executor{epoch: epoch})[1:])
	if err != nil {
		r.t.Fatal(err)
	}
	return decodeAnswer(data)
}

func (r testRecorder) ask(req request) answer {
	r.t.Helper()
	a, err := r.send(req, testEpoch)
	if err != nil {
		r.t.Fatal(err)
	}
	return a
}

// commit overwrites a key that has a value.
func (r testRecorder) commit(key, before string, stamp uint64) {
	k := &cache.Key{Slot: cache.Slot{Entry: kv.Entry{Key: []byte(key), Value: []byte(before)}, Next: new(kv.Entry)}}
	r.Save([]*cache.Key{k}, 0, func(*cache.Key) uint64 { return stamp })
}

func (r testRecorder) expectSaved(upTo uint64, want string) {
	r.t.Helper()
	var got []string
	for _, k := range r.ask(request{action: collect, stamp: upTo}).keys {
		got = append(got, fmt.Sprintf("%s=%s", k.Key, k.Value))
	}
	if strings.Join(got, " ") != want {
		r.t.Errorf("the saved keys are %q, want %q", got, want)
	}
}

func TestTransactionThatTookEffectBeforeTheCutIsNotUndone(t *testing.T) {
	t.Parallel()
	r := newTestRecorder(t)
	frozen := r.Stamp()
	r.ask(request{action: openAndCut})
	r.commit("f/a", "1", frozen)
	r.commit("f/a", "2", r.Stamp())
	r.commit("f/a", "3", r.Stamp())
	r.commit("g/a", "1", r.Stamp())
	r.expectSaved(math.MaxUint64, "f/a=2")
}

func TestCommonCutAndEndOfTheScanSelectTheSavedKeys(t *testing.T) {
	t.Parallel()
	r := newTestRecorder(t)
	r.ask(request{action: open})
	r.commit("f/a", "1", 10)
	r.commit("f/a", "2", 11)
	r.ask(request{action: cut, stamp: 10})
	r.commit("f/b", "1", r.Stamp())
	r.expectSaved(20, "f/a=2 f/b=1")
	r.commit("f/c", "1", r.Stamp())
	r.expectSaved(20, "f/a=2 f/b=1")
}

func TestRecorderRefusesAnotherEpochAndAnExpiredSnapshot(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newTestRecorder(t)
		if _, err := r.send(request{action: probe}, testEpoch+1); err == nil {
			t.Error("it has answered for its successor")
		}
		r.ask(request{action: openAndCut, lifetime: time.Second})
		r.commit("f/a", "1", r.Stamp())
		r.Expire()
		r.expectSaved(math.MaxUint64, "f/a=1")
		time.Sleep(2 * time.Second)
		r.Expire()
		if _, err := r.send(request{action: collect}, testEpoch); err == nil || r.Bytes() != 0 {
			t.Errorf("after its deadline, a snapshot has %d bytes, and collect returns %v", r.Bytes(), err)
		}
	})
}

func TestProbeVouchesOnlyForTheCommitsThatItRemembers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := newTestRecorder(t)
		expectQuietFor := func(want time.Duration) {
			t.Helper()
			time.Sleep(time.Second)
			if got := r.ask(request{action: probe}).quietFor; got != want {
				t.Errorf("the folder was quiet for %v, want %v", got, want)
			}
		}
		expectQuietFor(time.Second)
		r.commit("f/a", "", 0)
		expectQuietFor(time.Second)
		r.commit("g/a", "", 0)
		expectQuietFor(2 * time.Second)
		for range recentKeyCount {
			r.commit("g/a", "", 0)
		}
		expectQuietFor(2 * time.Second)
	})
}

func FuzzAnswer(f *testing.F) {
	for action := range forget + 1 {
		req := request{action: action, span: folder}
		f.Add(req.encode(executor{epoch: testEpoch})[1:])
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		r := newTestRecorder(t)
		data, err := r.Answer(body)
		r.commit("f/a", "1", r.Stamp())
		if _, malformed := decodeAnswer(data); err == nil && len(data) > 0 && malformed != nil {
			t.Errorf("the answer %q is malformed", data)
		}
		_, _ = decodeAnswer(body) // It must not panic.
	})
}

func TestSnapshotOfNamesSavesOnlyTheKeysThatAppearOrVanish(t *testing.T) {
	t.Parallel()
	const now = 1000
	r := newTestRecorder(t)
	r.ask(request{action: openAndCut, onlyNames: true})
	for _, write := range []struct{ before, after kv.Entry }{
		{kv.Entry{Key: []byte("f/changed")}, kv.Entry{}},
		{kv.Entry{Key: []byte("f/created"), Deleted: true}, kv.Entry{}},
		{kv.Entry{Key: []byte("f/deleted")}, kv.Entry{Deleted: true}},
		{kv.Entry{Key: []byte("f/expired"), Expires: now - 1}, kv.Entry{}},
	} {
		stamp := r.Stamp()
		r.Save([]*cache.Key{{Slot: cache.Slot{Entry: write.before, Next: &write.after}}}, now, func(*cache.Key) uint64 { return stamp })
	}
	r.expectSaved(math.MaxUint64, "f/created= f/deleted= f/expired=")
}
