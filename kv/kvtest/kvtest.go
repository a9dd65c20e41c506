// Package kvtest is a conformance test suite for implementations of [kv.Store]. Call [Run] from your store's
// tests, or [Config.Run] if the store is persistent, slow or limited in size.
//
// The suite checks the guarantees documented on [kv.Store]. It also checks each of these optional interfaces
// that the store implements: [kv.Scanner], [kv.Surveyor], [kv.Purger], [kv.Counter], [kv.Expirer],
// [kv.Metadata] and [kv.BatchGetter].
package kvtest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/thunderdb/thunderdb/kv"
)

// Open returns a new, empty store. A test may call it many times, and tests run in parallel. The suite closes
// each store before its test ends.
type Open func(t *testing.T) kv.Store

// Config describes the properties of a store that the suite cannot detect. The zero value suits a store that
// has [kv.DefaultPartitions] partitions and accepts values of 1 MiB.
type Config struct {
	// Partitions is how many partitions the stores are opened with; 0 means
	// [kv.DefaultPartitions].
	Partitions int
	// MaxValue is the size in bytes of the largest value that the store accepts with any key and any content
	// type of up to 255 bytes. A larger value must fail with [kv.ErrTooLarge]. 0 means that the store accepts
	// at least 1 MiB, and its limit is not tested.
	MaxValue int
	// OpenFull opens an empty store with a capacity below 64 MiB, which the suite then fills. If it is nil,
	// the behavior of a full store is not tested.
	OpenFull Open
	// Reopen closes a store that came from the Open function or from Reopen, and opens a new one on the same
	// data. If it is nil, persistence is not tested.
	Reopen func(t *testing.T, store kv.Store) kv.Store
	// Slow reduces the number of rounds and calls in the tests. Set it if a call takes about 50 µs or more,
	// as when the store waits for a network or a disk.
	Slow bool
}

// Run tests the stores that open returns, in parallel subtests of t.
func Run(t *testing.T, open Open) {
	t.Helper()
	Config{}.Run(t, open)
}

// Run tests the stores that open returns, with the settings in c, in parallel subtests of t.
func (c Config) Run(t *testing.T, open Open) {
	t.Helper()
	c.Partitions = cmp.Or(c.Partitions, kv.DefaultPartitions)
	s := &suite{Config: c, open: open}
	s.neighbours = sync.OnceValue(s.findNeighbours)
	for _, test := range s.tests(t) {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			test.run(t)
		})
	}
}

// suite is one run of the tests.
type suite struct {
	Config
	open       Open
	neighbours func() [][]byte // returns a cached list of keys that hash to partition 0
}

// namedTest is a subtest.
type namedTest struct {
	name string
	run  func(*testing.T)
}

// tests returns the subtests that apply to the store, given the Config and the optional interfaces that the
// store implements.
func (s *suite) tests(t *testing.T) []namedTest {
	t.Helper()
	tests := []namedTest{
		{"Model", s.testModel},
		{"AnyOrder", s.testAnyOrder},
		{"Versions", s.testVersions},
		{"Held", s.testHeld},
		{"Chain", s.testChain},
		{"KeepsNoReference", s.testKeepsNoReference},
		{"Converges", s.testConverges},
		{"OppositeOrders", s.testOppositeOrders},
		{"Expired", s.testExpired},
		{"ValueSizes", s.testValueSizes},
		{"Keys", s.testKeys},
		{"ContentTypes", s.testContentTypes},
		{"GetBuffer", s.testGetBuffer},
		{"Cancelled", s.testCancelled},
		{"CancelledMidway", s.testCancelledMidway},
		{"Closed", s.testClosed},
		{"CloseUnderLoad", s.testCloseUnderLoad},
	}
	if s.MaxValue > 0 {
		tests = append(tests, namedTest{"TooLarge", s.testTooLarge})
	}
	if s.OpenFull != nil {
		tests = append(tests, namedTest{"Full", s.testFull})
	}
	if s.Reopen != nil {
		tests = append(tests, namedTest{"Reopen", s.testReopen})
	}
	store := s.opened(t)
	return append(tests, s.testsOfAbilities(store)...)
}

// testsOfAbilities returns the subtests for the optional interfaces that store implements.
func (s *suite) testsOfAbilities(store kv.Store) []namedTest {
	var tests []namedTest
	if _, ok := store.(kv.Scanner); ok {
		tests = append(tests,
			namedTest{"ScanFrom", s.testScanFrom},
			namedTest{"ScanMany", s.testScanMany},
			namedTest{"ScanDuringWrites", s.testScanDuringWrites},
			namedTest{"ScanAmongWriters", s.testScanAmongWriters},
			namedTest{"ScanCancelled", s.testScanCancelled},
			namedTest{"ScanDuringClose", s.testScanDuringClose})
	}
	if _, ok := store.(kv.Surveyor); ok {
		tests = append(tests, namedTest{"Occupied", s.testOccupied})
	}
	if _, ok := store.(kv.Purger); ok {
		tests = append(tests,
			namedTest{"Purge", s.testPurge},
			namedTest{"PurgeMany", s.testPurgeMany},
			namedTest{"PurgeDuringWrites", s.testPurgeDuringWrites})
	}
	if _, ok := store.(kv.Counter); ok {
		tests = append(tests, namedTest{"StatsToTheSecond", s.testStatsToTheSecond})
	}
	if _, ok := store.(kv.Expirer); ok {
		tests = append(tests,
			namedTest{"ExpireGoesOn", s.testExpireGoesOn},
			namedTest{"ExpireDuringWrites", s.testExpireDuringWrites},
			namedTest{"ExpireAmongWriters", s.testExpireAmongWriters})
	}
	if _, ok := store.(kv.Metadata); ok {
		tests = append(tests,
			namedTest{"Metadata", s.testMetadata},
			namedTest{"MetadataWhole", s.testMetadataWhole})
	}
	if _, ok := store.(kv.BatchGetter); ok {
		tests = append(tests,
			namedTest{"GetBatch", s.testGetBatch},
			namedTest{"GetBatchDuringWrites", s.testGetBatchDuringWrites})
	}
	if _, ok := store.(kv.Durable); ok {
		tests = append(tests, namedTest{"Durable", s.testDurable})
	}
	return tests
}

// effort chooses an iteration count: slow if Config.Slow is set, and full otherwise.
func (s *suite) effort(full, slow int) int {
	if s.Slow {
		return slow
	}
	return full
}

// tester is the subset of [testing.T] that rapid.T also implements.
type tester interface {
	Helper()
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
}

// opened returns an empty store that is closed when the test ends.
func (s *suite) opened(t *testing.T) kv.Store {
	t.Helper()
	return closing(t, s.open(t))
}

// reopened closes a store and opens a new one on the same data. The new store is closed when the test ends.
func (s *suite) reopened(t *testing.T, store kv.Store) kv.Store {
	t.Helper()
	return closing(t, s.Reopen(t, store))
}

// closing arranges for store to be closed when the test ends, and returns it.
func closing(t *testing.T, store kv.Store) kv.Store {
	t.Helper()
	t.Cleanup(func() {
		if err := store.Close(); err != nil && !errors.Is(err, kv.ErrClosed) {
			t.Errorf("Close: %v", err)
		}
	})
	return store
}

// describe formats an entry for a failure message, abbreviating long fields.
func describe(e *kv.Entry) string {
	return fmt.Sprintf("{key %s, value %s, version %v, expires %d, type %.40q, deleted %v}",
		shorten(e.Key), shorten(e.Value), e.Version, e.Expires, e.ContentType, e.Deleted)
}

func shorten(b []byte) string {
	if len(b) <= 24 {
		return fmt.Sprintf("%q", b)
	}
	return fmt.Sprintf("%q… (%d bytes)", b[:16], len(b))
}

// same reports whether two entries are equal, ignoring the content type of tombstones.
func same(a, b *kv.Entry) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Version == b.Version &&
		a.Expires == b.Expires && a.Deleted == b.Deleted && (a.Deleted || a.ContentType == b.ContentType)
}
