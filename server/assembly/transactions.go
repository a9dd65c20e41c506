package assembly

import (
	"maps"
	"math"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/evict"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/watch"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/condtxn"
)

// newTransactions returns the transaction layer, with everything that the client protocols run in it. The caller
// connects the second result to the node.
func (p *Process) newTransactions(watches *watch.Hub, bus *notify.Bus, valueLimit func() int) (*txn.Layer, *command.Cluster) {
	cfg := p.cfg.Transactions
	cfg.Programs = map[string]txn.Program{condtxn.Name: condtxn.Program, condtxn.NameWithRanges: condtxn.Program}
	maps.Copy(cfg.Programs, p.cfg.Transactions.Programs)
	cfg.Functions = httpapi.Functions()
	maps.Copy(cfg.Functions, command.Functions())
	maps.Copy(cfg.Functions, p.cfg.Node.Functions)
	cfg.Changes = map[string]txn.Change{}
	cfg.Shrinks = map[string]bool{}
	cfg.MaxValue = p.cfg.Value.Max
	cfg.ValueLimit = valueLimit
	cfg.Inline = inlineLimits(cfg.Inline, p.store)
	cfg.Local = p.store
	cfg.Lossy = evictsAnyEntry(p.store)
	cfg.Committed = watches.Committed
	cfg.Logger = p.cfg.Logger.Named("txn")
	cfg.Publications = pubqueue.New(p.cfg.Node.Name)
	commands := command.AddNotifying(&cfg, bus)
	layer := txn.New(cfg)
	cfg.Publications.Memory = layer.Memory()
	return layer, commands
}

// evictsAnyEntry reports whether a store may drop any entry, as Memcached does.
func evictsAnyEntry(store kv.Store) bool {
	evictor, ok := store.(kv.Evictor)
	return ok && evictor.Evicts()
}

// inlineLimits raises the limits above which collections move into pages, if pages would do harm in a store.
func inlineLimits(limits collection.Limits, store kv.Store) collection.Limits {
	switch {
	case evictsAnyEntry(store): // Memcached could evict part of a collection.
		return collection.Limits{Soft: math.MaxInt, Hard: math.MaxInt, Rewrite: math.MaxInt}
	case evict.CacheOf(store) != nil: // An evicted key frees its pages only after a delay.
		limits.Soft = math.MaxInt
	}
	return limits
}

// nodeLayer is the node's transaction layer, with the parts of it that the process provides.
type nodeLayer struct {
	*txn.Layer
	process *Process
}

// FindSlowPeersWith implements node.TransactionLayer.
func (l nodeLayer) FindSlowPeersWith(isSlow func(name string) bool) { l.process.isSlowPeer = isSlow }

// ClientRequests implements node.TransactionLayer.
func (l nodeLayer) ClientRequests() int64 { return l.process.requests.Load() }
