package bulk

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/internal/store/skew"
	"github.com/thunderdb/thunderdb/internal/vocab/datafile"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/replica"
)

// A seed's records are written by these rules, whether a load is the first or continues another:
//
//  1. A record is stored only if its key has never been written. A tombstone counts as a write, and so does a
//     flush, purge or eviction that may have removed one (opkind.MakeInitial).
//  2. Its version is older than that of any write in flight, which therefore wins. This needs no Paxos, whose
//     interrupted rounds would leave tombstones.
//  3. The versions of all seeds of a cluster have the same Node, and a record replaces an earlier one with that Node.
//     So the last record of a key wins, and an edited file replaces what its interrupted predecessor has stored.
//  4. A large collection is stored by a transaction, which chooses the version. Such records are left to a second pass,
//     which stores only those that are the last of their key.
//  5. Reading every key would double the cost. If the cluster was empty when the load began, every client's entry is
//     newer than the records, so the replicas apply rule 1 by themselves. Only a record that they refuse is sent again with a read.
//  6. Replicas may acknowledge a record that a flush hides. So the load ends by asking for flushes (seed_tally.go).

// backdatePatience is how long a seed waits until it may use old versions. That takes skew.CommitLag after a replica has
// restarted with a promise floor.
const backdatePatience = time.Minute

var errCannotBackdate = errors.New("the replicas accept no initial data; check that their stores have space and their clocks agree")

// seedWriter stores one seed.
type seedWriter struct {
	load    *Load
	now     func() int64
	version kv.Version       // of the last record
	large   map[string]int64 // the keys whose last record is a large collection, with its line
}

// seedStart describes the cluster at the start of a load.
type seedStart struct {
	at    int64 // in Unix milliseconds
	empty bool  // At some point since then, all members were unused.
}

// writeSeed stores a seed with a number of records. It fails if any of them may be missing.
func (s *Seeder) writeSeed(ctx context.Context, seed Seed, records int64) (SeedResult, error) {
	start, err := s.begin(ctx, seed.ID)
	if err != nil {
		return SeedResult{}, err
	}
	tally := &seedTally{replica: s.Replica, cache: evict.CacheOf(s.Loader.store)}
	var firstFailure atomic.Pointer[Failure]
	load := s.Loader.Start(ctx, func(f Failure) {
		firstFailure.CompareAndSwap(nil, &f)
		seed.Report(f)
	})
	load.seed = tally
	load.unread.Store(start.empty)
	s.progress.Store(&seedProgress{load: load, records: records})
	cluster := fnv.New64()
	_, _ = cluster.Write([]byte(s.Self.Cluster())) // It cannot fail.
	w := seedWriter{load: load, now: s.Now, version: kv.Version{Node: cluster.Sum64()}, large: map[string]int64{}}
	w.version.Time = backdated(start.at)

	err = seed.Read(w.addSmall)
	if len(w.large) > 0 && err == nil {
		load.drain()
		err = seed.Read(w.addLarge)
	}
	err = errors.Join(err, load.Close())

	result := SeedResult{Stored: load.Stored(), Failed: load.Failed() + tally.doubtful.Load()}
	if err != nil {
		return result, err
	}
	if f := firstFailure.Load(); f != nil {
		return result, fmt.Errorf("%d of %d records could not be stored, such as that in line %d: %w", result.Failed, records, f.Line, f.Err)
	}
	flushes, err := s.clusterFlushes(ctx)
	if err != nil {
		return result, err
	}
	flushed := tally.flushed(flushes, backdated(start.at))
	result.Stored -= flushed
	result.Failed += flushed
	if result.Failed > 0 {
		return result, fmt.Errorf("%d of %d records were left out, because %w", result.Failed, records, datafile.ErrIncomplete)
	}
	return result, nil
}

// clusterFlushes returns the flushes that any node knows of. This node may have missed a recent one.
func (s *Seeder) clusterFlushes(ctx context.Context) (replica.FlushTimes, error) {
	round, err := s.shareWithMajority(ctx)
	times := s.Replica.FlushTimes()
	for _, answer := range round.answers {
		times.Merge(answer.Flushes[:])
	}
	return times, err
}

// backdated returns a Version.Time below that of every write which commits after a time.
func backdated(at int64) uint64 { return kv.Reading(at - skew.CommitLag.Milliseconds()) }

// addSmall queues a record, or notes that it is a large collection.
func (w *seedWriter) addSmall(record Record) error {
	if err := w.load.check(); err != nil {
		return err
	}
	if record.Store != nil {
		w.large[string(record.Key)] = record.Line
		return nil
	}
	delete(w.large, string(record.Key))
	if err := w.advance(); err != nil {
		return err
	}
	record.Create = true
	record.Version = w.version
	return w.load.enqueue(&record)
}

// advance chooses the version of the next record.
func (w *seedWriter) advance() error {
	w.version.Time++
	for waited := time.Duration(0); !w.load.mayBackdate(w.version); waited += seedRetry {
		if waited > backdatePatience {
			return errCannotBackdate
		}
		if !sleep.For(w.load.wanted, seedRetry) {
			return w.load.interruption()
		}
		w.load.unread.Store(false)
		w.version.Time = max(w.version.Time, backdated(w.now()))
	}
	return nil
}

// addLarge applies rule 4.
func (w *seedWriter) addLarge(record Record) error {
	if err := w.load.check(); err != nil {
		return err
	}
	if line, ok := w.large[string(record.Key)]; !ok || line != record.Line {
		return nil
	}
	last, err := w.lastWrite(record.Key)
	switch {
	case err != nil:
	case replica.Missing(&last):
		err = record.Store(w.load.ctx, opkind.NeverWritten())
	case last.Version.Node == w.version.Node:
		err = record.Store(w.load.ctx, &kv.Condition{Matches: true, Match: []kv.Version{last.Version}, Tombstones: true})
	default:
		return nil
	}
	if errors.Is(err, kv.ErrPrecondition) {
		if last, err = w.lastWrite(record.Key); err == nil {
			w.load.seed.noteRefusal(&kv.Entry{Key: record.Key, Expires: record.Expires}, &last)
			return nil
		}
	}
	if err != nil {
		w.load.fail(Failure{Line: record.Line, Err: err})
		return nil
	}
	w.load.stored.Add(1)
	w.load.seed.noteStored(record.Key)
	return nil
}

// lastWrite returns a key's entry or tombstone, without its value.
func (w *seedWriter) lastWrite(key []byte) (kv.Entry, error) {
	ctx, cancel := context.WithTimeout(w.load.ctx, w.load.loader.self.Timeout)
	defer cancel()
	read := opkind.NewRead(key, false)
	read.If = &kv.Condition{Tombstones: true}
	found := w.load.loader.writer.DoAll(ctx, []kv.Op{read})[0]
	if errors.Is(found.Err, kv.ErrNotFound) {
		return found.Entry, nil
	}
	return found.Entry, found.Err
}

// writeInitial is write for a seed's records. It leaves the failed ones in the form that reads the key.
func (l *Load) writeInitial(ops []kv.Op, results []kv.Result) attempt {
	unread := l.unread.Load()
	for i := range ops {
		opkind.MakeInitial(&ops[i], unread)
	}
	sent := l.write(ops, results)
	if !unread {
		return sent
	}
	var indexes []int
	var again []kv.Op
	for i := range ops {
		if results[i].Err != nil {
			opkind.MakeInitial(&ops[i], false)
			indexes = append(indexes, i)
			again = append(again, ops[i])
		}
	}
	for at := 0; at < len(again); at += batchRecords {
		chunk := again[at:min(at+batchRecords, len(again))]
		answers := make([]kv.Result, len(chunk))
		sent = l.write(chunk, answers)
		for i := range answers {
			results[indexes[at+i]] = answers[i]
		}
	}
	return sent
}
