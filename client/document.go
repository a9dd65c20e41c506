package client

import (
	"encoding/json"
	"time"
)

// KeyInfo describes a listed key. A key that is not UTF-8 is in KeyB64 instead of Key;
// [KeyInfo.RawKey] returns either.
type KeyInfo struct {
	Key     string     `json:"key,omitempty"`
	KeyB64  []byte     `json:"key_b64,omitempty"`
	ETag    string     `json:"etag"`
	Size    int        `json:"size"` // the value's size in bytes
	Expires *time.Time `json:"expires,omitempty"`
	Type    string     `json:"type,omitempty"` // the data type; see [Item.Type]
}

// KeyPage is a page of a key listing. Only Complete marks the last page; earlier pages may be
// empty. Cursor is valid on any node.
type KeyPage struct {
	Keys     []KeyInfo `json:"keys"`
	Cursor   string    `json:"cursor"`
	Complete bool      `json:"complete"`
	Sorted   bool      `json:"sorted,omitempty"`
	Reverse  bool      `json:"reverse,omitempty"` // the order is descending
	Folders  []Folder  `json:"folders,omitzero"`  // set only by [Client.ChildPage]
}

// Record is one line of an NDJSON export or import. Keys, values and content types that are not UTF-8
// use the B64 fields; [Record.RawKey] and [Record.RawValue] return either form.
type Record struct {
	Key            *string    `json:"key,omitempty"`
	KeyB64         []byte     `json:"key_b64,omitempty"`
	Value          *string    `json:"value,omitempty"`
	ValueB64       []byte     `json:"value_b64,omitempty"`
	ContentType    string     `json:"content_type,omitempty"`
	ContentTypeB64 []byte     `json:"content_type_b64,omitempty"`
	Expires        *time.Time `json:"expires,omitempty"`
	TTL            string     `json:"ttl,omitempty"`     // import only; an alternative to Expires
	Version        string     `json:"version,omitempty"` // set by Changes and Records; see KeepVersions
	Deleted        bool       `json:"deleted,omitempty"` // set by Changes; Import rejects it
	DB             int        `json:"db,omitempty"`      // the Redis database

	// A collection has Type and Elements, the JSON described at [Item], instead of a value and content type.
	Type     string          `json:"type,omitempty"`
	Elements json.RawMessage `json:"elements,omitempty"`
	// A large collection takes consecutive records. Part counts them from 1, and all but the last have More.
	Part int  `json:"part,omitempty"`
	More bool `json:"more,omitempty"`
}

// BulkLine is an event of [Client.Import]: progress (the counts so far), a rejected record
// (Line and Error), or the final totals (Done).
type BulkLine struct {
	Read   int64 `json:"read"`
	Stored int64 `json:"stored"`
	Failed int64 `json:"failed"`
	// Existing counts records skipped by IfNoneMatch("*").
	Existing int64     `json:"existing,omitempty"`
	Line     int64     `json:"line,omitempty"` // counts from 1
	Error    string    `json:"error,omitempty"`
	Until    time.Time `json:"until,omitzero"` // set if the write's outcome is unknown; see [Problem.Until]
	Done     bool      `json:"done,omitempty"`
	// TooLarge is set if the record was rejected for exceeding the node's value limit.
	TooLarge bool `json:"too_large,omitempty"`
	// SkippedHeader is set in the totals if the first row of a table was skipped although it lacks the selected names.
	// It describes that row for a user.
	SkippedHeader string `json:"skipped_header,omitempty"`
}

// BatchOp is one operation of [Client.Batch]. Create it with [GetOp], [PutOp] or [DeleteOp].
type BatchOp struct {
	Op          string  `json:"op"` // get, put or delete
	Key         *string `json:"key,omitempty"`
	KeyB64      []byte  `json:"key_b64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueB64    []byte  `json:"value_b64,omitempty"`
	ContentType string  `json:"content_type,omitempty"`
	TTL         string  `json:"ttl,omitempty"` // such as 60s, 12h or 7d
}

// BatchResult is the result of one [BatchOp]. Status is the HTTP status that the operation
// would have as a single request.
type BatchResult struct {
	Op       string    `json:"op"`
	Key      *string   `json:"key,omitempty"`
	KeyB64   []byte    `json:"key_b64,omitempty"`
	Status   int       `json:"status"`
	ETag     string    `json:"etag,omitempty"`
	Value    *string   `json:"value,omitempty"`
	ValueB64 []byte    `json:"value_b64,omitempty"`
	Error    string    `json:"error,omitempty"`
	Until    time.Time `json:"until,omitzero"` // set if the write's outcome is unknown; see [Problem.Until]
	Type     string    `json:"type,omitempty"` // the data type; see [Item.Type]

	// These belong to the operations on ranges in a [Txn].
	Count    *int        `json:"count,omitempty"`    // the keys that a delete has removed
	Keys     []ListedKey `json:"keys,omitzero"`      // the keys of a list
	Complete *bool       `json:"complete,omitempty"` // false if the range has more keys than the list's limit
}

// Replica is the state of a key on one node.
type Replica struct {
	Name    string `json:"name"`
	Addr    string `json:"addr"` // HTTP address
	Alive   bool   `json:"alive"`
	Version string `json:"version,omitempty"` // empty if it has no entry
	// Written is the time of Version, by the clock of the node that assigned it.
	Written *time.Time `json:"written,omitempty"`
	State   string     `json:"state"` // live, deleted, expired, absent or unknown
}

// Explanation is the placement of a key, as returned by [Client.Explain].
type Explanation struct {
	Key         string    `json:"key,omitempty"`
	KeyB64      []byte    `json:"key_b64,omitempty"`
	Partition   int       `json:"partition"`
	Owner       string    `json:"owner"`
	Replicas    []Replica `json:"replicas"`
	RingVersion uint64    `json:"ring_version"`
	// Journal is the number of the transaction journal that the key belongs to. Executor and ExecutorState are the
	// name and state of the node that runs that journal's transactions; see [Executor].
	Journal       int           `json:"journal,omitempty"`
	Executor      string        `json:"executor,omitempty"`
	ExecutorState ExecutorState `json:"executor_state,omitempty"`
}

// Executor describes the node that runs the transactions of one journal.
type Executor struct {
	Journal int           `json:"journal"`
	Node    string        `json:"node,omitempty"` // set if State is [ExecutorActive] or [ExecutorDown]
	State   ExecutorState `json:"state"`
}

// ExecutorState is the state of a journal's executor.
type ExecutorState string

// The states of an executor.
const (
	ExecutorActive  ExecutorState = "active"
	ExecutorDown    ExecutorState = "down"    // its node has failed, and no other has taken over yet
	ExecutorNone    ExecutorState = "none"    // no transaction has run yet, or none since the last executor resigned
	ExecutorUnknown ExecutorState = "unknown" // no quorum of the transaction journal's replicas answered in time
)

// Change is a rebalance in progress.
type Change struct {
	To         uint64   `json:"to"` // target ring version
	WaitingFor []string `json:"waiting_for"`
	// Reasons maps members in WaitingFor to what blocks them, if they reported it.
	Reasons     map[string]string `json:"reasons,omitempty"`
	BytesToMove int64             `json:"bytes_to_move"` // estimated total
	BytesMoved  int64             `json:"bytes_moved"`
}

// Member is one node of a cluster.
type Member struct {
	Name       string `json:"name"`
	HTTP       string `json:"http"`
	Peer       string `json:"peer"`
	Gossip     string `json:"gossip"`
	Status     string `json:"status"` // alive, suspect, down, joining or leaving
	Weight     int    `json:"weight"`
	Zone       string `json:"zone"`
	Partitions int    `json:"partitions"`     // partitions owned
	Held       int    `json:"held,omitempty"` // partitions that it is a replica of
	Keys       int64  `json:"keys"`           // live keys, counted at most 2 s ago
	Bytes      int64  `json:"bytes"`
	Version    string `json:"version"` // software version
	// Store is memory, disk, redis, memcached or custom. It is persistent for a kind that the asked node does not
	// know. It is "" if the member has been down since the asked node started.
	Store string `json:"store,omitempty"`
	// Console is where browsers reach the member, as host:port or :port. It is "" if the member has no
	// --console-advertise, or is Silent.
	Console string `json:"console,omitempty"`
	// Trouble is the reason the member cannot use its store, if any.
	Trouble string `json:"trouble,omitempty"`
	// Lacks is the reason the member is missing data, if any.
	Lacks string `json:"lacks,omitempty"`
	// Silent means that the member did not respond, so its statistics are unknown.
	Silent bool `json:"silent,omitempty"`
	// Requests counts client reads and writes since the member started. RequestMicros is the sum
	// of their latencies in microseconds.
	Requests      int64 `json:"requests"`
	RequestMicros int64 `json:"request_micros"`
	Repaired      int64 `json:"repaired"`              // entries it has repaired on any replica
	StoreBytes    int64 `json:"store_bytes"`           // memory or disk in use
	StoreLimit    int64 `json:"store_limit,omitempty"` // current capacity in bytes; 0 if unknown
	Tombstones    int64 `json:"tombstones,omitempty"`  // deleted and expired keys that still take space

	Eviction string `json:"eviction,omitempty"` // policy, such as noeviction
	Evicted  int64  `json:"evicted,omitempty"`  // keys since the node started

	// DamagedFile is the path of the last damaged file that the member has found in its disk store. It is ""
	// once all damage is repaired.
	DamagedFile string `json:"damaged_file,omitempty"`
	// DamagedPartitions counts the partitions that the member does not serve until they are repaired. If it is 0
	// although DamagedFile is set, the member has set its whole store aside.
	DamagedPartitions int `json:"damaged_partitions,omitempty"`
	// DamageFound counts the damaged files in the life of the store, including the repaired ones.
	DamageFound int64 `json:"damage_found,omitempty"`
	// Scrubs means that the store verifies its files in the background, as disk stores do.
	Scrubs bool `json:"scrubs,omitempty"`
	// LastScrub is when the store last finished that. It is zero if it has not since the member started.
	LastScrub time.Time `json:"last_scrub,omitzero"`
}

// The states of a cluster.
const (
	StateOK       = "ok"       // all keys are available and fully replicated
	StateDegraded = "degraded" // replicas are missing, a member is slow or overloaded, or no further failure is tolerated
	StateDown     = "down"     // some keys cannot be read, or cannot be written
)

// Fault is a problem found in the cluster. One with [StateOK] does not affect the cluster's
// state.
type Fault struct {
	// Kind identifies the problem for programs, such as "member_down". docs/reference/errors.md lists the kinds,
	// and later releases may add more.
	Kind  string `json:"kind,omitempty"`
	State string `json:"state"`          // the cluster state it causes
	Node  string `json:"node,omitempty"` // the affected node; empty if several
	What  string `json:"what"`           // description
	Do    string `json:"do,omitempty"`   // suggested action, if any
	// Transient means that the problem is known to end without any action.
	Transient bool `json:"transient,omitempty"`
	// Warning is the category of a problem that needs action although its State is ok, and "" otherwise. The categories are
	// backup, certificate, clock, cluster, damage, durability, executor, import, memory, network,
	// size, slow, store, task, topology, version and zone.
	// Warnings come after all other problems.
	Warning string `json:"warning,omitempty"`
}

// Identity is the name and permissions of a token, as returned by [Client.WhoAmI].
type Identity struct {
	Client string   `json:"client"`
	Rights []string `json:"rights"` // permissions: read, write, admin and metrics
	// Prefix restricts the token to keys that start with it. PrefixB64 is used instead if it is
	// not UTF-8. If both are empty, all keys are allowed.
	Prefix    string `json:"prefix,omitempty"`
	PrefixB64 []byte `json:"prefix_b64,omitempty"`
	// NoFlush is set if the token may neither flush a database nor delete a range.
	NoFlush bool `json:"no_flush,omitempty"`
}

// Cluster describes a cluster's health and members, as returned by [Client.Cluster].
type Cluster struct {
	State           string  `json:"state"`    // the most severe state among Problems
	Problems        []Fault `json:"problems"` // most severe first
	Name            string  `json:"name"`     // empty until the node has joined
	RingVersion     uint64  `json:"ring_version"`
	Settled         bool    `json:"settled"` // fully replicated, with no member joining or leaving
	Change          *Change `json:"change"`
	Hints           int64   `json:"hints"`            // writes awaiting hinted handoff
	UnderReplicated int     `json:"under_replicated"` // partitions that lack a replica
	Unserved        int     `json:"unserved"`         // partitions that cannot be read or written
	// LastRepair is when anti-entropy last found this node in sync with the other replicas, or nil
	// if it never has.
	LastRepair *time.Time `json:"last_repair,omitempty"`
	// Pending names the members whose new weight or zone is not in the ring yet.
	Pending []string `json:"pending,omitempty"`
	// Foreign lists other clusters whose nodes this node has met since it started.
	Foreign []string `json:"foreign,omitempty"`
	Members []Member `json:"members"`
	// InitialData means that the cluster has stored a file of serve --data, or is about to.
	InitialData bool `json:"initial_data,omitempty"`
	// CountsHidden means that the token has a prefix, so counts and sizes of keys are reported as 0.
	CountsHidden bool `json:"counts_hidden,omitempty"`
	// Executor and ExecutorState describe journal 0, which runs the transactions on untagged keys of database 0 and
	// those on several hash tags or databases.
	Executor      string        `json:"executor,omitempty"`
	ExecutorState ExecutorState `json:"executor_state,omitempty"`
	// Executors lists the journals whose state is not [ExecutorNone], in ascending order.
	Executors []Executor `json:"executors,omitempty"`
}

// ReplicasPlan is the effect of changing the replication factor, as returned by
// [Client.PlanReplicas].
type ReplicasPlan struct {
	Members     int   `json:"members"`
	From        int   `json:"from"`          // current replication factor
	To          int   `json:"to"`            // requested replication factor
	Copies      int   `json:"copies"`        // To, capped at Members
	Made        int   `json:"made"`          // partition replicas to create
	Dropped     int   `json:"dropped"`       // partition replicas to drop
	BytesToCopy int64 `json:"bytes_to_copy"` // estimate
	BytesToFree int64 `json:"bytes_to_free"` // estimate
	Spare       int   `json:"spare"`         // members that can be lost at once without losing acknowledged writes
	Absent      int   `json:"absent"`        // members that can be down with all keys available
}

// LayoutPlan is the effect of changing the layout, as returned by [Client.PlanLayout].
type LayoutPlan struct {
	From        string `json:"from"`          // current layout
	To          string `json:"to"`            // requested layout
	Changes     bool   `json:"changes"`       // false if there is nothing to do
	Moved       int    `json:"moved"`         // partition replicas that go to another member
	BytesToCopy int64  `json:"bytes_to_copy"` // estimate
}

// Ring is the partition table, as returned by [Client.Ring]. A key's partition is its xxhash64 modulo Partitions.
// Table[partition] lists the partition's replicas as indexes into Members, starting with the owner.
type Ring struct {
	Version    uint64       `json:"version"`
	Cluster    string       `json:"cluster"`
	Partitions int          `json:"partitions"`
	Replicas   int          `json:"replicas"`
	Members    []RingMember `json:"members"`
	Table      [][]int      `json:"table"`
	// Layout is "grouped" or "scattered".
	Layout string `json:"layout,omitempty"`
	// Ungrouped names the members of a grouped ring that are placed as if it were scattered.
	Ungrouped []string `json:"ungrouped,omitempty"`
	// Next is the target ring of a rebalance in progress, or nil.
	Next *Ring `json:"next,omitempty"`
}

// RingMember is a member's entry in a [Ring].
type RingMember struct {
	Name   string `json:"name"`
	HTTP   string `json:"http"`
	Weight int    `json:"weight"`
	Zone   string `json:"zone"`
}
