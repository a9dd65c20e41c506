package storage

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/keyhash"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

// This file saves the round trips that hops and shared locks would cost.

// smallConcurrency replaces concurrency for small operations.
const smallConcurrency = 8

// HasAvoidableHop reports whether a key has another coordinator, although the keys that this node coordinates have
// the same replicas.
func (s *Store) HasAvoidableHop(key []byte) bool {
	if r := s.Node.Ring(); r == nil || len(r.Members()) > r.Copies() {
		return false
	}
	return slices.Index(s.Node.Replicas(key), s.Node.Name()) > 0
}

// areSmall reports whether operations and their results need little memory.
func areSmall(ops []kv.Op) bool {
	for i := range ops {
		if ops[i].Verb == kv.Get && opkind.WantsValue(&ops[i]) {
			return false
		}
	}
	return valueBytes(ops) <= ChunkBytes
}

// RoundTripLen returns how many of the first operations to give to DoAll at once.
func RoundTripLen(ops []kv.Op) int {
	if most := min(len(ops), smallConcurrency*ChunkOps); areSmall(ops[:most]) {
		return most
	}
	return min(len(ops), RoundTripOps)
}

// doByStripe performs operations in the order of their keys' locks. Otherwise nearly all chunks would have a lock in
// common, and would wait for each other's rounds.
func (s *Store) doByStripe(ctx context.Context, ops []kv.Op) []kv.Result {
	order := make([]uint64, len(ops)) // Each element has a stripe in its high half, and an index in its low half.
	for i := range ops {
		order[i] = uint64(keyhash.Stripe(ops[i].Key))<<32 | uint64(i)
	}
	slices.Sort(order)
	sorted := make([]kv.Op, len(ops))
	for i, place := range order {
		sorted[i] = ops[uint32(place)]
	}
	results := make([]kv.Result, len(ops))
	for i, r := range s.doChunks(ctx, sorted, smallConcurrency) {
		results[uint32(order[i])] = r
	}
	return results
}
