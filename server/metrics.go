package server

import (
	"context"
	"math"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/watch"
	"github.com/thunderdb/thunderdb/txn"
)

// registerMetrics adds the metrics of the node and of its process. The HTTP API registers its own.
func (i *instance) registerMetrics(registry *prometheus.Registry) {
	n := i.process.Node
	local := i.process.Service
	registry.MustRegister(
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
		storeMetrics(n), evictions(n), readiness(n), maintenanceMetrics(n.Upkeep), clusterMetrics(n.Status), networkMetrics(n),
		transactionMetrics(local.Transactions.Stats), workMetrics(local.Transactions.Memory().Stats), watchMetrics(local.Watches.Stats),
		certificateExpiry(i.tls), sizeMetrics(local), overloadMetrics(local), storeLatency(i.process.Substrate.WriteLatency),
	)
	if i.Metrics != nil {
		registry.MustRegister(i.Metrics)
	}
	if control := damage.Of(i.store); control != nil {
		registry.MustRegister(newDamageMetrics(control, kv.DefaultPartitions))
	}
	if stats := derived.AbilitiesOf(i.store).Stats; stats != nil {
		registry.MustRegister(readMetrics(stats)...)
		registry.MustRegister(diskMetrics(stats.DiskStats))
	}
	if i.servesRedis() {
		registry.MustRegister(i.process.Redis)
	}
}

// metrics is a Prometheus collector that gets several values from one call, so that they are consistent with each
// other and cheap to collect.
type metrics struct {
	descs   []metric
	collect func() ([]float64, error) // returns one value per metric, with NaN to omit one, or nil to omit all
}

type metric struct {
	kind prometheus.ValueType
	*prometheus.Desc
}

func gauge(name, help string) metric {
	return metric{prometheus.GaugeValue, prometheus.NewDesc(name, help, nil, nil)}
}

func counter(name, help string) metric {
	return metric{prometheus.CounterValue, prometheus.NewDesc(name, help, nil, nil)}
}

// Describe implements [prometheus.Collector].
func (m *metrics) Describe(to chan<- *prometheus.Desc) {
	for _, one := range m.descs {
		to <- one.Desc
	}
}

// Collect implements [prometheus.Collector].
func (m *metrics) Collect(to chan<- prometheus.Metric) {
	values, err := m.collect()
	if err != nil {
		to <- prometheus.NewInvalidMetric(m.descs[0].Desc, err)
		return
	}
	for i, value := range values {
		if !math.IsNaN(value) {
			to <- prometheus.MustNewConstMetric(m.descs[i].Desc, m.descs[i].kind, value)
		}
	}
}

// oneIf returns 1 for true, else 0.
func oneIf(is bool) float64 {
	if is {
		return 1
	}
	return 0
}

// storeMetrics describes the contents and capacity of a node's store. It omits the capacity if that is unknown,
// as when a remote store does not respond.
func storeMetrics(n *node.Node) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_keys", "Live keys of which this node holds a replica."),
		gauge("thunderdb_tombstones", "Deleted and expired keys that this node has not purged yet."),
		gauge("thunderdb_live_bytes", "Bytes of the live keys and their values that this node holds."),
		gauge("thunderdb_store_bytes", "Bytes of memory or disk used by the store."),
		gauge("thunderdb_store_free_bytes", "Free capacity of the store in bytes; at 0, writes fail or evict keys. Absent if the capacity is unknown."),
		gauge("thunderdb_store_size_bytes", "Total capacity of the store in bytes. Absent if it is unknown."),
	}, func() ([]float64, error) {
		held := n.Stats()
		free := math.NaN()
		size := math.NaN()
		if f, total := n.Room(); total > 0 {
			free = float64(f)
			size = float64(total)
		}
		return []float64{float64(held.Keys), float64(max(0, held.Entries-held.Keys)), float64(held.Bytes), float64(held.Resident), free, size}, nil
	}}
}

func evictions(n *node.Node) prometheus.Collector {
	policy, _ := n.Eviction()
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "thunderdb_evicted_keys_total", Help: "Live keys that this node has evicted to free memory.",
		ConstLabels: prometheus.Labels{"policy": policy},
	}, func() float64 {
		_, evicted := n.Eviction()
		return float64(evicted)
	})
}

func readiness(n *node.Node) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_ring_version", "Ring version that this node routes by; 0 before it joins a cluster."),
		gauge("thunderdb_ready", "1 when this node is ready for clients, else 0."),
		gauge("thunderdb_store_hanging_seconds", "How long the store has been unresponsive; 0 if it responds."),
		gauge("thunderdb_clock_offset_seconds", "Offset of this node's clock from those of the majority; positive if it is ahead."),
		gauge("thunderdb_clock_skew_seconds", "Largest difference between this node's clock and another member's, without the network delay."),
		gauge("thunderdb_slow", "1 while other members do this node's work because it is, or recently was, much slower than they are; else 0."),
	}, func() ([]float64, error) {
		version := uint64(0)
		if r := n.Ring(); r != nil {
			version = r.Version()
		}
		isReady := n.Ready() == nil && n.AwaitedData() == nil && n.Reaches() == nil
		return []float64{
			float64(version), oneIf(isReady), n.StoreHangs().Seconds(), n.ClockOffset().Seconds(),
			n.ClockSkew().Seconds(), oneIf(n.Slow()),
		}, nil
	}}
}

// networkMetrics describes what a node has found wrong with its links and seeds.
func networkMetrics(n *node.Node) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_network_faults", "Faults of this node's links to running nodes, such as a blocked port; at most 8."),
		gauge("thunderdb_foreign_seeds", "Addresses in this node's --join that belong to another cluster; at least 1 if it has found that its cluster has split."),
	}, func() ([]float64, error) {
		links, foreignSeeds := n.NetworkFaults()
		return []float64{float64(links), float64(foreignSeeds)}, nil
	}}
}

// maintenanceMetrics describes a node's rebalancing, hinted handoff, repair and tombstone collection.
func maintenanceMetrics(stats func() node.Upkeep) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_ring_changing", "1 while a rebalance is in progress, else 0."),
		gauge("thunderdb_hints", "Writes queued on this node for hinted handoff."),
		counter("thunderdb_repaired_entries_total", "Entries that this node has repaired, locally or on other replicas."),
		counter("thunderdb_purged_tombstones_total", "Tombstones removed from this node's store."),
		gauge("thunderdb_last_comparison_timestamp_seconds",
			"Unix start time of this node's last successful anti-entropy round; 0 if there was none."),
	}, func() ([]float64, error) {
		now := stats()
		compared := math.NaN() // Omitted if there are no other replicas to compare with.
		switch {
		case now.Compares && now.Compared.IsZero():
			compared = 0
		case now.Compares:
			compared = float64(now.Compared.UnixMilli()) / 1000
		}
		return []float64{oneIf(now.Changing), float64(now.Hints), float64(now.Repaired), float64(now.Purged), compared}, nil
	}}
}

// transactionMetrics describes a node's part in transactions.
func transactionMetrics(stats func() txn.Stats) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_txn_executor", "1 while this node is the executor of any transaction journal, else 0."),
		gauge("thunderdb_txn_journals", "Transaction journals whose executor is this node."),
		counter("thunderdb_txn_takeovers_total", "Times that this node has become the executor of a journal."),
		counter("thunderdb_txn_requests_total", "Requests that this node has run as an executor."),
		counter("thunderdb_txn_commits_total", "Batches of transactions that this node has committed to a journal."),
		counter("thunderdb_txn_retries_total", "Batches of transactions that this node executed again after a conflict."),
		counter("thunderdb_txn_background_total", "Requests that this node has run in the background as an executor, because they were long."),
		counter("thunderdb_txn_moves_total", "Requests of this node's clients that one journal has sent on to another."),
		counter("thunderdb_txn_handoffs_total", "Keys and large collections that this node's executors have handed to another journal."),
		counter("thunderdb_txn_busy_seconds_total", "Time that this node's executors have spent on batches or long requests, summed over the executors."),
		counter("thunderdb_txn_background_seconds_total", "Time in which this node has run at least one long request in the background."),
		counter("thunderdb_txn_wait_seconds_total", "Time that requests have waited at this node for their batch to start."),
		counter("thunderdb_txn_client_wait_seconds_total", "Time that this node's clients have waited for any executor, including in this node's queue."),
		gauge("thunderdb_txn_claimed_keys", "Keys that this node's executors have claimed for transactions."),
		gauge("thunderdb_txn_journal_bytes", "Size of the journals of this node's executors."),
		gauge("thunderdb_txn_blocked_requests", "Blocking commands of this node's clients that are waiting for a key."),
		gauge("thunderdb_txn_blocked_keys", "Keys that blocking commands are waiting for at this node's executors."),
	}, func() ([]float64, error) {
		s := stats()
		return []float64{
			oneIf(s.Executor), float64(len(s.Journals)), float64(s.Takeovers), float64(s.Requests), float64(s.Commits), float64(s.Retries),
			float64(s.Background), float64(s.Moves), float64(s.Handoffs),
			s.Busy.Seconds(), s.LongRunning.Seconds(), s.Waited.Seconds(), s.ClientWaited.Seconds(),
			float64(s.Claims), float64(s.JournalBytes), float64(s.Blocked), float64(s.BlockedKeys),
		}, nil
	}}
}

// workMetrics describes a node's memory for scripts, transactions and large replies.
func workMetrics(stats func() work.Stats) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_work_memory_limit_bytes", "Limit of the work memory, which is for scripts, transactions and large replies."),
		gauge("thunderdb_work_memory_used_bytes", "Work memory that requests hold."),
		gauge("thunderdb_work_memory_waiting_requests", "Requests that are waiting for work memory."),
		counter("thunderdb_work_memory_refusals_total", "Requests that were refused because they needed too much work memory, or waited too long for it."),
		counter("thunderdb_work_memory_wait_seconds_total", "Time that requests have waited for work memory."),
	}, func() ([]float64, error) {
		s := stats()
		return []float64{float64(s.Size), float64(s.Used), float64(s.Waiting), float64(s.Refused), s.Waited.Seconds()}, nil
	}}
}

// watchMetrics describes a node's watches.
func watchMetrics(stats func() watch.Stats) *metrics {
	return &metrics{[]metric{
		gauge("thunderdb_watches", "Open watches on this node."),
		counter("thunderdb_watch_events_total", "Put and delete events that this node has sent to watchers."),
		counter("thunderdb_watch_resyncs_total", "Times that a watcher on this node had to start again from the full state."),
	}, func() ([]float64, error) {
		s := stats()
		return []float64{float64(s.Open), float64(s.Events), float64(s.Resyncs)}, nil
	}}
}

// clusterMetrics describes the cluster's health as this node sees it, from the same data as the status command.
func clusterMetrics(status func(context.Context) (node.Status, error)) *metrics {
	descs := []metric{
		gauge("thunderdb_cluster_state", "Cluster state as this node sees it: 0 ok, 1 degraded, 2 down."),
		gauge("thunderdb_unserved_partitions", "Partitions whose keys cannot be read or written, as this node sees it."),
		gauge("thunderdb_under_replicated_partitions", "Partitions that lack a replica, as this node sees it."),
	}
	statuses := []membership.Status{membership.Alive, membership.Suspect, membership.Down, membership.Joining, membership.Leaving}
	for _, is := range statuses {
		descs = append(descs, metric{prometheus.GaugeValue, prometheus.NewDesc(
			"thunderdb_members", "Nodes of the cluster as this node sees them, by status: alive, suspect, down, joining or leaving.",
			nil, prometheus.Labels{"status": string(is)})})
	}
	return &metrics{descs, func() ([]float64, error) {
		now, err := status(context.Background()) // It waits at most a second for the other members.
		values := []float64{float64(now.State.Severity()), float64(now.Unserved), float64(now.UnderReplicated)}
		for _, is := range statuses {
			members := 0
			for i := range now.Members {
				if now.Members[i].Status == string(is) {
					members++
				}
			}
			values = append(values, float64(members))
		}
		return values, err
	}}
}
