package assembly

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/redisapi"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
	"github.com/thunderdb/thunderdb/txn"
)

// Config holds the settings of a process. The caller sets the names, limits and credentials in the configuration of each
// part. [New] sets the fields that connect the parts.
type Config struct {
	Join Join
	// Node needs Name and Boot. Its Functions become available in transactions too, and its Process adds to the
	// warnings in status. New sets Others, Quarantine, ValueLimit and Deliver, and the fields of Ring that Join decides.
	Node node.Config
	// Transactions may have additional Programs. Its Inline limits apply only where the store allows them.
	Transactions txn.Config
	HTTP         httpapi.Config
	Redis        redisapi.Config
	// Sentinel needs only the addresses and names.
	Sentinel discovery.SentinelConfig

	Value ValueLimit
	// ExpiryBytes limits the memory of each schedule of expiring hash fields.
	ExpiryBytes int
	// DrainOnShutdown makes the node leave the cluster before it stops. It is for the memory store.
	DrainOnShutdown bool
	// PerKeyCommands makes commands such as MGET and MSET atomic only per key.
	PerKeyCommands bool

	// Metrics receives the metrics of the HTTP API.
	Metrics *prometheus.Registry
	Logger  hclog.Logger
	Hooks   Hooks
}

// Hooks let a simulation inject faults between the parts. Each may be nil.
type Hooks struct {
	// Substrate wraps the transaction layer's view of the node.
	Substrate func(node.Substrate) txn.Substrate
}

// Pool is the node's place in the gossip pool, such as a [membership.Pool].
type Pool interface {
	topology.Pool
	// Run gossips until ctx is canceled, and then tells the other nodes that this one is down.
	Run(ctx context.Context) error
}
