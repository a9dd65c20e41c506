package node

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/peer"
)

// verifyListed marks evicted keys as deleted in a listing's merged entries. An entry that fewer
// than a majority have listed may be stale, so a quorum read replaces it.
func (n *Node) verifyListed(ctx context.Context, got *canvassed, l *listing, entries []peer.ScanEntry) error {
	if got.s.Read.Copies() == 1 || !slices.ContainsFunc(n.pool.View().Nodes(), func(m membership.Node) bool { return m.Eviction != 0 }) {
		return nil
	}
	holders := make(map[string]int, len(entries))
	for member, page := range got.pages {
		for i := range page.Entries {
			if e := &page.Entries[i]; slices.Contains(got.s.Read.Replicas(e.Partition), member) {
				holders[string(e.Key)]++
			}
		}
	}
	var doubted []*peer.ScanEntry
	var reads []kv.Op
	now := n.clock.Now()
	for i := range entries {
		if e := &entries[i]; e.Live(now) && holders[string(e.Key)] < got.s.Read.Majority(e.Partition) {
			doubted, reads = append(doubted, e), append(reads, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: l.order.Key(e.Key)}, Blind: !l.Values})
		}
	}
	if len(reads) == 0 {
		return nil
	}
	for i, r := range n.DoAll(ctx, reads) {
		switch e := doubted[i]; {
		case errors.Is(r.Err, kv.ErrNotFound):
			e.Deleted, e.Value = true, nil
		case r.Err != nil:
			return fmt.Errorf("list keys: %w", r.Err)
		case l.Values:
			r.Entry.Key = e.Key
			e.Entry, e.Size = r.Entry, len(r.Entry.Value)
		}
	}
	return nil
}
