package rediskv

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/gomodule/redigo/redis"

	"github.com/thunderdb/thunderdb/kv"
)

// Purge implements [kv.Purger]. It splits the refs into pieces, and sends them one after another. Redis
// purges each piece atomically. If a reply is lost and the piece is resent, its entries may already be gone,
// and are then reported as not purged.
func (s *Store) Purge(ctx context.Context, refs []kv.Ref, purged []bool) error {
	clear(purged)
	if len(refs) == 0 {
		return s.do(ctx, "purge", func(context.Context) error { return nil })
	}
	for _, at := range s.splitRefs(refs) {
		if err := s.purgePiece(ctx, refs, at, purged); err != nil {
			return err
		}
	}
	return nil
}

// splitRefs splits refs into pieces of at most pieceEntries that each belong to one group. A piece is a list
// of indices into refs.
func (s *Store) splitRefs(refs []kv.Ref) [][]int {
	var pieces [][]int
	open := make(map[int]int) // the index of the piece being filled for each group
	for i := range refs {
		_, group := s.layout.place(refs[i].Key)
		n, ok := open[group]
		if !ok || len(pieces[n]) == pieceEntries {
			n = len(pieces)
			open[group] = len(pieces)
			pieces = append(pieces, nil)
		}
		pieces[n] = append(pieces[n], i)
	}
	return pieces
}

// purgePiece purges the refs whose indices are listed in at. They must all belong to the same group.
func (s *Store) purgePiece(ctx context.Context, refs []kv.Ref, at []int, purged []bool) error {
	_, group := s.layout.place(refs[at[0]].Key)
	keys := s.layout.statsKeys(group)
	args := []any{s.guardValue()}
	for _, i := range at {
		partition, _ := s.layout.place(refs[i].Key)
		keys = append(keys, s.layout.hash(partition))
		args = append(args, refs[i].Key, encodeVersion(refs[i].Version))
	}
	keys = append(keys, s.guard(group))
	var answer []int
	err := s.do(ctx, "purge", func(ctx context.Context) (err error) {
		answer, err = redis.Ints(s.client.run(ctx, s.scripts.purge, keys, args...))
		if err == nil && len(answer) != len(at) {
			err = fmt.Errorf("%w: %d replies for %d entries", kv.ErrCorrupt, len(answer), len(at))
		}
		return err
	})
	if err != nil || purged == nil {
		return err
	}
	for n, i := range at {
		purged[i] = answer[n] == 1
	}
	return nil
}

// encodeVersion returns v in the form of the first 16 bytes of an encoded entry.
func encodeVersion(v kv.Version) []byte {
	data := binary.BigEndian.AppendUint64(make([]byte, 0, 16), v.Time)
	return binary.BigEndian.AppendUint64(data, v.Node)
}
