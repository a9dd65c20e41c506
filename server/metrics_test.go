package server

import (
	"context"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

func TestUpkeepMetrics(t *testing.T) {
	t.Parallel()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(clusterMetrics(func(context.Context) (node.Status, error) {
		return node.Status{
			State: health.Down, UnderReplicated: 3, Unserved: 2,
			Members: []node.MemberState{{Status: "alive"}, {Status: "down"}, {Status: "alive"}},
		}, nil
	}), maintenanceMetrics(func() node.Upkeep {
		return node.Upkeep{Changing: true, Hints: 8, Repaired: 21, Purged: 34, Compares: true, Compared: time.UnixMilli(12_500)}
	}))
	want := `# HELP thunderdb_cluster_state Cluster state as this node sees it: 0 ok, 1 degraded, 2 down.
# TYPE thunderdb_cluster_state gauge
thunderdb_cluster_state 2
# HELP thunderdb_hints Writes queued on this node for hinted handoff.
# TYPE thunderdb_hints gauge
thunderdb_hints 8
# HELP thunderdb_last_comparison_timestamp_seconds Unix start time of this node's last successful anti-entropy round; 0 if there was none.
# TYPE thunderdb_last_comparison_timestamp_seconds gauge
thunderdb_last_comparison_timestamp_seconds 12.5
# HELP thunderdb_members Nodes of the cluster as this node sees them, by status: alive, suspect, down, joining or leaving.
# TYPE thunderdb_members gauge
thunderdb_members{status="alive"} 2
thunderdb_members{status="down"} 1
thunderdb_members{status="joining"} 0
thunderdb_members{status="leaving"} 0
thunderdb_members{status="suspect"} 0
# HELP thunderdb_purged_tombstones_total Tombstones removed from this node's store.
# TYPE thunderdb_purged_tombstones_total counter
thunderdb_purged_tombstones_total 34
# HELP thunderdb_repaired_entries_total Entries that this node has repaired, locally or on other replicas.
# TYPE thunderdb_repaired_entries_total counter
thunderdb_repaired_entries_total 21
# HELP thunderdb_ring_changing 1 while a rebalance is in progress, else 0.
# TYPE thunderdb_ring_changing gauge
thunderdb_ring_changing 1
# HELP thunderdb_under_replicated_partitions Partitions that lack a replica, as this node sees it.
# TYPE thunderdb_under_replicated_partitions gauge
thunderdb_under_replicated_partitions 3
# HELP thunderdb_unserved_partitions Partitions whose keys cannot be read or written, as this node sees it.
# TYPE thunderdb_unserved_partitions gauge
thunderdb_unserved_partitions 2
`
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	if got := w.Body.String(); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}
