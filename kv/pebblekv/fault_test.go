package pebblekv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// injector fails `many` consecutive write operations of a file system, starting with number `first`.
type injector struct {
	err   error
	first int64
	many  int64 // how many fail
	count atomic.Int64
	off   atomic.Bool
}

func (i *injector) String() string { return "injector" }

func (i *injector) MaybeError(op errorfs.Op) error {
	if i.off.Load() || op.Kind.ReadOrWrite() != errorfs.OpIsWrite {
		return nil
	}
	if errors.Is(i.err, syscall.ENOSPC) && i.many > 1 && isSync(op) {
		return nil // Simulate a full disk that fails at the write, and not as late as the sync.
	}
	if n := i.count.Add(1) - 1; n < i.first || n >= i.first+i.many {
		return nil
	}
	return &os.PathError{Op: "inject", Path: op.Path, Err: i.err}
}

// isSync reports whether a change is a sync.
func isSync(op errorfs.Op) bool {
	return op.Kind == errorfs.OpFileSync || op.Kind == errorfs.OpFileSyncData
}

// allowedError reports whether a call may return this while the disk fails.
func allowedError(err error) bool {
	return errors.Is(err, kv.ErrUnavailable) || errors.Is(err, kv.ErrFull)
}

// faultRun runs a workload while inj injects faults, then turns them off and waits for the store to recover. It
// checks the contents before and after reopening, and returns the number of write operations on the disk.
func faultRun(t *testing.T, inj *injector) int64 {
	t.Helper()
	disk := vfs.NewMem()
	cfg := crashConfig(errorfs.Wrap(disk, inj))
	cfg.memTable = 64 << 10
	m := newModel()
	w := &workload{rnd: rand.New(rand.NewPCG(7, 7))}
	s, err := open(cfg)
	if err != nil {
		if !allowedError(err) && !errors.Is(err, inj.err) {
			t.Fatalf("Open = %v; want nil, ErrUnavailable, ErrFull or the injected error", err)
		}
		inj.off.Store(true)
		s = mustOpen(t, cfg)
	}
	for range 60 {
		if err := errors.Join(claimKeeper{s}.LetClaimsWait(), w.step(s, m)); err != nil && !allowedError(err) {
			t.Fatalf("a call while the disk fails: %v; want nil, ErrUnavailable or ErrFull", err)
		}
		key := fmt.Appendf(nil, "key %d", w.rnd.IntN(40))
		m.checkRead(t, s, key)
	}
	changes := inj.count.Load()
	inj.off.Store(true)
	waitWorking(t, s, m)
	m.check(t, s)
	if err := s.Close(); err != nil {
		t.Fatalf("Close: %v", err)
	}
	s = mustOpen(t, crashConfig(disk))
	defer s.Close()
	m.check(t, s)
	return changes
}

// checkRead checks that Get returns a result that the model allows, or ErrUnavailable.
func (m *model) checkRead(t *testing.T, s *Store, key []byte) {
	t.Helper()
	got, err := s.Get(context.Background(), key, nil)
	if errors.Is(err, kv.ErrUnavailable) {
		return
	}
	sure, ok := m.sure[string(key)]
	if errors.Is(err, kv.ErrNotFound) && (!ok || m.loose[string(key)]) {
		return
	}
	if err != nil {
		t.Fatalf("%q was acknowledged, and Get returns %v", key, err)
	}
	if ok && sameEntry(&got, &sure) {
		return
	}
	for i := range m.maybe[string(key)] {
		if sameEntry(&got, &m.maybe[string(key)][i]) {
			return
		}
	}
	t.Fatalf("%q is %+v, want %+v (%v)", key, got, sure, ok)
}

// upkeepPatience is how long a test waits for the store's background work. Pebble waits half a minute
// before it retries a compaction that had no room.
const upkeepPatience = time.Minute

// await retries try until it succeeds. It fails the test after `most`, or on an error that is not temporary.
func await(t *testing.T, most time.Duration, what string, try func() error) {
	t.Helper()
	for deadline := time.Now().Add(most); ; time.Sleep(time.Millisecond) {
		err := try()
		if err == nil {
			return
		}
		if !allowedError(err) || time.Now().After(deadline) {
			t.Fatalf("waiting for %s: got %v; want nil", what, err)
		}
	}
}

// waitWorking writes until that succeeds, and no earlier fault of a background flush is yet to be noticed.
func waitWorking(t *testing.T, s *Store, m *model) {
	t.Helper()
	e := kv.Entry{Key: []byte("probe"), Version: kv.Version{Time: 1}}
	await(t, 2*time.Minute, "a write after the disk recovered", func() error {
		if err := put(s, e); err != nil {
			return err
		}
		return s.useBesideClaims(t.Context(), func(current *engine) error {
			current.disk.settle()
			return current.trusted()
		})
	})
	m.acknowledged([]kv.Entry{e})
}

// Each run fails one write operation of a small workload, or all from that one on. No call may hang, return a wrong
// result or exit the process.
func TestStoreRecoversFromDiskFaultsAtAnyStep(t *testing.T) {
	t.Parallel()
	none := &injector{first: 1 << 40}
	changes := faultRun(t, none)
	t.Logf("the workload makes %d changes", changes)
	stride := testenv.Scale[int64](5, 1)
	if testing.Short() || raceEnabled {
		stride = 29
	}
	for _, errno := range []syscall.Errno{syscall.EIO, syscall.ENOSPC} {
		for name, many := range map[string]int64{"once": 1, "from then on": 1 << 40} {
			t.Run(fmt.Sprintf("%v/%s", errno, name), func(t *testing.T) {
				t.Parallel()
				for first := int64(0); first < changes && !t.Failed(); first += stride {
					faultRun(t, &injector{err: errno, first: first, many: many})
				}
			})
		}
	}
}

// Without its format marker, a new database can be opened for reading, but would later count as damaged.
func TestCreationOnAFullDiskCanBeRepeated(t *testing.T) {
	t.Parallel()
	disk := vfs.NewMem()
	full := errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if op.Kind == errorfs.OpCreate && strings.Contains(op.Path, "marker.format-version") {
			return &os.PathError{Op: "create", Path: op.Path, Err: syscall.ENOSPC}
		}
		return nil
	}))
	s, err := open(crashConfig(full))
	if err == nil {
		s.Close()
	}
	if !errors.Is(err, kv.ErrFull) {
		t.Errorf("Open on a full disk returns %v, want ErrFull", err)
	}

	s = mustOpen(t, crashConfig(disk))
	defer s.Close()
	if err := put(s, wideEntry(0, 10)); err != nil {
		t.Error(err)
	}
}

func TestDiskReadErrorMakesGetUnavailableUntilItClears(t *testing.T) {
	t.Parallel()
	d := newFixture(t)
	var failing atomic.Bool
	disk := d.cfg.fs
	d.cfg.fs = errorfs.Wrap(disk, errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind == errorfs.OpFileReadAt {
			return &os.PathError{Op: "read", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))
	d.cfg.cache = 1
	s := mustOpen(t, d.cfg)
	defer s.Close()
	failing.Store(true)
	unreadable := 0
	for key, want := range d.model.sure {
		switch got, err := s.Get(context.Background(), []byte(key), nil); {
		case errors.Is(err, kv.ErrUnavailable):
			unreadable++
		case err != nil || !sameEntry(&got, &want):
			t.Fatalf("Get(%q) = %.20q, %v; want the stored entry or ErrUnavailable", key, got.Value, err)
		}
	}
	if unreadable == 0 {
		t.Error("no read failed")
	}
	newer := wideEntry(0, 10)
	newer.Version.Time = 2
	if err := put(s, newer); err != nil && !errors.Is(err, kv.ErrUnavailable) {
		t.Errorf("a write that must read first gets %v; want nil or ErrUnavailable", err)
	}
	failing.Store(false)
	d.model.offered([]kv.Entry{newer})
	for key := range d.model.sure { // A compaction may still be opening a table that was unreadable.
		await(t, 2*time.Minute, "a read after the disk recovered", func() error {
			_, err := s.Get(context.Background(), []byte(key), nil)
			return err
		})
	}
	d.model.check(t, s)
}

func TestStatsKeepTheirLastValueDuringAFaultAndAfterClose(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	s := mustOpen(t, crashConfig(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if failing.Load() && op.Kind.ReadOrWrite() == errorfs.OpIsWrite {
			return &os.PathError{Op: "inject", Path: op.Path, Err: syscall.EIO}
		}
		return nil
	}))))
	if err := put(s, wideEntry(0, 10)); err != nil {
		t.Fatal(err)
	}
	want := s.Stats(testNow)
	if want.Keys != 1 {
		t.Fatalf("Stats = %+v; want 1 key", want)
	}
	failing.Store(true)
	if err := put(s, wideEntry(1, 10)); !errors.Is(err, kv.ErrUnavailable) {
		t.Fatalf("a write to a disk that fails gets %v; want ErrUnavailable", err)
	}
	for c := s.now.Load(); c.engine != nil; c = s.now.Load() { // Wait until the store has abandoned the engine.
		<-c.over
	}
	if got := s.Stats(testNow); got != want {
		t.Errorf("Stats are %+v while the disk fails, not the last %+v", got, want)
	}
	s.Close()
	if got := s.Stats(testNow); got != want {
		t.Errorf("Stats are %+v after Close, not the last %+v", got, want)
	}
}

func TestUnsyncedWriteIsHiddenAndDoesNotBlockOtherReads(t *testing.T) {
	t.Parallel()
	var armed atomic.Bool
	syncing, release := make(chan struct{}), make(chan struct{})
	cfg := crashConfig(errorfs.Wrap(vfs.NewMem(), errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isSync(op) && strings.HasSuffix(op.Path, ".log") && armed.CompareAndSwap(true, false) {
			close(syncing)
			<-release
		}
		return nil
	})))
	s := mustOpen(t, cfg)
	defer s.Close()
	other := wideEntry(0, 10)
	if err := put(s, other); err != nil {
		t.Fatal(err)
	}
	armed.Store(true)
	var group sync.WaitGroup
	e := other
	for i, stripe := 1, s.now.Load().engine.stripe; stripe(e.Key) == stripe(other.Key); i++ {
		e = wideEntry(i, 10) // Find a key that uses a different lock.
	}
	var shown, released atomic.Bool
	group.Go(func() {
		if err := put(s, e); err != nil {
			t.Error(err)
		}
	})
	select {
	case <-syncing:
	case <-time.After(2 * time.Minute):
		t.Fatal("a write is not synced")
	}
	group.Go(func() {
		_, err := s.Get(context.Background(), e.Key, nil)
		shown.Store(true)
		if !released.Load() {
			t.Errorf("Get returns %v before the entry is synced", err)
		}
		if err != nil {
			t.Errorf("Get of the synced entry = %v; want nil", err)
		}
	})
	for n := 0; n < 10_000 && !shown.Load(); n++ {
		if got, err := s.Get(context.Background(), other.Key, nil); err != nil || !sameEntry(&got, &other) {
			t.Fatalf("Get of another key: %+v, %v; want %+v", got, err, other)
		}
	}
	released.Store(true)
	close(release)
	group.Wait()
}

// quota fails file creation with EDQUOT although the file system has free space. It counts the attempts inside and
// outside the database directory.
type quota struct {
	used              atomic.Bool
	database, besides atomic.Int64
}

func (q *quota) String() string { return "quota" }

func (q *quota) MaybeError(op errorfs.Op) error {
	if !q.used.Load() || op.Kind != errorfs.OpCreate {
		return nil
	}
	if strings.Contains(op.Path, databaseName) {
		q.database.Add(1)
	} else {
		q.besides.Add(1)
	}
	return &os.PathError{Op: "create", Path: op.Path, Err: syscall.EDQUOT}
}

// If the quota or the inodes run out, the disk still reports free space. That must not make the store reopen its
// database repeatedly, or log more than once that it is full.
func TestStoreOverQuotaServesReadsAndRecovers(t *testing.T) {
	t.Parallel()
	q := new(quota)
	cfg := crashConfig(errorfs.Wrap(vfs.NewMem(), q))
	var log bytes.Buffer
	cfg.log = hclog.New(&hclog.LoggerOptions{Output: &log})
	m, e := newModel(), wideEntry(1, 100)
	s := mustOpen(t, cfg)
	if err := put(s, e); err != nil {
		t.Fatal(err)
	}
	m.acknowledged([]kv.Entry{e})
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	q.used.Store(true)
	s = mustOpen(t, cfg)
	m.check(t, s)
	if err := put(s, wideEntry(2, 100)); !errors.Is(err, kv.ErrFull) || !strings.Contains(err.Error(), "quota") {
		t.Errorf("Apply = %v; want ErrFull that mentions the quota", err)
	}
	tried := q.database.Load()
	await(t, time.Minute, "five probes for free space", func() error {
		if q.besides.Load() < 5 {
			return kv.ErrUnavailable
		}
		return nil
	})
	if again := q.database.Load() - tried; again > 0 {
		t.Errorf("the store tried to create %d database files while over quota; want 0", again)
	}
	q.used.Store(false)
	waitWorking(t, s, m)
	m.check(t, s)
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(log.String(), "\n"); n != 2 {
		t.Errorf("the log has %d lines; want one for the full disk and one for the recovery: %s", n, &log)
	}
}

// slowError blocks whoever examines it until it is released.
type slowError struct{ examined, released chan struct{} }

func (slowError) Error() string { return "slow" }

func (e slowError) Is(error) bool {
	select {
	case e.examined <- struct{}{}:
	case <-e.released:
	}
	<-e.released
	return false
}

func TestChangeIsInProgressUntilItsFaultIsRecorded(t *testing.T) {
	t.Parallel()
	g := &guard{ended: make(chan struct{})}
	cause := slowError{examined: make(chan struct{}), released: make(chan struct{})}
	go g.change("create", "table", "", func() error { return cause })
	<-cause.examined
	if g.writing.TryLock() {
		t.Error("settle would return before the fault is recorded")
		g.writing.Unlock()
	}
	close(cause.released)
	<-g.ended
}
