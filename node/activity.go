package node

import (
	"context"

	"github.com/thunderdb/thunderdb/node/internal/activity"
)

// clientRequests returns the count for [activity.Query.ClientsOnly].
func (n *Node) clientRequests() int64 {
	if n.layer != nil {
		return n.layer.ClientRequests()
	}
	return n.monitor.Requests.Load()
}

// answerActivity answers [activity.Question].
func (n *Node) answerActivity(_ context.Context, query activity.Query) (int64, error) {
	if query.ClientsOnly {
		return n.clientRequests(), nil
	}
	return n.upkeep.Requests(), nil
}

// ClientCounters implements [bulk.Writer].
func (r requests) ClientCounters(ctx context.Context) map[string]func() (int64, error) {
	counters := map[string]func() (int64, error){}
	for _, seen := range r.n.pool.View().Nodes() {
		counters[seen.Name] = func() (int64, error) { return activity.Query{ClientsOnly: true}.Ask(ctx, r.n.peers, seen.Name) }
	}
	counters[r.n.cfg.Name] = func() (int64, error) { return r.n.clientRequests(), nil }
	return counters
}
