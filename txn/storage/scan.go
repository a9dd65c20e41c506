package storage

import (
	"context"
	"errors"
	"time"

	"golang.org/x/time/rate"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/task"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
)

// scanRate is how many bytes of the pages of trees a node lists per second.
const scanRate = 2 << 20

// NewPace returns a value for Store.Pace.
func NewPace() *rate.Limiter { return rate.NewLimiter(scanRate, scanRate) }

// ScanResult describes a scan.
type ScanResult struct {
	// Finished is set unless the scan's context has ended first.
	Finished bool
	// Took leaves out the attempts that have failed, so that an outage does not make a scan look expensive. It also
	// leaves out the waits for Store.Pace.
	Took time.Duration
}

// InternalKeys returns the request that lists the internal keys with a stored prefix.
func InternalKeys(prefix []byte, values bool) node.ListRequest {
	return node.ListRequest{DB: int(namespace.Internal), Prefix: namespace.ClientKey(prefix), Values: values}
}

// Scan lists the whole cluster at a gentle pace, and visits the entries a page at a time, with their stored keys.
// It repeats a page after an error.
func (s *Store) Scan(ctx context.Context, req node.ListRequest, visit func([]node.Listed) error) ScanResult {
	var result ScanResult
	req.Limit = 1000
	scanning := task.New(ctx, nil, task.Spec{Name: "the search for leftovers of transactions", Impact: task.Warns})
	defer scanning.Report(nil)
	for wait := time.Duration(0); sleep.For(ctx, wait); {
		began := time.Now()
		listing, cancel := context.WithTimeout(ctx, timeout)
		page, err := s.Node.List(listing, req)
		cancel()
		wait = 3 * time.Since(began)
		for i := range page.Entries {
			e := &page.Entries[i]
			e.Key = StoredKey(e)
		}
		owed := s.charge(page.Entries)
		if err == nil {
			err = visit(page.Entries)
		}
		scanning.Report(err)
		switch {
		case errors.Is(err, kv.ErrNoScan), err == nil && page.Complete:
			result.Took += time.Since(began)
			result.Finished = true
			return result
		case err != nil:
			wait = time.Second
		default:
			result.Took += time.Since(began) + wait
			req.Cursor = page.Cursor
			wait = max(wait, owed)
		}
	}
	return result
}

// charge returns how long a scan must wait after it has listed entries, which have their stored keys.
func (s *Store) charge(entries []node.Listed) (wait time.Duration) {
	if s.Pace == nil {
		return 0
	}
	size := 0
	for i := range entries {
		if e := &entries[i]; format.IsPageKey(e.Key) {
			size += len(e.Key) + e.Size
		}
	}
	for ; size > 0; size -= scanRate {
		wait = s.Pace.ReserveN(time.Now(), min(size, scanRate)).Delay()
	}
	return wait
}

// StoredKey returns the stored key of a listed entry.
func StoredKey(e *node.Listed) []byte { return namespace.ID(e.DB).Key(e.Key) }
