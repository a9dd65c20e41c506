package node

import (
	"context"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// announceRecovery writes [derived.BackdatedKey] if a member has recovered since its last write. That member refuses
// incremental exports itself, but its disk may be replaced before the next backup.
func (n *Node) announceRecovery(ctx context.Context) error {
	cluster, _ := n.retention.Cluster(ctx) // Without a quorum, nothing was recovered.
	if cluster.Recovered == 0 || !n.levels.Enabled(feature.CursorHistory) {
		return nil
	}
	announced, err := WatchSubstrate{n}.LastBackdated(ctx)
	if err != nil || announced > cluster.Recovered+kv.MaxAhead.Milliseconds() {
		return err
	}
	return n.Do(ctx, &kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: derived.BackdatedKey()}}, nil).Err
}
