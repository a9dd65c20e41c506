package bulk

import (
	"errors"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// seedTally counts the records of a seed that are missing although no client is known to have written their keys. It is
// safe for concurrent use.
type seedTally struct {
	replica *replica.Replica
	cache   evict.Cache // nil without an eviction policy

	doubtful atomic.Int64 // the records that were refused because their keys may have been deleted
	// stored counts the acknowledged records by database.
	stored [namespace.Internal + 1]atomic.Int64
}

// note counts the result of writing a record.
func (t *seedTally) note(record *kv.Entry, result *kv.Result) {
	switch {
	case result.Err == nil:
		t.noteStored(record.Key)
	case errors.Is(result.Err, kv.ErrPrecondition):
		t.noteRefusal(record, &result.Entry)
	}
}

func (t *seedTally) noteStored(key []byte) { t.stored[namespace.Of(key)].Add(1) }

// flushed returns how many acknowledged records are in databases that were flushed after since, the Version.Time at
// which the load began. Such a flush also hides the records that arrive later, because their versions are older.
func (t *seedTally) flushed(times replica.FlushTimes, since uint64) (records int64) {
	for db, at := range times {
		if at > since {
			records += t.stored[db].Load()
		}
	}
	return records
}

// noteRefusal counts a refused record as doubtful if found, the entry of its key, shows no write.
func (t *seedTally) noteRefusal(record, found *kv.Entry) {
	if replica.Missing(found) && !t.countsAsEvicted(record, found) {
		t.doubtful.Add(1)
	}
}

// countsAsEvicted reports whether only an eviction explains a refusal, and the cache could have evicted the record anyway.
func (t *seedTally) countsAsEvicted(record, found *kv.Entry) bool {
	if t.cache == nil || !t.cache.Policy().Scope().Includes(record) {
		return false
	}
	foundFlush := !found.Version.IsZero() && !found.Version.Written()
	flushes := t.replica.FlushTimes() // An eviction floor can hide a flush from found.
	return !foundFlush && !flushes.Covers(record.Key, kv.Version{}) && t.replica.PurgedBelow(record.Key) == 0
}
