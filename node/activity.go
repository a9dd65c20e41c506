package node

import (
	"context"
	"encoding/json"
	"fmt"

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
func (n *Node) answerActivity(ctx context.Context, raw json.RawMessage) (any, error) {
	var query activity.Query
	if err := json.Unmarshal(raw, &query); err != nil {
		return nil, fmt.Errorf("decode %s: %w", activity.Question, err)
	}
	if query.ClientsOnly {
		return n.clientRequests(), nil
	}
	return n.upkeep.AnswerActivity(ctx, raw)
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
