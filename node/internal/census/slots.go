package census

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"

	"github.com/cespare/xxhash/v2"
	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
)

// SlotRequest asks a replica for SlotCounts. Ring and Read are the ring versions of a peer.Call.
type SlotRequest struct {
	Ring  uint64            `json:"ring"`
	Read  uint64            `json:"read"`
	Slots keyhash.SlotRange `json:"slots"`
}

// SlotCounts describes the live keys of database 0 in a range of hash slots.
type SlotCounts struct {
	// Encoded has the number and the Tally of each partition with such keys, as four little-endian integers.
	// The hashes also cover which keys have a TTL.
	Encoded []byte `json:"tallies"`
	// Claimed has, by partition, the stored keys that are not counted because only an executor knows their state.
	Claimed map[int][][]byte `json:"claimed,omitempty"`
	// Flushed is the time of the database's last flush, which the replica sets.
	Flushed uint64 `json:"flushed"`
}

// Tallies returns the tally of each partition.
func (s *SlotCounts) Tallies(partitions int) []Tally {
	const recordBytes = 16
	all := make([]Tally, partitions)
	for rest := s.Encoded; len(rest) >= recordBytes; rest = rest[recordBytes:] {
		field := func(i int) uint32 { return binary.LittleEndian.Uint32(rest[4*i:]) }
		if p := field(0); p < uint32(partitions) {
			all[p] = Tally{Keys: int32(field(1)), Expiring: int32(field(2)), Hash: field(3)}
		}
	}
	return all
}

func (s *SlotCounts) add(partition int, index *slotIndex, slots keyhash.SlotRange, now int64) {
	for _, key := range index.claimed {
		if slots.HasKey(namespace.ClientKey(key)) {
			s.Claimed[partition] = append(s.Claimed[partition], key)
		}
	}
	first, last := slots.Bounds()
	var t Tally
	for _, key := range index.keys {
		if slot := int(key.slot); slot < first || slot > last {
			continue
		}
		switch {
		case key.expires == 0:
			t.Keys++
			t.Hash += key.hash
		case key.expires > now:
			t.Keys++
			t.Expiring++
			t.Hash -= key.hash
		}
	}
	if t.Keys == 0 {
		return
	}
	for _, field := range [...]uint32{uint32(partition), uint32(t.Keys), uint32(t.Expiring), t.Hash} {
		s.Encoded = binary.LittleEndian.AppendUint32(s.Encoded, field)
	}
}

// slotIndex is the immutable result of scanning database 0 in one partition.
type slotIndex struct {
	changes uint32 // The index is valid while partition.changes has this value.
	keys    []slotKey
	claimed [][]byte
}

type slotKey struct {
	expires int64
	hash    uint32
	slot    uint16
}

// Claimed must follow each write of a claim, which a store may take for a mere overwrite.
func (c *Census) Claimed(index int) { c.update(index, func(*partition) {}) }

// CountSlots counts a range at now, in Unix milliseconds. It scans only the partitions that have changed since an
// earlier call. That takes 16 bytes for each key, so it is meant for small databases.
func (c *Census) CountSlots(ctx context.Context, slots keyhash.SlotRange, now int64) (SlotCounts, error) {
	indexes := make([]*slotIndex, len(c.partitions))
	scans, ctx := errgroup.WithContext(ctx)
	scans.SetLimit(remoteScans)
	for i := range indexes {
		index, valid := c.partitions[i].cachedSlots()
		indexes[i] = index
		if valid {
			continue
		}
		if s, built := c.summary(i); !built || s.Databases[0].Keys > 0 {
			scans.Go(func() error { return c.scanSlots(ctx, i, index) })
		}
	}
	if err := scans.Wait(); err != nil {
		return SlotCounts{}, err
	}
	counts := SlotCounts{Claimed: map[int][][]byte{}}
	for i, index := range indexes {
		if index != nil {
			counts.add(i, index, slots, now)
		}
	}
	return counts, nil
}

// cachedSlots returns a valid index, which is nil if there are no keys, or a new one for scanSlots.
func (p *partition) cachedSlots() (index *slotIndex, valid bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.slots != nil && p.slots.changes == p.changes {
		return p.slots, true
	}
	p.slots = nil
	empty := len(p.tallies) == 0 || p.tallies[0].Keys == 0
	if empty && p.accuracy == exact {
		return nil, true
	}
	return &slotIndex{changes: p.changes}, false
}

// scanSlots fills an index and caches it, unless it has claims: their release may go unnoticed.
func (c *Census) scanSlots(ctx context.Context, partition int, index *slotIndex) error {
	ranges := namespace.ID(0).Ranges()
	var next []byte
	more := true
	visit := func(e *kv.Entry) bool {
		switch {
		case !ranges.Contains(e.Key): // Skip the other databases.
			next, more = ranges.Seek(e.Key)
			return false
		case e.Deleted, c.flushed(e.Key, e.Version):
		case claim.Is(e):
			index.claimed = append(index.claimed, bytes.Clone(e.Key))
		default:
			slot := keyhash.Slot(string(namespace.ClientKey(e.Key)))
			index.keys = append(index.keys, slotKey{expires: e.Expires, hash: uint32(xxhash.Sum64(e.Key) >> 32), slot: uint16(slot)})
		}
		return true
	}
	for more {
		more = false
		if err := c.store.Scan(ctx, partition, next, visit); err != nil {
			return fmt.Errorf("count the hash slots of partition %d: %w", partition, err)
		}
	}
	p := &c.partitions[partition]
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(index.claimed) == 0 && p.writing == 0 {
		p.slots = index
	}
	return nil
}
