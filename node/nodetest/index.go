package nodetest

import (
	"math/rand/v2"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/test/testkit/fakes"
)

var _ derived.IndexSource = (*store)(nil)

// ChangeIndex is called by [derived.IndexOf].
func (s *store) ChangeIndex() derived.Index { return s.index }

// newIndex draws the indexes of a node's process from the seed. Five in eight cover everything. It returns nil
// for a store without an index.
func (c *Cluster) newIndex(l *life) derived.Index {
	if c.opts.Forgetful {
		return nil
	}
	random := rand.New(rand.NewPCG(c.opts.Seed, l.boot))
	index := fakes.Index{Scanner: l.store}
	switch random.IntN(8) {
	case 0:
		return nil
	case 1: // It reaches back only to the start of the process.
		started := kv.Reading(c.Clock(l.name).Now().UnixMilli())
		index.Coverage = func() (uint64, bool) { return started, true }
	case 2: // It fails regularly, also in the middle of a scan.
		var calls atomic.Uint64
		every := 1 + random.Uint64N(16)
		index.Coverage = func() (uint64, bool) { return 0, calls.Add(1)%every != 0 }
	}
	return fakes.KeyIndex{Index: index, Partitions: c.opts.Partitions}
}
