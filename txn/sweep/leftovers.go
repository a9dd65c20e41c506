package sweep

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// An executor that stops abruptly leaves claims and segments that no journal refers to. One that is deposed can
// write more of them late, and can even restore the pages of a deleted tree. They only cost space. Its successor
// scans for them after the takeover, and again when the deposed one asks. It repeats the scan at growing
// intervals, because a write that reached only a minority of its replicas appears once they are repaired.

const (
	// leftoversEvery is how often the sweeper looks for new work.
	leftoversEvery = 2 * time.Second
	// touchAtOnce bounds the keys of a request, which reads their values.
	touchAtOnce = 32
	// The pause between scans doubles from minRescan to maxRescan, but is at least rescanRest times their duration.
	minRescan  = 4 * time.Second
	maxRescan  = 6 * time.Hour
	rescanRest = 100
)

// Leftovers is the cleanup that an executor has yet to do. It is safe for concurrent use.
type Leftovers struct {
	// scans and pageScans count those that were requested and have not finished.
	scans, pageScans atomic.Int64
	// claimErr is why a claim has failed since the last attempt to reclaim keys, or nil.
	claimErr atomic.Pointer[error]

	mu sync.Mutex // guards doubted
	// doubted has the keys that may have a claim of this executor that it does not hold.
	doubted map[string]bool
}

// None reports whether there is nothing to do.
func (l *Leftovers) None() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.scans.Load() == 0 && l.pageScans.Load() == 0 && len(l.doubted) == 0
}

// MayHaveStrayClaims reports whether the scan for the claims of earlier executors has yet to finish.
func (l *Leftovers) MayHaveStrayClaims() bool { return l.scans.Load() > 0 }

// RequestScan asks for a scan. If the executor stops first, its successor does it.
func (l *Leftovers) RequestScan() {
	l.scans.Add(1)
	l.pageScans.Add(1)
}

// Doubt records that a key may have a claim that the executor does not hold.
func (l *Leftovers) Doubt(key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.doubted == nil {
		l.doubted = map[string]bool{}
	}
	l.doubted[string(key)] = true
}

// ClaimFailed records why a key stays doubted. The program that reclaims keys skips such a key, and succeeds.
func (l *Leftovers) ClaimFailed(err error) { l.claimErr.Store(&err) }

// Resolve records that a key has no such claim.
func (l *Leftovers) Resolve(key []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.doubted, string(key))
}

func (l *Leftovers) doubtedKeys() [][]byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	var keys [][]byte
	for key := range l.doubted {
		keys = append(keys, []byte(key))
	}
	return keys
}

// RemoveLeftovers runs until ctx ends.
func (s *Sweeper) RemoveLeftovers(ctx context.Context) {
	var scans sync.WaitGroup
	defer scans.Wait()
	scans.Go(func() {
		// A clean handover has ended the predecessor's repeated scans. Segments are few, so look for them once more.
		if s.Leftovers.scans.Load() == 0 {
			s.removeSegments(ctx)
		}
		repeatScan(ctx, &s.Leftovers.scans, s.scanLeftovers)
	})
	// The scan of pages can take days, and must not delay the release of claims.
	scans.Go(func() { repeatScan(ctx, &s.Leftovers.pageScans, s.removePages) })
	reclaiming := task.New(ctx, nil, task.Spec{Name: "releasing keys of failed transactions", Impact: task.Warns})
	for sleep.For(ctx, leftoversEvery) {
		reclaiming.Report(s.reclaimDoubted(ctx))
	}
}

// repeatScan runs a scan after each request, and then at growing intervals, until ctx ends.
func repeatScan(ctx context.Context, requests *atomic.Int64, scan func(context.Context) storage.ScanResult) {
	intervals := sleep.Backoff{First: maxRescan, Max: maxRescan}
	scans := 0 // since the last request
	next := time.Now().Add(maxRescan)
	for {
		requested := requests.Load()
		if requested > 0 {
			intervals.First = minRescan
			scans = 0
			next = time.Now()
		}
		if !time.Now().Before(next) {
			result := scan(ctx)
			if !result.Finished {
				return
			}
			requests.Add(-requested)
			rest := min(rescanRest*result.Took, maxRescan)
			next = time.Now().Add(max(intervals.Delay(scans), rest))
			scans++
		}
		if !sleep.For(ctx, leftoversEvery) {
			return
		}
	}
}

// reclaimDoubted claims the doubted keys, so that they are released. A key stays doubted until that succeeds.
func (s *Sweeper) reclaimDoubted(ctx context.Context) (failure error) {
	s.Leftovers.claimErr.Store(nil)
	for keys := range slices.Chunk(s.Leftovers.doubtedKeys(), touchAtOnce) {
		_, err := s.do(ctx, format.ReclaimProgram, keys...)
		failure = cmp.Or(failure, err)
	}
	if err := s.Leftovers.claimErr.Load(); err != nil {
		return *err
	}
	return failure
}

// scanLeftovers scans once for each kind of leftover other than pages.
func (s *Sweeper) scanLeftovers(ctx context.Context) storage.ScanResult {
	var total storage.ScanResult
	scans := []func(context.Context) storage.ScanResult{
		s.removeSegments, s.releaseClientKeys, s.releaseStagingKeys, s.checkTrees,
	}
	for _, scan := range scans {
		part := scan(ctx)
		if !part.Finished {
			return total
		}
		total.Took += part.Took
	}
	total.Finished = true
	return total
}

// removeSegments deletes the segments of earlier executors that the journal did not refer to.
func (s *Sweeper) removeSegments(ctx context.Context) storage.ScanResult {
	return s.cfg.Store.Scan(ctx, storage.InternalKeys(format.SegmentPrefix, false), func(segments []node.Listed) error {
		var ops []kv.Op
		for i := range segments {
			if key := segments[i].Key; s.isStraySegment(key) {
				ops = append(ops, opkind.NewBlind(kv.Delete, kv.Entry{Key: key}))
			}
		}
		return storage.FirstError(s.cfg.Store.DoAll(ctx, ops))
	})
}

func (s *Sweeper) isStraySegment(key []byte) bool {
	epoch, number, ok := format.SplitSegmentKey(key)
	if !ok || claim.Marked(number) != s.cfg.Journal || epoch >= s.epoch {
		return false
	}
	return !slices.ContainsFunc(s.inherited, func(span format.Span) bool { return span.Contains(epoch, number) })
}

// checkTrees makes the sweeper poll all stored trees.
func (s *Sweeper) checkTrees(ctx context.Context) storage.ScanResult {
	return s.loadTrees(ctx, checkOthers)
}

// removePages deletes the pages that belong to no tree.
func (s *Sweeper) removePages(ctx context.Context) storage.ScanResult {
	return s.cfg.Store.Scan(ctx, storage.InternalKeys(format.PagePrefix, false), func(entries []node.Listed) error {
		if len(entries) == 0 {
			return nil
		}
		keys := make([][]byte, len(entries))
		for i := range entries {
			keys[i] = entries[i].Key
		}
		_, err := s.do(ctx, format.StrayProgram, keys...)
		return err
	})
}
