package bulk

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"hash/maphash"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/kv"
)

var errSeedPurged = errors.New("tombstones were purged since a load of this file was interrupted, and finishing it could restore deleted keys: " +
	"run `thunderdb import` to load it anyway")

// seedResume finishes an interrupted load. It reads each key, and writes it by compare-and-swap
// only if its entry or tombstone is older than the cutoff.
type seedResume struct {
	seeder *Seeder
	report func(Failure)
	mark   seedMark
	salt   maphash.Seed
	// lastLine has the last line of each key that has a large collection, by its hash.
	lastLine map[uint64]int64

	batch  []seedRecord
	bytes  int
	result SeedResult
	stop   context.CancelCauseFunc
}

// seedRecord is the last record of a key in the file.
type seedRecord struct {
	Record
	// earlier holds hashes of the key's previous values in the file. The interrupted load may have
	// stopped at one of them.
	earlier []uint64
}

func (s *Seeder) resumeSeed(ctx context.Context, seed SeedFile, mark seedMark) (SeedResult, error) {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	r := seedResume{seeder: s, report: seed.Report, mark: mark, stop: stop, salt: maphash.MakeSeed(), lastLine: map[uint64]int64{}}
	repeated, err := r.repeatedKeys(ctx, seed)
	if err != nil {
		return r.result, err
	}
	last := map[string]seedRecord{}
	err = seed.Read(func(rec Record) error {
		rec.Key, rec.Value = bytes.Clone(rec.Key), bytes.Clone(rec.Value)
		if rec.Store != nil { // it cannot wait for a batch
			if r.lastLine[r.hash(rec.Key)] == rec.Line {
				delete(last, string(rec.Key))
				r.add(ctx, seedRecord{Record: rec})
				r.flush(ctx)
			}
			return context.Cause(ctx)
		}
		if !repeated[r.hash(rec.Key)] {
			r.add(ctx, seedRecord{Record: rec})
			return context.Cause(ctx)
		}
		next, seen := last[string(rec.Key)]
		if seen {
			next.earlier = append(next.earlier, r.hash(next.Value))
		}
		next.Record = rec
		last[string(rec.Key)] = next
		return context.Cause(ctx)
	})
	if err != nil {
		return r.result, err
	}
	for _, rec := range last {
		r.add(ctx, rec)
	}
	r.flush(ctx)
	return r.result, context.Cause(ctx)
}

func (r *seedResume) hash(b []byte) uint64 { return maphash.Bytes(r.salt, b) }

// repeatedKeys returns the hashes of the keys that occur more than once. It needs 8 bytes per record.
func (r *seedResume) repeatedKeys(ctx context.Context, seed SeedFile) (map[uint64]bool, error) {
	var all []uint64
	err := seed.Read(func(rec Record) error {
		hash := r.hash(rec.Key)
		all = append(all, hash)
		if rec.Store != nil || r.lastLine[hash] != 0 {
			r.lastLine[hash] = rec.Line
		}
		return ctx.Err()
	})
	slices.Sort(all)
	repeated := map[uint64]bool{}
	for i := 1; i < len(all); i++ {
		if all[i] == all[i-1] {
			repeated[all[i]] = true
		}
	}
	return repeated, err
}

func (r *seedResume) add(ctx context.Context, rec seedRecord) {
	r.batch = append(r.batch, rec)
	if r.bytes += len(rec.Key) + len(rec.Value); r.bytes >= batchBytes || len(r.batch) == batchRecords {
		r.flush(ctx)
	}
}

func (r *seedResume) flush(ctx context.Context) {
	batch := r.batch
	r.batch, r.bytes = nil, 0
	if ctx.Err() != nil {
		return
	}
	reads := make([]kv.Op, len(batch))
	for i := range batch {
		reads[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: batch[i].Key}}
	}
	var writes []kv.Op
	var records []*seedRecord
	replies := r.seeder.Keyspace.DoAll(ctx, reads)
	older := r.beforeCutoff(ctx, reads, replies)
	for i, found := range replies {
		rec, live := &batch[i], found.Err == nil
		switch {
		case !live && !errors.Is(found.Err, kv.ErrNotFound):
			r.fail(rec.Line, found.Err)
		case older[i], live && slices.Contains(rec.earlier, r.hash(found.Entry.Value)):
			unchanged := &kv.Condition{NoneMatchAny: true}
			if live {
				unchanged = &kv.Condition{Matches: true, Match: []kv.Version{found.Entry.Version}}
			}
			entry := kv.Entry{Key: rec.Key, Value: rec.Value, ContentType: rec.ContentType, Expires: rec.Expires}
			writes, records = append(writes, kv.Op{Verb: kv.Put, Entry: entry, If: unchanged}), append(records, rec)
		}
	}
	if len(writes) == 0 {
		return
	}
	// A majority of a partition's replicas raise their GC threshold before a purge.
	if cluster, err := r.seeder.Retention.Cluster(ctx); cluster.Threshold > r.mark.Started || err != nil {
		r.stop(cmp.Or(err, errSeedPurged))
		return
	}
	if last := len(writes) - 1; records[last].Store != nil { // such a record ends its batch
		r.count(records[last].Line, records[last].Store(ctx, writes[last].If))
		writes = writes[:last]
	}
	for i, written := range r.seeder.Keyspace.DoAll(ctx, writes) {
		r.count(records[i].Line, written.Err)
	}
}

// beforeCutoff reports which of the keys that were read have not been written since the load started. A
// transaction backdates its versions, so just below the cutoff the stored entry decides. If that cannot be
// read, the reply gets the error.
func (r *seedResume) beforeCutoff(ctx context.Context, reads []kv.Op, replies []kv.Result) []bool {
	older := make([]bool, len(replies))
	var doubtful []int
	var again []kv.Op
	for i := range replies {
		v := replies[i].Entry.Version
		older[i] = v.IsZero() || v.Time < r.mark.Cutoff
		if older[i] && v.Written() && v.Time+kv.Reading(skew.TxnLag.Milliseconds()) >= r.mark.Cutoff {
			doubtful, again = append(doubtful, i), append(again, opkind.NewRead(reads[i].Key, false))
		}
	}
	for at, stored := range r.seeder.Keyspace.DoStored(ctx, again) {
		if stored.Err != nil && !errors.Is(stored.Err, kv.ErrNotFound) {
			replies[doubtful[at]].Err = stored.Err
		}
		older[doubtful[at]] = !claim.Is(&stored.Entry) && stored.Entry.Version.Time < r.mark.Cutoff
	}
	return older
}

// count records the outcome of a write.
func (r *seedResume) count(line int64, err error) {
	if err == nil {
		r.result.Stored++
	} else if !errors.Is(err, kv.ErrPrecondition) {
		r.fail(line, err)
	}
}

func (r *seedResume) fail(line int64, err error) {
	r.result.Failed++
	r.report(Failure{Line: line, Err: err})
}
