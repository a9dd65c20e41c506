package top

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/storescan"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// maxSearches is the number of prefixes whose results are kept.
	maxSearches = 16
	// linger is how long the scan continues after the last request.
	linger = 15 * time.Second
	// The scan works for a tenth of the time, and can save up for a burst.
	scanOneIn = 10
	scanBurst = 100 * time.Millisecond
	// A pass is repeated after this many times as long as it has worked.
	repeatAfter = 100
	// stepPartitions are surveyed together.
	stepPartitions = 32
	retryDelay     = time.Second
)

// scan reads the partitions in a circle, for all searches at once. A search's pass starts wherever the scan is.
type scan struct {
	local      Substrate
	store      kv.Scanner // nil if the store cannot be scanned
	partitions int
	wake       chan struct{}

	mu       sync.Mutex
	searches []*search // the most recently used last

	// Only for run:
	next    int // partition
	scanner storescan.Scanner
}

// search is the state for one prefix.
type search struct {
	prefix  string
	ranking ranking

	// Guarded by scan.mu:
	asked    time.Time
	scanned  int           // partitions, in all passes
	left     int           // partitions of this pass
	worked   time.Duration // in this pass
	passed   chan struct{} // closed at the end of this pass
	repeatAt time.Time
}

// await keeps the scan running for a prefix, gives its pass a moment to finish, and returns the share of the
// store that has been scanned at least once.
func (s *scan) await(ctx context.Context, prefix string) (*search, float64) {
	found, passed := s.ask(prefix)
	if s.store == nil {
		return found, 0
	}
	sleep.Wake(s.wake)
	select {
	case <-passed:
	case <-time.After(stepTimeout):
	case <-ctx.Done():
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return found, min(1, float64(found.scanned)/float64(s.partitions))
}

func (s *scan) ask(prefix string) (_ *search, passed <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found := &search{prefix: prefix}
	if i := slices.IndexFunc(s.searches, func(x *search) bool { return x.prefix == prefix }); i >= 0 {
		found = s.searches[i]
		s.searches = slices.Delete(s.searches, i, i+1)
	} else if len(s.searches) == maxSearches {
		s.searches = slices.Delete(s.searches, 0, 1)
	}
	s.searches = append(s.searches, found)
	found.asked = time.Now()
	if found.left == 0 && !found.asked.Before(found.repeatAt) {
		found.left = s.partitions
		found.worked = 0
		found.passed = make(chan struct{})
	}
	return found, found.passed
}

// pending returns the searches that are in a pass, or none if nobody has asked for any of them lately.
func (s *scan) pending() []*search {
	s.mu.Lock()
	defer s.mu.Unlock()
	pending := slices.DeleteFunc(slices.Clone(s.searches), func(x *search) bool { return x.left == 0 })
	if len(pending) == 0 || time.Since(pending[len(pending)-1].asked) > linger {
		return nil
	}
	return pending
}

func (s *scan) run(ctx context.Context) {
	scanning := task.New(ctx, nil, task.Spec{Name: "the search for large keys", Impact: task.Warns})
	for ctx.Err() == nil {
		searches := s.pending()
		if len(searches) == 0 {
			scanning.Report(nil)
			select {
			case <-s.wake:
			case <-ctx.Done():
			}
			continue
		}
		err := s.step(ctx, searches)
		scanning.Report(err)
		if err != nil {
			sleep.For(ctx, retryDelay) // Requests do not shorten this pause.
		}
	}
}

// step scans the next few partitions.
func (s *scan) step(ctx context.Context, searches []*search) error {
	var partitions []int
	for p := s.next; p < min(s.next+stepPartitions, s.partitions); p++ {
		partitions = append(partitions, p)
	}
	worked, err := s.scanner.All(ctx, s.store, partitions, func(partition int) error { return s.read(ctx, partition, searches) })
	if err != nil {
		return err
	}
	s.next = (s.next + len(partitions)) % s.partitions

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, x := range searches {
		x.scanned += len(partitions)
		x.left = max(0, x.left-len(partitions))
		x.worked += worked
		if x.left == 0 {
			x.repeatAt = time.Now().Add(repeatAfter * x.worked)
			close(x.passed)
		}
	}
	return nil
}

// read offers a partition's keys to the searches. It skips the internal keys, which include all pages.
func (s *scan) read(ctx context.Context, partition int, searches []*search) error {
	internal := false
	now := s.local.Now()
	visit := func(e *kv.Entry) bool {
		internal = namespace.Of(e.Key) == namespace.Internal
		if internal {
			return false
		}
		if shown := visible(e); !shown.Live(now) {
			return true
		}
		size := sizeOf(e)
		if size < minLargeKeyBytes {
			return true
		}
		for _, x := range searches {
			if hasPrefix(e.Key, x.prefix) {
				x.ranking.offer(e.Key, size)
			}
		}
		return true
	}
	if err := s.store.Scan(ctx, partition, nil, visit); err != nil || !internal {
		return err
	}
	_, after := namespace.Gap()
	return s.store.Scan(ctx, partition, after, visit)
}
