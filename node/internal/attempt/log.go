package attempt

import (
	"encoding/binary"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// retention is how long a log keeps a write. An outcome is normally resolved within a second.
	retention = 8 * time.Second
	// maxLogBytes holds about 200,000 plain writes.
	maxLogBytes  = 8 << 20
	segmentBytes = 32 << 10
	// recordHead bounds a record without its trace: key hash, version, time, a flag, the trace's length.
	recordHead = 8 + 16 + binary.MaxVarintLen64 + 1 + binary.MaxVarintLen32
)

// Log is the entries that one replica stored recently, without their values. Queries are rare, so
// it has no index. It is safe for concurrent use.
type Log struct {
	highest atomic.Uint64

	mu       sync.Mutex // guards what follows
	segments []segment  // oldest first; their bytes are only appended to
	size     int
	since    time.Time // nothing that was added after it has been dropped
}

type segment struct {
	data    []byte
	highest uint64    // Version.Time
	created time.Time // records hold their time in microseconds since then, rounded up
	written time.Time // last
}

// NewLog returns an empty log for a replica that holds no Version.Time above highest.
func NewLog(highest uint64) *Log {
	l := &Log{since: time.Now()}
	l.highest.Store(highest)
	return l
}

// Highest returns an upper bound of the Version.Time of the replica's entries.
func (l *Log) Highest() uint64 { return l.highest.Load() }

// Add records the kv.Apply operations at the given indexes that the store took, or may have taken.
func (l *Log) Add(ops []kv.Op, results []kv.Result, which []int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	highest := l.highest.Load()
	for _, i := range which {
		op := &ops[i]
		result := &results[i]
		if result.Existed { // a newer entry was there
			continue
		}
		s := l.reserve(recordHead+len(op.Tag), now)
		s.data = appendVersion(binary.BigEndian.AppendUint64(s.data, KeyHash(op.Key)), op.Version)
		s.data = binary.AppendUvarint(s.data, uint64(now.Sub(s.created).Microseconds()+1))
		s.data = append(s.data, flag(result.Entry.Version == op.Version, 1))
		s.data = append(binary.AppendUvarint(s.data, uint64(len(op.Tag))), op.Tag...)
		s.highest = max(s.highest, op.Version.Time)
		s.written = now
		highest = max(highest, op.Version.Time)
	}
	l.highest.Store(highest)
	l.trim(now)
}

// reserve returns a segment with n free bytes. mu is held.
func (l *Log) reserve(n int, now time.Time) *segment {
	if last := len(l.segments) - 1; last < 0 || cap(l.segments[last].data)-len(l.segments[last].data) < n {
		n = max(n, segmentBytes)
		l.segments = append(l.segments, segment{data: make([]byte, 0, n), created: now})
		l.size += n
	}
	return &l.segments[len(l.segments)-1]
}

// Forget drops all records, as a restart does. The replica may have lost their entries.
func (l *Log) Forget() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.segments = nil
	l.size = 0
	l.since = time.Now()
}

// Trim frees expired records, which Add does too.
func (l *Log) Trim() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.trim(time.Now())
}

func (l *Log) trim(now time.Time) {
	for len(l.segments) > 0 && (l.size > maxLogBytes || now.Sub(l.segments[0].written) > retention) {
		l.size -= cap(l.segments[0].data)
		l.since = l.segments[0].written
		l.segments[0] = segment{}
		l.segments = l.segments[1:]
	}
}

// KeyHash returns what stands for a key in logs.
func KeyHash(key []byte) uint64 { return xxhash.Sum64(key) }

// Query asks for the records of some keys.
type Query struct {
	Keys  []uint64 `json:"keys"`  // see KeyHash
	IDs   []uint64 `json:"ids"`   // the tickets whose outcomes are wanted
	Floor uint64   `json:"floor"` // the lowest Version.Time wanted
}

// Report answers a Query.
type Report struct {
	Records map[uint64][]Record `json:"records"` // by KeyHash
	// Span is how far back the log is complete.
	Span time.Duration `json:"span"`
	// Flushes has the replica's flush time of each database, from before the log was read.
	Flushes []uint64 `json:"flushes,omitempty"`
}

// Record is one entry that a replica was given.
type Record struct {
	Version kv.Version    `json:"version"`
	Age     time.Duration `json:"age"` // at least
	// Stored is false if the store failed, and may or may not hold the entry.
	Stored   bool              `json:"stored"`
	Kind     Kind              `json:"kind"`
	Base     kv.Version        `json:"base,omitzero"`
	Outcomes map[uint64][]byte `json:"outcomes,omitempty"` // by Ticket.ID
	// Ticketed says that the entry is from a write with a ticket, wanted or not.
	Ticketed bool `json:"ticketed,omitempty"`
}

// Search answers a query. It does not block Add while it scans.
func (l *Log) Search(q Query) Report {
	l.mu.Lock()
	now := time.Now()
	segments := slices.Clone(l.segments)
	report := Report{Records: map[uint64][]Record{}, Span: now.Sub(l.since)}
	l.mu.Unlock()
	keys := setOf(q.Keys)
	ids := setOf(q.IDs)
	for _, s := range segments {
		s.scan(q.Floor, now, func(key uint64, record Record, trace []byte) {
			if keys[key] {
				record.parseTrace(trace, ids)
				report.Records[key] = append(report.Records[key], record)
			}
		})
	}
	return report
}

// Trace returns the trace of an entry if it is among the last few thousand, or else nil.
func (l *Log) Trace(key []byte, v kv.Version) (found []byte) {
	l.mu.Lock()
	segments := slices.Clone(l.segments[max(0, len(l.segments)-4):])
	l.mu.Unlock()
	wanted := KeyHash(key)
	now := time.Now()
	for i := len(segments) - 1; i >= 0 && found == nil; i-- {
		segments[i].scan(v.Time, now, func(key uint64, record Record, trace []byte) {
			if key == wanted && record.Version == v && len(trace) > 0 && Kind(trace[0]) <= Restamp {
				found = trace
			}
		})
	}
	return found
}

// scan visits the records whose Version.Time is at least floor.
func (s *segment) scan(floor uint64, now time.Time, visit func(key uint64, record Record, trace []byte)) {
	age := now.Sub(s.created)
	for in := (wire.Reader{Rest: s.data}); s.highest >= floor && len(in.Rest) > 0; {
		key := in.Uint64()
		version := readVersion(&in)
		at := time.Duration(in.Uvarint()) * time.Microsecond
		stored := in.Byte() == 1
		trace := in.Bytes()
		if version.Time >= floor {
			visit(key, Record{Version: version, Age: age - at, Stored: stored}, trace)
		}
	}
}

func setOf(numbers []uint64) map[uint64]bool {
	set := make(map[uint64]bool, len(numbers))
	for _, n := range numbers {
		set[n] = true
	}
	return set
}
