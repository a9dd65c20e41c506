package pebblekv

import (
	"errors"
	"slices"
	"sort"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
)

// The change index is divided into time intervals called periods. A reader seeks once per period, and has to skip the
// records in its first period that are too old. Periods should thus be both few and small, so their length adapts to
// the write rate: the newest one is extended in steps until it is full. Times are in milliseconds.
const (
	periodStep = 1 << 7
	// longestPeriod is about 17 minutes. Periods do not grow past a multiple of it, so a version far in the
	// future starts a separate period.
	longestPeriod = 1 << 20
	// A period is full when its records reach periodBytes. That limit grows by periodBytes for every
	// periodGrowth existing periods.
	periodBytes  = 1 << 20
	periodGrowth = 32
	// After writes have paused for burstGap, a period counts as full at 1/burstShare of the usual size. This
	// keeps a bulk load and later writes in separate periods.
	burstGap   = 500
	burstShare = 16
	// maxPeriods bounds the memory of the index and its readers. It overrides the other limits.
	maxPeriods = 2048
)

// period groups the change records of the versions whose time is in [start, limit).
type period struct {
	start   int64
	limit   atomic.Int64 // the exclusive end time, which only increases
	written atomic.Int64 // the bytes of records written to this period
	// rounded is true if this engine created the period, so that its times are known to be rounded up. An older
	// period may contain the exact times that release 0.7.0 wrote.
	rounded bool
}

// coverage describes the time range and the periods of the change index. Updates replace it with a copy.
type coverage struct {
	resets  int   // how many times this engine has discarded the index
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

// periodTable maintains the periods and the floor of the change index. It is safe for concurrent use.
//
// It writes each change to the log before it publishes it. It need not sync, because a batch that depends on the
// change follows it in the log.
type periodTable struct {
	db *pebble.DB
	// horizon is the time before which versions are too old to start or extend a period.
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

// load reads the saved floor and periods. After an error, discard must be called before any write.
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

// admit handles a time that no period contains yet. It extends or creates a period, or raises the floor above
// that time.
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

// extend moves a period's end to limit, and saves it. The caller must hold mu.
func (t *periodTable) extend(p *period, limit int64) error {
	if err := t.db.Set(periodKey(p.start), appendTime(nil, limit), pebble.NoSync); err != nil {
		return err
	}
	p.limit.Store(limit)
	return nil
}

// saveFloor saves c's floor, and makes c current. Its periods must be unchanged. The caller must hold mu.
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
