// Package handoff records which replicas have missed which entries. Hints are best effort: a
// crash, a failing disk or a limit can lose them, and anti-entropy then repairs the replica.
//
// Deprecated: Nodes use package [github.com/thunderdb/thunderdb/node/hints].
package handoff

import (
	"bytes"
	"cmp"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/kv"
)

// Overhead is the number of bytes that each hint counts for, in addition to its key.
const Overhead = 144

const (
	batchSize = 500
	fileName  = "hints.gob"
)

// Config configures a [Log]. The zero value is ready to use.
type Config struct {
	Dir       string           // directory for a snapshot of the hints; "" keeps them in memory only
	MaxBytes  int64            // limit for all hints; 64 MiB by default
	MaxAge    time.Duration    // how long a hint is kept; 3 hours by default
	SyncEvery time.Duration    // pause between snapshots while hints change; 100 ms by default
	Now       func() time.Time // time.Now by default
	Logger    hclog.Logger     // receives disk errors; may be nil
}

// Hint says that a target has missed a version of a key.
type Hint struct {
	Partition int
	Key       []byte
	Version   kv.Version
}

type record struct {
	Hint
	Target uint64
	Added  time.Time
	seq    uint64 // order of insertion
}

// Log holds the newest hint for each target and key. It is safe for concurrent use.
type Log struct {
	cfg Config

	mu                    sync.Mutex // guards the fields below
	targets               map[uint64]map[string]record
	changes               uint64
	count, bytes, dropped int64
}

// Open returns a Log with the hints that were saved in cfg.Dir. A damaged snapshot is logged
// and skipped.
func Open(cfg Config) (*Log, error) {
	if cfg.MaxBytes < 0 || cfg.MaxAge < 0 || cfg.SyncEvery < 0 {
		return nil, errors.New("open hints: a limit is negative")
	}
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, 64<<20)
	cfg.MaxAge = cmp.Or(cfg.MaxAge, 3*time.Hour)
	cfg.SyncEvery = cmp.Or(cfg.SyncEvery, 100*time.Millisecond)
	if cfg.Logger == nil {
		cfg.Logger = hclog.NewNullLogger()
	}
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	l := &Log{cfg: cfg, targets: map[uint64]map[string]record{}}
	if cfg.Dir == "" {
		return l, nil
	}
	if err := os.MkdirAll(cfg.Dir, 0o700); err != nil {
		return nil, fmt.Errorf("open hints: %w", err)
	}
	if err := l.load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Logger.Error("cannot read the saved hints; starting without them", "dir", cfg.Dir, "error", err)
	}
	return l, nil
}

// Add records that target has missed version v of key, unless a hint at least as new exists.
func (l *Log) Add(target uint64, partition int, key []byte, v kv.Version) {
	l.put(record{Hint: Hint{partition, bytes.Clone(key), v}, Target: target, Added: l.cfg.Now()})
}

func (l *Log) put(r record) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if old, ok := l.targets[r.Target][string(r.Key)]; ok {
		if r.Version.Compare(old.Version) <= 0 {
			return
		}
		l.remove(old)
	}
	size := int64(len(r.Key)) + Overhead
	if l.bytes+size > l.cfg.MaxBytes {
		l.dropped++
		return
	}
	if l.targets[r.Target] == nil {
		l.targets[r.Target] = map[string]record{}
	}
	l.changes, l.count, l.bytes = l.changes+1, l.count+1, l.bytes+size
	r.seq = l.changes
	l.targets[r.Target][string(r.Key)] = r
}

// remove deletes r unless it was replaced. The caller holds l.mu.
func (l *Log) remove(r record) {
	held := l.targets[r.Target]
	if held[string(r.Key)].seq != r.seq {
		return
	}
	delete(held, string(r.Key))
	if len(held) == 0 {
		delete(l.targets, r.Target)
	}
	l.changes, l.count, l.bytes = l.changes+1, l.count-1, l.bytes-int64(len(r.Key))-Overhead
}

// expire removes hints older than MaxAge and returns the number of changes so far.
func (l *Log) expire() uint64 {
	oldest := l.cfg.Now().Add(-l.cfg.MaxAge)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, held := range l.targets {
		for _, r := range held {
			if r.Added.Before(oldest) {
				l.remove(r)
			}
		}
	}
	return l.changes
}

// records returns the hints for targets, oldest first.
func (l *Log) records(targets ...uint64) (all []record) {
	l.mu.Lock()
	for _, target := range targets {
		all = slices.AppendSeq(all, maps.Values(l.targets[target]))
	}
	l.mu.Unlock()
	slices.SortFunc(all, func(a, b record) int { return cmp.Compare(a.seq, b.seq) })
	return all
}

// Drop removes all hints for target.
func (l *Log) Drop(target uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.targets[target] {
		l.remove(r)
	}
}

// Count returns the number of hints.
func (l *Log) Count() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.count
}

// Dropped returns the number of hints rejected because of MaxBytes.
func (l *Log) Dropped() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.dropped
}

// Targets returns the targets that have hints, in ascending order.
func (l *Log) Targets() []uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Sorted(maps.Keys(l.targets))
}

// Replay passes target's current hints to send, oldest first, in batches of up to 500. It removes
// batch[i] if done[i] is true, even if send also fails, and stops at the first error.
func (l *Log) Replay(ctx context.Context, target uint64, send func(ctx context.Context, batch []Hint) (done []bool, err error)) error {
	l.expire()
	for records := range slices.Chunk(l.records(target), batchSize) {
		if ctx.Err() != nil {
			break
		}
		batch := make([]Hint, len(records))
		for i, r := range records {
			batch[i] = Hint{r.Partition, bytes.Clone(r.Key), r.Version}
		}
		done, err := send(ctx, batch)
		l.mu.Lock()
		for i := range min(len(done), len(records)) {
			if done[i] {
				l.remove(records[i])
			}
		}
		l.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

// Run expires and saves hints until ctx is canceled, saves once more and returns nil. A failed
// save is logged and retried.
func (l *Log) Run(ctx context.Context) error {
	var saved uint64
	for failing, last := false, false; !last; {
		last = !sleep.For(ctx, l.cfg.SyncEvery)
		if changes := l.expire(); l.cfg.Dir != "" && changes != saved {
			err := l.save()
			if err == nil {
				saved = changes
			} else if !failing {
				l.cfg.Logger.Warn("cannot save hints; keeping them in memory", "error", err)
			}
			failing = err != nil
		}
	}
	return nil
}

func (l *Log) save() error {
	path := filepath.Join(l.cfg.Dir, fileName)
	f, err := os.Create(path + ".tmp")
	if err != nil {
		return err
	}
	if err := errors.Join(gob.NewEncoder(f).Encode(l.records(l.Targets()...)), f.Sync(), f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), path)
}

func (l *Log) load() error {
	data, err := os.ReadFile(filepath.Join(l.cfg.Dir, fileName))
	if err != nil {
		return err
	}
	var saved []record
	if err := gob.NewDecoder(bytes.NewReader(data)).Decode(&saved); err != nil {
		return err
	}
	for _, r := range saved {
		l.put(r)
	}
	l.expire()
	return nil
}
