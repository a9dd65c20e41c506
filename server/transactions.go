package server

import (
	"math"

	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/condtxn"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
	"github.com/thunderdb/thunderdb/internal/engine/txn"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// newTransactions returns the transaction layer, with everything that the client protocols run in it.
func (i *instance) newTransactions(committed func(*kv.Entry), valueLimit func() int, bus *notify.Bus) (*txn.Layer, *command.Cluster) {
	cfg := txn.Config{
		Programs: map[string]txn.Program{condtxn.Name: condtxn.Program}, Changes: map[string]txn.Change{}, Shrinks: map[string]bool{}, Functions: functions(),
		MaxValue: i.largestValue(), Inline: i.inlineLimits(), Cache: int(min(128*mib, i.memory.Requests/2)), Logger: i.Logger.Named("txn"),
	}
	cfg.Committed = committed
	cfg.Memory = measureCPU(i.workMemory())
	cfg.Lossy = i.storeEvicts()
	cfg.ValueLimit = valueLimit
	cfg.Upgraded = func() bool { return i.node.CheckFeature(feature.LargeAnswers, "a large reply") == nil }
	cluster := command.AddNotifying(&cfg, bus)
	return txn.New(cfg), cluster
}

// storeEvicts reports whether the store may drop any entry, as Memcached does.
func (i *instance) storeEvicts() bool {
	evictor, ok := i.store.(kv.Evictor)
	return ok && evictor.Evicts()
}

// inlineLimits keeps collections out of pages where pages would do harm.
func (i *instance) inlineLimits() collection.Limits {
	if i.storeEvicts() {
		return collection.Limits{Soft: math.MaxInt, Hard: math.MaxInt, Rewrite: math.MaxInt} // Memcached could evict part of a collection
	}
	if evict.CacheOf(i.store) != nil {
		return collection.Limits{Soft: math.MaxInt} // an evicted key returns its pages only after a delay
	}
	return collection.Limits{}
}
