package sweep

import (
	"context"
	"encoding/binary"
	"errors"
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
)

// This file has what sweepers exchange with executors and replicas, which is part of the peer protocol.

// PagesAtOnce is how many pages one transaction frees.
const PagesAtOnce = 512

// The answer of format.SweepProgram starts with one of these.
const (
	TreeKept = iota
	TreeShrunk
	TreeGone
)

// treeArg returns the first argument of a program on a tree: the tree, and the journal that asks unless that is 0.
func treeArg(tree collection.TreeID, asker claim.Journal) []byte {
	arg := binary.BigEndian.AppendUint64(nil, uint64(tree))
	if asker != 0 {
		arg = append(arg, byte(asker))
	}
	return arg
}

// DecodeTreeArg decodes the first argument of format.SweepProgram or format.EvictProgram.
func DecodeTreeArg(args [][]byte) (tree collection.TreeID, asker claim.Journal, err error) {
	if len(args) == 0 || len(args[0]) < 8 {
		return 0, 0, format.ErrMalformed
	}
	return collection.TreeID(binary.BigEndian.Uint64(args[0])), format.Decode(args[0][8:]).Journal(), nil
}

// Replica is a node that answers from its own store. Its answers are only hints, but a normal read would count as
// an access, and so keep the key from being evicted.
type Replica interface {
	Now() int64
	Peek(ctx context.Context, key []byte) (kv.Entry, error)
	// Evicting returns the store, or nil unless that may evict at the moment.
	Evicting() evict.Cache
}

func refersTo(e *kv.Entry, tree uint64, now int64) bool {
	return e.Live(now) && collection.TreeOf(e) == collection.TreeID(tree)
}

// FindOrphans answers a format.OrphansMessage.
func FindOrphans(ctx context.Context, n Replica, question *format.Decoder) []byte {
	var orphans format.Encoder
	for question.More() {
		tree := question.Uint()
		e, err := n.Peek(ctx, question.Bytes())
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			break
		}
		if c, claimed := claim.Parse(&e); claimed {
			e = c.Entry // it is at most a write-back behind
		}
		claim.Unwrap(&e)
		if err != nil || !refersTo(&e, tree, n.Now()) {
			orphans.Uint(tree)
		}
	}
	return orphans
}

// RankTrees answers a format.ColdnessMessage. The rank of a tree that its key does not refer to is +Inf, and NaN
// stands for a key that must not be evicted.
func RankTrees(ctx context.Context, n Replica, question *format.Decoder) []byte {
	store := n.Evicting()
	if store == nil {
		return nil
	}
	var ranks format.Encoder
	for question.More() {
		tree := question.Uint()
		owner := question.Bytes()
		e, err := n.Peek(ctx, owner)
		if err != nil && !errors.Is(err, kv.ErrNotFound) {
			break
		}
		rank, evictable := store.Coldness(owner, n.Now())
		claimed := claim.Is(&e) // then the key is in use, and the store may be a write-back behind
		claim.Unwrap(&e)
		switch {
		case claimed && !evictable:
			rank = math.Inf(-1)
		case claimed:
		case err != nil || !refersTo(&e, tree, n.Now()):
			rank = math.Inf(1)
		case !evictable:
			rank = math.NaN()
		}
		ranks.Uint(tree)
		ranks.Uint(math.Float64bits(rank))
	}
	return ranks
}
