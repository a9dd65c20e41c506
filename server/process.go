package server

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/thunderdb/thunderdb/httpapi"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/redisapi"
	"github.com/thunderdb/thunderdb/server/assembly"
	"github.com/thunderdb/thunderdb/service/redis/discovery"
	"github.com/thunderdb/thunderdb/txn"
)

// This file translates a node's settings into those of package assembly.

// firstJoin returns how the node's first instance finds its cluster.
func (c *Cluster) firstJoin() assembly.Join {
	return assembly.Join{
		Seeds:     c.Join,
		New:       c.New,
		Temporary: c.Temporary,
		Bootstrap: c.Bootstrap,
		Expect:    c.BootstrapExpect,
		Replicas:  c.Replicas,
		Replace:   c.Replace,
	}
}

// processConfig returns the settings of the instance's process. The store must be open.
func (i *instance) processConfig() assembly.Config {
	clients := i.memory.perProtocol(i.servesRedis())
	i.httpMemory = budgetOf(clients.Requests)
	i.redisMemory = budgetOf(clients.Requests)

	httpCfg := i.httpAccess()
	httpCfg.KnownHost = i.knownHost(i.secret.open)
	httpCfg.Memory = i.httpMemory

	redisCfg := i.redisAccess()
	redisCfg.Memory = i.redisMemory
	redisCfg.MemoryUsage = i.storeMemoryUsage()
	redisCfg.StrictOrder = i.RedisStrictOrder
	redisCfg.NotifyKeyspaceEvents = i.NotifyKeyspaceEvents

	return assembly.Config{
		Join:         i.join,
		Node:         i.nodeConfig(),
		Transactions: txn.Config{Cache: int(min(128*mib, i.memory.Requests/2)), Memory: measureCPU(i.workMemory()), SpillDirs: i.spillDirs()},
		HTTP:         httpCfg,
		Redis:        redisCfg,
		Sentinel: discovery.SentinelConfig{
			Addr:         i.sentinelAddr(),
			SentinelAddr: i.Sentinel.portAddr(i.bound.sentinel.Port(), i.announced.sentinel),
			Cluster:      i.announced.cluster,
			Names:        i.Sentinel.Names,
		},
		Value:           assembly.ValueLimit{Max: i.ownValue(), Automatic: i.Limits.Value == 0},
		ExpiryBytes:     int(i.memory.Requests / 32),
		DrainOnShutdown: !i.storeIsPersistent() && !i.Store.Discard,
		PerKeyCommands:  i.RedisPerKey,
		Metrics:         prometheus.NewRegistry(),
		Logger:          i.Logger,
	}
}

func (i *instance) nodeConfig() node.Config {
	return node.Config{
		Name:             i.Name,
		Boot:             i.boot,
		Ring:             topology.Config{ForgetAfter: max(0, i.Cluster.ForgetAfter), ReplaceAfter: max(0, i.Cluster.ReplaceAfter)},
		IgnoreSpace:      i.Cluster.IgnoreSpace,
		HoldFeatureLevel: i.Cluster.HoldFeatureLevel,
		TransferRate:     i.Limits.Transfer,
		HintDir:          i.Store.hintDir(),
		Secrets:          i.secret.peerSecrets,
		Dial:             i.dialPeer,
		KnownHost:        i.knownHost(i.secret.open),
		Memory:           budgetOf(i.memory.Peers),
		Process:          i.processHealth,
	}
}

// httpAccess returns the HTTP settings that also apply while the store is being opened.
func (i *instance) httpAccess() httpapi.Config {
	clients := i.memory.perProtocol(i.servesRedis())
	return httpapi.Config{
		Software:    Version(),
		Accepts:     i.secret.check(),
		Clients:     i.clients,
		AllowOrigin: i.Listen.AllowOrigin,
		Limits:      clients.limits(),
	}
}

// redisAccess returns the Redis settings that also apply while the store is being opened.
func (i *instance) redisAccess() redisapi.Config {
	return redisapi.Config{
		Software:       Version(),
		Accepts:        i.secret.check(),
		Clients:        i.clients,
		PublicSentinel: i.Sentinel.Public,
		Connections:    i.memory.perProtocol(i.servesRedis()).Connections,
	}
}
