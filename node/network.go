package node

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recovery"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file is what package server needs to choose the name and the address that a node announces, and
// for its metrics of the network.

// StoredName returns the name of the node that has used a store, or "" for a new store.
func StoredName(ctx context.Context, meta kv.Metadata) (string, error) {
	return recovery.SavedName(ctx, meta)
}

// StoredCluster returns the ID of the cluster whose ring a store has, or "" if it has none.
func StoredCluster(ctx context.Context, meta kv.Metadata) string {
	return topology.SavedCluster(ctx, meta)
}

// Contact returns the results of this node's connectivity checks. reached is true if another node has confirmed
// that it can connect to this node's peer address. answered is the start time of the latest check that any node
// answered.
func (n *Node) Contact() (reached bool, answered time.Time) { return n.links.Contact() }

// NetworkFaults returns the number of faulty links to other nodes, and the number of seeds that belong to
// another cluster. foreignSeeds is at least 1 if this node has detected that its cluster is split.
func (n *Node) NetworkFaults() (links, foreignSeeds int) {
	report := n.links.Report()
	if report == nil {
		return 0, 0
	}
	foreignSeeds = len(report.OtherClusters())
	if len(report.Splits) > 0 {
		foreignSeeds = max(foreignSeeds, 1)
	}
	return len(report.Faults), foreignSeeds
}

// LastTransfer returns when a large value last made progress between this node and another, or the zero
// time. That shows that the other node is running, even if the transfer delays all other traffic.
func (n *Node) LastTransfer(name string) time.Time { return n.transport.LastTransfer(name) }

// expectsMove reports whether the node's deployment gives it a new address when it restarts.
func (n *Node) expectsMove() bool {
	return n.cfg.Process != nil && remedy.Deployment(n.cfg.Process().Deployment).ChangesAddresses()
}
