package client

import (
	"context"
	"fmt"
	"time"
)

// Top summarizes the cluster's load over the last few seconds, as returned by [Client.Top]. Each list except Nodes
// starts with its largest item. A token that is restricted to a prefix sees only the keys with that prefix, and
// the commands on them.
type Top struct {
	Time time.Time `json:"time"`
	// Findings name the likely causes of slowness, the most likely first.
	Findings     []Finding       `json:"findings"`
	Nodes        []NodeLoad      `json:"nodes"` // sorted by name
	HotKeys      []HotKey        `json:"hot_keys"`
	LargeKeys    []LargeKey      `json:"large_keys"`
	SlowCommands []SlowCommand   `json:"slow_commands"`
	Blocked      []BlockedClient `json:"blocked"`
}

// Finding is a likely cause of slowness.
type Finding struct {
	Kind string `json:"kind"` // "slow_node", "missing", "overload", "executor", "memory", "store", "slow_command", "hot_key" or "large_key"
	Text string `json:"text"` // one sentence, which may quote keys and client names
}

// NodeLoad is the load on one node.
type NodeLoad struct {
	Name string `json:"name"`
	// Missing means that the node did not answer. Only Name is set then.
	Missing bool `json:"missing,omitempty"`

	OpsPerSecond float64 `json:"ops_per_second"` // estimated keys read and written per second by its clients
	CPU          float64 `json:"cpu"`            // CPU usage in cores
	MemoryBytes  int64   `json:"memory_bytes"`
	// MemoryWaiters counts the requests that are waiting for memory.
	MemoryWaiters int `json:"memory_waiters"`
	// StoreWriteMillis is the mean time of a write to its store, including one that is still in progress.
	StoreWriteMillis float64 `json:"store_write_ms"`
	Clients          int     `json:"clients"` // Redis connections
	Blocked          int     `json:"blocked"` // Redis connections waiting in a blocking command

	// Executor is true if the node runs transactions. ExecutorBusy is the fraction of time that it spends on them,
	// from 0 to 1.
	Executor     bool    `json:"executor,omitempty"`
	ExecutorBusy float64 `json:"executor_busy,omitempty"`
	// Scanned is the share of its store that has been searched for large keys, from 0 to 1.
	Scanned float64 `json:"scanned"`
}

// KeyName is a key in a database. A key that is not UTF-8 is in KeyB64 instead of Key.
type KeyName struct {
	DB     int    `json:"db"`
	Key    string `json:"key,omitempty"`
	KeyB64 []byte `json:"key_b64,omitempty"`
}

// RawKey returns the key, which may hold any bytes.
func (k KeyName) RawKey() string {
	if k.KeyB64 != nil {
		return string(k.KeyB64)
	}
	return k.Key
}

// HotKey is a key with many requests. Its figures are estimated from a sample.
type HotKey struct {
	KeyName
	OpsPerSecond float64 `json:"ops_per_second"`
	Share        float64 `json:"share"` // the key's fraction of all operations, from 0 to 1
}

// LargeKey is a key whose value has at least 4 KiB. Elements is the length of a collection, as XLEN or HLEN
// returns it, or 0 if the cluster did not count it in time.
type LargeKey struct {
	KeyName
	Type     string `json:"type"` // the name that Redis's TYPE command returns
	Bytes    int64  `json:"bytes"`
	Elements int64  `json:"elements,omitempty"`
}

// Phases breaks down where a request spent its time, in milliseconds.
type Phases struct {
	Memory   float64 `json:"memory_ms"`   // waiting for memory
	Executor float64 `json:"executor_ms"` // waiting for the executor
	Running  float64 `json:"running_ms"`
	Replicas float64 `json:"replicas_ms"` // waiting for replicas and their stores
}

// Caller is the client of a request.
type Caller struct {
	Node       string `json:"node"`                  // the node that the client is connected to
	Client     string `json:"client,omitempty"`      // its address; empty without the admin permission, and for the embedded client
	ClientName string `json:"client_name,omitempty"` // from CLIENT SETNAME
}

// SlowCommand summarizes the recent slow calls of one command or script. Caller and KeyName describe the slowest
// call.
type SlowCommand struct {
	Command string `json:"command"`          // such as "EVALSHA", or "PUT /v1/kv/"
	Script  string `json:"script,omitempty"` // the script's SHA-1
	KeyName        // its first key, if any
	Caller
	Calls     int     `json:"calls"`
	InFlight  int     `json:"in_flight,omitempty"` // the calls that have not returned yet
	MaxMillis float64 `json:"max_ms"`
	Phases    Phases  `json:"phases"` // summed over the calls
}

// BlockedClient is a Redis client that waits in a command such as BLPOP.
type BlockedClient struct {
	Command string `json:"command"`
	KeyName        // the first key that it waits for
	Caller
	Seconds float64 `json:"seconds"`
}

// SlowLog holds the slow requests of all nodes, newest first, as returned by [Client.SlowLog].
type SlowLog struct {
	Entries []SlowEntry `json:"entries"`
	Missing []string    `json:"missing,omitempty"` // the nodes that did not answer
}

// SlowEntry is a request that took longer than its node's slowlog-log-slower-than.
type SlowEntry struct {
	ID   int64     `json:"id"` // unique within its node
	Time time.Time `json:"time"`
	// Args are the command and its abbreviated arguments. Bytes that are not UTF-8 appear as \xNN.
	Args []string `json:"args"`
	DB   int      `json:"db"`
	Caller
	Millis float64 `json:"ms"`
	Phases Phases  `json:"phases"`
}

// Top returns the cluster's load, with up to limit items in each list. The limit is at most 100; 0 means 10.
func (c *Client) Top(ctx context.Context, limit int) (*Top, error) {
	return getJSON[Top](ctx, c, "top", "/v1/top", limitQuery(limit))
}

// SlowLog returns up to limit entries of the nodes' slow logs. The limit is at most 1,000; 0 means 128.
func (c *Client) SlowLog(ctx context.Context, limit int) (*SlowLog, error) {
	return getJSON[SlowLog](ctx, c, "slow log", "/v1/slowlog", limitQuery(limit))
}

func limitQuery(limit int) string {
	if limit == 0 {
		return ""
	}
	return fmt.Sprint("limit=", limit)
}
