package server

import (
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/condtxn"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// newTransactions returns the transaction layer, with everything that the client protocols run in it.
func (i *instance) newTransactions(committed func(*kv.Entry)) *txn.Layer {
	cfg := txn.Config{
		Programs: map[string]txn.Program{condtxn.Name: condtxn.Program}, Changes: map[string]txn.Change{}, Shrinks: map[string]bool{}, Functions: functions(),
		MaxValue: i.largestValue(), Inline: i.inlineLimits(), Cache: int(min(128*mib, i.memory.Requests/2)), Logger: i.Logger.Named("txn"),
	}
	cfg.Committed = committed
	command.AddTo(&cfg)
	return txn.New(cfg)
}

// inlineLimits keeps collections out of pages where pages would do harm.
func (i *instance) inlineLimits() collection.Limits {
	if evictor, ok := i.store.(kv.Evictor); ok && evictor.Evicts() {
		return collection.Limits{Soft: math.MaxInt, Hard: math.MaxInt} // Memcached could evict part of a collection
	}
	if evict.CacheOf(i.store) != nil {
		return collection.Limits{Soft: math.MaxInt} // an evicted key returns its pages only after a delay
	}
	return collection.Limits{}
}
