package census

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/kv/memorykv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

// expiry is when the keys with a TTL expire.
const expiry = 1000

// summarized is a census of one partition. Databases 0 and 1 and the internal one have six keys each, two with a TTL.
type summarized struct {
	*Census
	t       *testing.T
	disk    *fakes.SummarizedStore
	kept    *fakes.Summaries
	flushAt uint64 // of database 1
}

func newSummarized(t *testing.T) *summarized {
	t.Helper()
	memory, err := memorykv.New(memorykv.Options{Partitions: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = memory.Close() })
	s := &summarized{t: t, kept: fakes.NewSummaries(memory, 1)}
	s.disk = &fakes.SummarizedStore{Store: memory, Kept: s.kept}
	for _, db := range []namespace.ID{0, 1, namespace.Internal} {
		for i := range 6 {
			s.write(db, fmt.Sprint(i), 1, int64(i/4)*expiry)
		}
	}
	s.Census = New(s.disk, 1, func(key []byte, v kv.Version) bool { return namespace.Of(key) == 1 && v.Time <= s.flushAt })
	return s
}

func (s *summarized) write(db namespace.ID, key string, at uint64, expires int64) {
	s.t.Helper()
	e := kv.Entry{Key: db.Key([]byte(key)), Version: kv.Version{Time: at, Node: 1}, Expires: expires}
	if err := s.disk.Apply(s.t.Context(), []kv.Entry{e}, nil); err != nil {
		s.t.Fatal(err)
	}
}

// expect compares a count with that of a census without summaries, and checks the total number of scans.
func (s *summarized) expect(now, scans int64) {
	s.t.Helper()
	got, err := s.Count(s.t.Context(), now)
	if err != nil {
		s.t.Fatal(err)
	}
	want, _, err := New(struct{ kv.Scanner }{s.disk.Store}, 1, s.flushed).scan(s.t.Context(), 0, now)
	if err != nil || !slices.Equal(got[0], want) || s.disk.Scans.Load() != scans {
		s.t.Errorf("counted %v after %d scans, want %v after %d (%v)", got[0], s.disk.Scans.Load(), want, scans, err)
	}
}

func TestSummariesNeedNoScan(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	s.kept.Drop(0)
	if err := s.Refresh(t.Context()); err != nil || s.Internal() != 6 {
		t.Errorf("%d internal keys, %v; want 6", s.Internal(), err)
	}
	s.kept.Drop(0)
	s.Begin(0)
	s.write(0, "in flight", 2, 2*expiry)
	s.expect(expiry-1, 0)
	s.expect(expiry, 0)
}

func TestFullDiskWithoutSummariesIsScannedOnce(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	s.kept.Drop(0)
	s.summaries = fakes.FullSummaries{Summaries: s.kept}
	s.expect(0, 1)
	s.write(0, "new", 2, 0)
	s.expect(0, 1)
}

func TestFlushedKeysDoNotCountBeforeTheirPurge(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	s.flushAt = 1
	s.Flushed(1)
	s.write(1, "new", 2, 0)
	spent := count{Census: s.Census}
	got, err := spent.fromSummary(t.Context(), 0)
	if err != nil || got[0].Keys != 6 || got[1].Keys != 1 || s.disk.Scans.Load() != 0 {
		t.Errorf("without a budget: %v after %d scans, %v; want 6 and 1 keys without a scan", got, s.disk.Scans.Load(), err)
	}
	s.expect(expiry, 1)
}

func TestFlushedKeysDoNotCountAfterARestart(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	s.flushAt = 1
	s.Unpurged(1)
	s.write(1, "new", 2, 0)
	s.expect(0, 1)
}

// changingIndex calls after when the expiry index has been read.
type changingIndex struct {
	derived.Summaries
	after func() error
}

func (c changingIndex) Expiring(ctx context.Context, until int64, visit func([]byte, int64) bool) error {
	if err := c.Summaries.Expiring(ctx, until, visit); err != nil {
		return err
	}
	return c.after()
}

func TestCountIsExactIfTheExpiryIndexIsUnreliable(t *testing.T) {
	t.Parallel()
	for name, after := range map[string]func(*summarized) error{
		"it fails": func(*summarized) error { return kv.ErrUnavailable },
		"the keys are removed meanwhile": func(s *summarized) error {
			_, err := s.disk.Expire(s.t.Context(), expiry, 1<<20)
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newSummarized(t)
			s.write(0, "later", 2, 2*expiry)
			s.summaries = changingIndex{s.kept, func() error { return after(s) }}
			s.expect(expiry, 1)
		})
	}
}

// unsynced shows a summary from before a write.
type unsynced struct {
	derived.Summaries
	before derived.Summary
}

func (u unsynced) Summary(int) (derived.Summary, bool) { return u.before, true }

func TestCountIsExactWhileTheRemovalOfExpiredKeysIsSynced(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	before, _ := s.kept.Summary(0)
	s.summaries = unsynced{s.kept, before}
	s.Begin(0)
	if _, err := s.disk.Expire(t.Context(), expiry, 1<<20); err != nil {
		t.Fatal(err)
	}
	s.expect(expiry, 1)
}

func TestSummaryIsReadAgainOnlyAfterAChange(t *testing.T) {
	t.Parallel()
	s := newSummarized(t)
	s.expect(0, 0)
	s.expect(expiry, 0)
	s.summaries = unsynced{Summaries: s.kept} // Reading this summary would give a wrong count.
	s.expect(0, 0)
	s.summaries = s.kept
	s.write(0, "new", 2, 0)
	s.expect(0, 0)
	s.flushAt = 1
	s.Unpurged(1)
	s.write(1, "new", 2, 0)
	s.expect(0, 1)
	s.expect(0, 1)
}
