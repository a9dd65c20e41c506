package keycount

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/census"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/ring"
)

const (
	// slotRounds is how often the replicas are asked while writes in flight make them differ.
	slotRounds = 3
	// claimsAtOnce bounds the memory of the values of claimed keys.
	claimsAtOnce = 32
)

// ClaimReader reads the stored keys that transactions have claimed.
type ClaimReader interface {
	// HasExecutor reports whether ReadClaimed may be called.
	HasExecutor() bool
	// ReadClaimed returns a result for each key.
	ReadClaimed(ctx context.Context, keys ...[]byte) []kv.Result
}

// SlotCounter counts the keys in a range of hash slots. It is safe for concurrent use.
type SlotCounter struct {
	Self   *member.Self
	Claims ClaimReader
	member.Broadcaster[census.SlotRequest, census.SlotCounts]
}

// Count returns what a listing of database 0 would find, or ErrCounting if the replicas of a partition differ.
func (c *SlotCounter) Count(ctx context.Context, slots keyhash.SlotRange) (KeyCount, error) {
	s, err := c.Self.ClientState()
	if err != nil {
		return KeyCount{}, err
	}
	req := census.SlotRequest{Ring: s.Version(), Read: s.Read.Version(), Slots: slots}
	enough := func(answers map[uint64]census.SlotCounts) bool { return member.EveryQuorum(s, answers, false) }
	sum := slotSum{settled: make([]bool, s.Read.Partitions())}
	for range slotRounds {
		answers, err := c.Broadcast(ctx, c.Self, s, req, enough)
		if err != nil {
			return KeyCount{}, err
		}
		sum.add(s.Read, answers)
		if sum.size.Agreed {
			return c.addClaimed(ctx, sum.size, sum.claimed)
		}
	}
	return KeyCount{}, ErrCounting
}

// slotSum adds up the partitions in which a majority of the replicas has counted the same keys.
type slotSum struct {
	settled []bool
	size    KeyCount
	claimed [][]byte
}

func (sum *slotSum) add(r *ring.Ring, answers map[uint64]census.SlotCounts) {
	var flushed uint64
	for _, a := range answers {
		flushed = max(flushed, a.Flushed)
	}
	tallies := make([][]census.Tally, len(r.Members()))
	claimed := make([]map[int][][]byte, len(r.Members()))
	for i, m := range r.Members() {
		if a, answered := answers[m.Storage]; answered && a.Flushed == flushed {
			tallies[i] = a.Tallies(r.Partitions())
			claimed[i] = a.Claimed
		}
	}
	var votes []census.Tally
	for p, settled := range sum.settled {
		votes = votes[:0]
		for _, i := range r.Replicas(p) {
			if tallies[i] != nil {
				votes = append(votes, tallies[i][p])
			}
		}
		winner, support := mostCommon(votes)
		if settled || support < r.Majority(p) {
			continue
		}
		sum.settled[p] = true
		sum.size.Keys += int64(winner.Keys)
		sum.size.Expiring += int64(winner.Expiring)
		for _, i := range r.Replicas(p) {
			if tallies[i] != nil && tallies[i][p] == winner { // Another's claims may be keys that winner has counted.
				sum.claimed = append(sum.claimed, claimed[i][p]...)
			}
		}
	}
	sum.size.Agreed = !slices.Contains(sum.settled, false)
}

// addClaimed adds those of some claimed keys that exist. The keys may repeat.
func (c *SlotCounter) addClaimed(ctx context.Context, size KeyCount, keys [][]byte) (KeyCount, error) {
	if len(keys) > 0 && !c.Claims.HasExecutor() {
		return KeyCount{}, ErrCounting
	}
	slices.SortFunc(keys, bytes.Compare)
	for part := range slices.Chunk(slices.CompactFunc(keys, bytes.Equal), claimsAtOnce) {
		for _, found := range c.Claims.ReadClaimed(ctx, part...) {
			if errors.Is(found.Err, kv.ErrNotFound) {
				continue
			}
			if found.Err != nil {
				return KeyCount{}, found.Err
			}
			size.Keys++
			if found.Entry.Expires != 0 {
				size.Expiring++
			}
		}
	}
	return size, nil
}
