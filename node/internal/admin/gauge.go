package admin

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/sizing"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/monitor"
	"github.com/thunderdb/thunderdb/node/peer"
)

const footprintQuestion peer.Question[struct{}, forecast.Store] = "footprint"

const footprintTimeout = 2 * time.Second

// gauge collects what the nodes report about their space. It is safe for concurrent use.
type gauge struct {
	self        *member.Self
	stats       *monitor.Monitor
	ignoreSpace bool
}

// Register makes a server report this node's space.
func (a *Admin) Register(answers peer.Answers) {
	footprintQuestion.Register(answers, func(ctx context.Context, _ struct{}) (forecast.Store, error) { return a.gauge.own(ctx), nil })
}

// all returns the reports of the nodes that answer in time.
func (g gauge) all(ctx context.Context) forecast.Stores {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(footprintTimeout))
	defer cancel()
	own := make(chan forecast.Store, 1) // The store may hang.
	go func() { own <- g.own(ctx) }()
	stores, _, _ := member.AskAll(ctx, g.self, footprintQuestion, struct{}{}) // A silent node has no known size.
	select {
	case stores[g.self.Name] = <-own:
	case <-ctx.Done():
		if len(own) > 0 { // A silent peer has used up the time.
			stores[g.self.Name] = <-own
		}
	}
	return stores
}

// own returns this node's report.
func (g gauge) own(ctx context.Context) forecast.Store {
	stats := g.stats.Own()
	seen, _ := g.self.Pool.View().Find(g.self.Name)
	store := stats.Space(&seen)
	store.IgnoreSpace = g.ignoreSpace
	if measurer, ok := g.stats.Store.(sizing.Measurer); ok && stats.Trouble == "" {
		if measured, err := measurer.Footprint(ctx, g.held()); err == nil {
			store.Refine(measured)
		} else {
			g.self.Logger.Debug("cannot measure the store; using its statistics", "error", err)
		}
	}
	if s := g.self.Keeper.State(); s != nil && !s.Settled() {
		store.Partitions = nil // An SSTable mixes the partitions that stay with those that come or go.
		if stats.To > s.Read.Version() {
			fraction := min(1, float64(stats.Moved)/float64(max(1, stats.Bytes)))
			store.Received = int64(fraction * float64(store.Data))
		}
	}
	return store
}

// held returns the partitions that this node is a replica of in any live ring.
func (g gauge) held() (partitions []int) {
	s := g.self.Keeper.State()
	if s == nil {
		return nil
	}
	for p := range s.Read.Partitions() {
		if s.Holds(g.self.ID, p) {
			partitions = append(partitions, p)
		}
	}
	return partitions
}
