package pebblekv

import (
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// A reader seeks once in each period, and skips the older records of the first. So periods should be few and small,
// and their length follows the write rate. The newest one grows in steps until it is full. Times are in milliseconds.
const (
	periodStep = 1 << 7
	// longestPeriod is about 17 minutes. Periods end at its multiples, so a version from the future gets its own.
	longestPeriod = 1 << 20
	// A period is full at periodBytes, plus as much again for every periodGrowth periods that exist.
	periodBytes  = 1 << 20
	periodGrowth = 32
	// After a pause of burstGap, one burstShare of that size is enough. This separates a load from later writes.
	burstGap   = 500
	burstShare = 16
	// maxPeriods bounds the memory of the index and its readers. It overrides the other limits.
	maxPeriods = 2048
)

// period holds the change records of the versions from start to before limit.
type period struct {
	start   int64
	limit   atomic.Int64 // It only grows.
	written atomic.Int64 // It counts the bytes of records.
	// rounded says that this engine has begun the period. An older one may have the exact times of 0.7.0.
	rounded bool
}

// coverage says what the index holds. It is replaced as a whole.
type coverage struct {
	resets  int   // It counts how often this engine has discarded the index.
	floor   int64 // Versions before this time may have no record.
	periods []*period
}

// search returns the position of the first period that ends after a time. Periods are sorted and do not overlap.
func (c *coverage) search(millis int64) int {
	return sort.Search(len(c.periods), func(i int) bool { return c.periods[i].limit.Load() > millis })
}

// containing returns the period of a time, or nil.
func (c *coverage) containing(millis int64) *period {
	if i := c.search(millis); i < len(c.periods) && c.periods[i].start <= millis {
		return c.periods[i]
	}
	return nil
}

// mayGrow reports whether a period should be extended to a later time.
func (c *coverage) mayGrow(p *period, millis int64) bool {
	full := int64(periodBytes * (1 + len(c.periods)/periodGrowth))
	if millis-p.limit.Load() >= burstGap {
		full /= burstShare
	}
	return p.start >= roundDown(millis, longestPeriod) && p.written.Load() < full
}

func roundDown(millis, unit int64) int64 { return millis - millis%unit }

// periodTable maintains the coverage of an engine's index. It is safe for concurrent use.
//
// It writes each change to the log before it publishes it. It need not sync, because a batch that depends on the
// change follows it in the log.
type periodTable struct {
	db *pebble.DB
	// horizon is the time before which versions are not worth a record.
	horizon atomic.Int64

	mu      sync.Mutex // guards changes of current, and of the limits of its periods
	current atomic.Pointer[coverage]
}

func newPeriodTable(db *pebble.DB, horizon int64) *periodTable {
	t := &periodTable{db: db}
	t.horizon.Store(horizon)
	t.current.Store(new(coverage))
	return t
}

// load reads the saved coverage. After an error, discard must precede any write.
func (t *periodTable) load() error {
	it, err := t.db.NewIter(&pebble.IterOptions{LowerBound: floorKey, UpperBound: []byte{prefixPeriods + 1}})
	if err != nil {
		return err
	}
	defer func() { _ = it.Close() }() // Its error is checked below.
	var saved coverage
	for ok := it.First(); ok; ok = it.Next() {
		start := it.Key()[1:]
		switch value := it.Value(); {
		case len(start) == 0 && len(value) == timeSize:
			saved.floor = parseTime(value)
		case len(start) == timeSize && len(value) == timeSize:
			p := &period{start: parseTime(start)}
			p.limit.Store(parseTime(value))
			p.written.Store(periodBytes * maxPeriods) // Its size is unknown, so it counts as full.
			saved.periods = append(saved.periods, p)
		default:
			return errBadIndexRecord
		}
	}
	if err := it.Error(); err != nil {
		return err
	}
	t.current.Store(&saved)
	return nil
}

// periodOf returns the period for the record of a version, or nil if the version is below the floor.
func (t *periodTable) periodOf(millis int64) (*period, error) {
	for {
		c := t.current.Load()
		if millis < c.floor {
			return nil, nil
		}
		if p := c.containing(millis); p != nil {
			return p, nil
		}
		if err := t.admit(millis); err != nil {
			return nil, err
		}
	}
}

// admit ensures that a time is in a period or below the floor.
func (t *periodTable) admit(millis int64) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := *t.current.Load()
	if millis < c.floor || c.containing(millis) != nil {
		return nil
	}
	at := c.search(millis)
	crowded := len(c.periods) >= maxPeriods
	earliest := roundDown(millis, longestPeriod)
	limit := roundDown(millis, periodStep) + periodStep
	switch horizon := t.horizon.Load(); {
	case millis < horizon:
		c.floor = min(horizon, earliest+longestPeriod) // A clock that is far ahead must not set the floor.
		return t.saveFloor(&c)
	case at > 0 && (crowded || c.mayGrow(c.periods[at-1], millis)):
		return t.extend(c.periods[at-1], limit)
	case crowded:
		c.floor = limit
		return t.saveFloor(&c)
	}
	p := &period{start: max(earliest, roundDown(c.floor, periodStep)), rounded: true}
	if at > 0 {
		p.start = max(p.start, c.periods[at-1].limit.Load())
	}
	if err := t.extend(p, limit); err != nil {
		return err
	}
	c.periods = slices.Insert(slices.Clone(c.periods), at, p)
	t.current.Store(&c)
	return nil
}

// extend raises the limit of a period. The caller holds mu.
func (t *periodTable) extend(p *period, limit int64) error {
	if err := t.db.Set(periodKey(p.start), appendTime(nil, limit), pebble.NoSync); err != nil {
		return err
	}
	p.limit.Store(limit)
	return nil
}

// saveFloor saves and publishes a coverage whose periods are unchanged. The caller holds mu.
func (t *periodTable) saveFloor(c *coverage) error {
	if err := t.db.Set(floorKey, appendTime(nil, c.floor), pebble.NoSync); err != nil {
		return err
	}
	t.current.Store(c)
	return nil
}

// dropThrough deletes a period and all older ones. A record that a concurrent batch adds to them is deleted by the
// next call.
func (t *periodTable) dropThrough(last *period) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := *t.current.Load()
	at := slices.Index(c.periods, last)
	if at < 0 {
		return nil
	}
	limit := last.limit.Load()
	c.floor = max(c.floor, limit)
	if err := t.saveFloor(&c); err != nil { // Readers must see the floor before the records disappear.
		return err
	}
	batch := t.db.NewBatch()
	defer batch.Close()
	records := changesThrough(last)
	err := errors.Join(batch.DeleteRange(periodKey(0), periodKey(limit), nil), batch.DeleteRange(records.Start, records.End, nil))
	if err != nil {
		return err
	}
	if err := batch.Commit(pebble.NoSync); err != nil {
		return err
	}
	rest := c
	rest.periods = c.periods[at+1:]
	t.current.Store(&rest)
	return nil
}

// changesThrough returns the keys of the change records of a period and all older ones.
func changesThrough(last *period) pebble.KeyRange {
	return pebble.KeyRange{Start: []byte{prefixChanges}, End: appendChangeKey(nil, last.start+1, 0, nil)}
}

// discard calls remove to delete the whole index, and starts an empty one if that succeeds. No entry may be written
// meanwhile, and no partition may count as built.
func (t *periodTable) discard(remove func() error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := *t.current.Load()
	c.resets++
	t.current.Store(&c)
	if err := remove(); err != nil {
		return err
	}
	t.current.Store(&coverage{resets: c.resets})
	return nil
}
