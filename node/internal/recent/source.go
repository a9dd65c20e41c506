package recent

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// maxKeys and maxKeyBytes bound the keys that a replica lists for a partition. A message that has reached
	// them takes no further partition.
	maxKeys     = 16384
	maxKeyBytes = 1 << 20
	// patience is the time after which a message takes no further partition.
	patience = 500 * time.Millisecond
)

// Config describes the local replica.
type Config struct {
	Partitions int
	// Summaries and Index are those of its store. Either may be nil.
	Summaries derived.Summaries
	Index     derived.Index
	// Now returns the time in Unix milliseconds.
	Now func() int64
	// EarlyTolerance is by how many milliseconds an entry may expire early without changing the digest.
	EarlyTolerance int64
	// Flushed reports whether a flush has removed an entry that is still stored.
	Flushed func(*kv.Entry) bool
	// List returns a page of a walk, and the key to continue with.
	List func(ctx context.Context, partition int, from []byte, values bool) ([]kv.Entry, []byte, error)
}

// Source is the local replica's part in comparisons. It is safe for concurrent use.
type Source struct {
	cfg       Config
	snapshots derived.Snapshotter
	turns     turns
}

// NewSource returns nil unless the store has snapshots and an index.
func NewSource(cfg Config) *Source {
	snapshots, ok := cfg.Summaries.(derived.Snapshotter)
	if !ok || cfg.Index == nil {
		return nil
	}
	return &Source{cfg: cfg, snapshots: snapshots}
}

// Answer serves a request of another replica.
func (s *Source) Answer(ctx context.Context, req Request) (Reply, error) {
	partitions := req.partitions()
	for _, p := range partitions {
		if p < 0 || p >= s.cfg.Partitions {
			return Reply{}, fmt.Errorf("no partition %d among %d", p, s.cfg.Partitions)
		}
	}
	switch {
	case req.Turn != nil:
		return Reply{Granted: s.turns.serve(*req.Turn)}, nil
	case req.List != nil:
		return s.listBuckets(ctx, req.List)
	}
	var reply Reply
	err := s.snapshots.Snapshot(ctx, partitions, func(snapshot derived.Snapshot) error {
		size := messageSize{began: time.Now()}
		for i := range req.Probes {
			found, err := s.sample(ctx, snapshot, &req.Probes[i])
			if err != nil {
				return err
			}
			reply.Samples = append(reply.Samples, found)
			size.add(keysOf(found.Heads))
			if size.full() {
				break
			}
		}
		return nil
	})
	return reply, err
}

func (s *Source) listBuckets(ctx context.Context, req *listRequest) (Reply, error) {
	page, next, err := s.cfg.List(ctx, req.Partition, req.From, false)
	reply := Reply{Next: next}
	for i := range page {
		if req.Buckets.Has(page[i].Key) {
			reply.Page = append(reply.Page, headOf(&page[i]))
		}
	}
	return reply, err
}

func (s *Source) sample(ctx context.Context, snapshot derived.Snapshot, p *probe) (sample, error) {
	digest := s.digest(snapshot, p.Partition)
	if digest == nil {
		return sample{}, nil
	}
	keys, listed, err := s.list(ctx, p)
	found := sample{listing: listed, Digest: digest}
	if err != nil || listed.Overflow {
		return found, err
	}
	found.Heads, err = s.lookUp(ctx, snapshot, append(keys, p.Keys...))
	return found, err
}

// digest returns a partition's digest, or nil. A summary does not distinguish a value from the tombstone that it has
// become too early, so it proves nothing while there may be one.
func (s *Source) digest(snapshot derived.Snapshot, partition int) *[derived.Buckets]uint64 {
	held, ok := snapshot.Summary(partition)
	if !ok || held.LatestEnded > s.cfg.Now()+s.cfg.EarlyTolerance {
		return nil
	}
	return new(held.Buckets)
}

// list returns the recent keys that a probe selects. Versions only grow, so they include those of an earlier snapshot.
func (s *Source) list(ctx context.Context, p *probe) (keys [][]byte, listed listing, err error) {
	covered, ok := s.cfg.Index.CoveredSince()
	if !ok || p.Limit <= 0 {
		return nil, listing{Exhausted: !ok}, nil
	}
	listed.Exhausted = p.Since <= covered
	keyBytes := 0
	err = s.cfg.Index.ScanSince(ctx, p.Partition, nil, nil, max(p.Since, covered), func(e *kv.Entry) bool {
		listed.Read++
		if p.Buckets.Has(e.Key) {
			keys = append(keys, bytes.Clone(e.Key))
			keyBytes += len(e.Key)
		}
		listed.Overflow = listed.Read > min(p.Limit, maxKeys) || keyBytes > maxKeyBytes
		return !listed.Overflow
	})
	if err != nil && !errors.Is(err, derived.ErrNotCovered) {
		return nil, listed, fmt.Errorf("list the recent keys of partition %d: %w", p.Partition, err)
	}
	return keys, listed, nil
}

// lookUp returns the entries that a snapshot has for keys, sorted and without duplicates. It reorders keys.
func (s *Source) lookUp(ctx context.Context, snapshot derived.Snapshot, keys [][]byte) ([]head, error) {
	slices.SortFunc(keys, bytes.Compare)
	var heads []head
	for _, key := range slices.CompactFunc(keys, bytes.Equal) {
		e, err := snapshot.Entry(ctx, key)
		if errors.Is(err, kv.ErrNotFound) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("read %q: %w", key, err)
		}
		h := headOf(&e)
		h.Flushed = s.cfg.Flushed(&e)
		heads = append(heads, h)
	}
	return heads, nil
}

func keysOf(heads []head) [][]byte {
	keys := make([][]byte, len(heads))
	for i := range heads {
		keys[i] = heads[i].Key
	}
	return keys
}

// messageSize measures a request or a reply while it is built.
type messageSize struct {
	began       time.Time
	keys, bytes int
}

func (m *messageSize) add(keys [][]byte) {
	m.keys += len(keys)
	for _, key := range keys {
		m.bytes += len(key)
	}
}

func (m *messageSize) full() bool {
	return m.keys >= maxKeys || m.bytes >= maxKeyBytes || time.Since(m.began) > patience
}
