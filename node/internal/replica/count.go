package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/peer"
)

// CountRequest asks a replica to count its keys. Ring and Read are the sender's ring versions; see peer.Call.
type CountRequest struct {
	Ring uint64 `json:"ring"`
	Read uint64 `json:"read"`
}

// CountAnswer has a replica's key counts.
type CountAnswer struct {
	// Encoded holds a countRecord for each partition and database that has keys.
	Encoded []byte     `json:"tallies"`
	Flushed FlushTimes `json:"flushed"`
	// Pending means that the replica is still scanning its store, and has no counts yet.
	Pending bool `json:"pending,omitempty"`
	// Damaged lists, in ascending order, the partitions that the replica cannot count.
	Damaged []int `json:"damaged,omitempty"`
}

// A countRecord is the partition, the database and the fields of a census.Tally, little-endian.
type countRecord [5]uint32

// countPatience is how long a count request waits for the scan before it returns CountAnswer.Pending.
const countPatience = 3 * time.Second

// Count counts the keys in this node's store.
func (r *Replica) Count(ctx context.Context, req CountRequest) (CountAnswer, error) {
	if r.census == nil {
		return CountAnswer{}, kv.ErrNoScan
	}
	s, err := r.beginScan(ctx, req.Ring, req.Read, 0, voter)
	if err != nil {
		return CountAnswer{}, err
	}
	defer s.Release()
	ctx, cancel := context.WithTimeout(ctx, countPatience)
	defer cancel()
	out := CountAnswer{Flushed: r.FlushTimes()}
	all, err := r.census.Count(ctx, r.clock.Now())
	out.Damaged = r.gate.Closed()
	var unreadable *census.UnreadableError
	switch {
	case err != nil && ctx.Err() != nil:
		out.Pending = true
		err = nil
	case errors.As(err, &unreadable):
		out.Damaged = slices.Compact(slices.Sorted(slices.Values(append(out.Damaged, unreadable.Partitions...))))
		err = nil
	}
	out.Encoded = make([]byte, 0, len(all)*binary.Size(countRecord{}))
	for p, tallies := range all {
		for db, t := range tallies {
			if t.Keys <= 0 {
				continue
			}
			for _, field := range (countRecord{uint32(p), uint32(db), uint32(t.Keys), uint32(max(0, t.Expiring)), t.Hash}) {
				out.Encoded = binary.LittleEndian.AppendUint32(out.Encoded, field)
			}
		}
	}
	return out, err
}

// SlotQuestion returns the result of [Replica.CountSlots].
const SlotQuestion peer.Question[census.SlotRequest, census.SlotCounts] = "count-slots"

// CountSlots counts the keys of a range of hash slots in this node's store.
func (r *Replica) CountSlots(ctx context.Context, req census.SlotRequest) (census.SlotCounts, error) {
	if r.census == nil {
		return census.SlotCounts{}, kv.ErrNoScan
	}
	s, err := r.beginScan(ctx, req.Ring, req.Read, 0, voter)
	if err != nil {
		return census.SlotCounts{}, err
	}
	defer s.Release()
	flushed := r.FlushTimes()[0]
	counts, err := r.census.CountSlots(ctx, req.Slots, r.clock.Now())
	if len(r.gate.Closed()) > 0 {
		return census.SlotCounts{}, damage.Errorf("%s cannot count its damaged partitions", r.name)
	}
	counts.Flushed = flushed
	return counts, err
}

// Each calls visit with the counts of each partition and database that has keys.
func (a *CountAnswer) Each(visit func(partition, db int, t census.Tally)) {
	var r countRecord
	for rest := a.Encoded; len(rest) >= 4*len(r); {
		for i := range r {
			r[i] = binary.LittleEndian.Uint32(rest)
			rest = rest[4:]
		}
		visit(int(r[0]), int(r[1]), census.Tally{Keys: int32(r[2]), Expiring: int32(r[3]), Hash: r[4]})
	}
}

// InternalEntries returns how many internal entries the store holds, not counting tombstones.
func (r *Replica) InternalEntries() int64 { return r.census.Internal() }
