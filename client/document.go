package client

import "time"

// KeyInfo is one key of a listing. A key that is not UTF-8 stands in KeyB64,
// in base64 (RFC 4648, standard alphabet, padded), and Key is empty.
type KeyInfo struct {
	Key     string     `json:"key,omitempty"`
	KeyB64  []byte     `json:"key_b64,omitempty"`
	ETag    string     `json:"etag"`
	Size    int        `json:"size"` // bytes of the value
	Expires *time.Time `json:"expires,omitempty"`
}

// KeyPage is a page of GET /v1/keys. Complete, not an empty page, ends a
// listing; until then Cursor asks for the next page, of any node.
type KeyPage struct {
	Keys     []KeyInfo `json:"keys"`
	Cursor   string    `json:"cursor"`
	Complete bool      `json:"complete"`
}

// Record is one line of an export, and of the NDJSON that a bulk load takes.
// Exactly one of Key and KeyB64, and of Value and ValueB64, is set.
type Record struct {
	Key         *string    `json:"key,omitempty"`
	KeyB64      []byte     `json:"key_b64,omitempty"`
	Value       *string    `json:"value,omitempty"`
	ValueB64    []byte     `json:"value_b64,omitempty"`
	ContentType string     `json:"content_type,omitempty"`
	Expires     *time.Time `json:"expires,omitempty"`
	TTL         string     `json:"ttl,omitempty"`     // taken in, never given out
	Version     string     `json:"version,omitempty"` // given out by Changes; see KeepVersions
	Deleted     bool       `json:"deleted,omitempty"` // given out by Changes, never taken in: the key has no value
}

// BulkLine is a line of what POST /v1/bulk answers: progress (Read, Stored,
// Failed and Existing so far), an error of one input line (Line and Error), or, with
// Done, the totals that end the stream.
type BulkLine struct {
	Read   int64 `json:"read"`
	Stored int64 `json:"stored"`
	Failed int64 `json:"failed"`
	// Existing is how many records were left out, for their keys had values: see Import.
	Existing int64     `json:"existing,omitempty"`
	Line     int64     `json:"line,omitempty"` // counts from 1
	Error    string    `json:"error,omitempty"`
	Until    time.Time `json:"until,omitzero"`    // as in Problem
	Warning  string    `json:"warning,omitempty"` // a CSV row or column was skipped or may not be data
	Done     bool      `json:"done,omitempty"`
}

// BatchOp is one element of what POST /v1/batch takes.
type BatchOp struct {
	Op          string  `json:"op"` // get, put or delete
	Key         *string `json:"key,omitempty"`
	KeyB64      []byte  `json:"key_b64,omitempty"`
	Value       *string `json:"value,omitempty"`
	ValueB64    []byte  `json:"value_b64,omitempty"`
	ContentType string  `json:"content_type,omitempty"`
	TTL         string  `json:"ttl,omitempty"` // a Go duration: 60s, 12h
}

// BatchResult is one element of what POST /v1/batch answers, at the place of
// its BatchOp. Status is the status code that the operation alone would have
// had.
type BatchResult struct {
	Op       string    `json:"op"`
	Key      *string   `json:"key,omitempty"`
	KeyB64   []byte    `json:"key_b64,omitempty"`
	Status   int       `json:"status"`
	ETag     string    `json:"etag,omitempty"`
	Value    *string   `json:"value,omitempty"`
	ValueB64 []byte    `json:"value_b64,omitempty"`
	Error    string    `json:"error,omitempty"`
	Until    time.Time `json:"until,omitzero"` // as in Problem
}

// Replica is one place where a key lives.
type Replica struct {
	Name    string `json:"name"`
	Addr    string `json:"addr"` // of its HTTP listener
	Alive   bool   `json:"alive"`
	Version string `json:"version,omitempty"` // what it holds; none where it holds nothing
	// Written is when that was written, by the clock of the node that stamped it.
	Written *time.Time `json:"written,omitempty"`
	State   string     `json:"state"` // live, deleted, expired, absent or unknown
}

// Explanation says where a key lives and why: GET /v1/explain/{key}.
type Explanation struct {
	Key         string    `json:"key,omitempty"`
	KeyB64      []byte    `json:"key_b64,omitempty"`
	Partition   int       `json:"partition"`
	Owner       string    `json:"owner"`
	Replicas    []Replica `json:"replicas"`
	RingVersion uint64    `json:"ring_version"`
}

// Change is a change of the ring that is under way.
type Change struct {
	To         uint64   `json:"to"` // the ring version that it leads to
	WaitingFor []string `json:"waiting_for"`
	// Reasons is, by name, what keeps some of these from going on; nil where none
	// has said so.
	Reasons     map[string]string `json:"reasons,omitempty"`
	BytesToMove int64             `json:"bytes_to_move"` // in all, about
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
	Partitions int    `json:"partitions"` // that it owns
	Keys       int64  `json:"keys"`       // alive on it, at most 2 s old
	Bytes      int64  `json:"bytes"`
	Version    string `json:"version"` // of its software
	// Trouble is why it cannot use its store; none where it can.
	Trouble string `json:"trouble,omitempty"`
	// Lacks is why it does not hold all that it is a replica of; none where it does.
	Lacks string `json:"lacks,omitempty"`
	// Silent says that it has not answered: Keys, Bytes and what follows are not known.
	Silent bool `json:"silent,omitempty"`
	// Requests counts the reads and writes of keys that clients have asked it for since it
	// began, and RequestMicros the microseconds that these took, one after the other.
	Requests      int64 `json:"requests"`
	RequestMicros int64 `json:"request_micros"`
	Repaired      int64 `json:"repaired"`              // entries that it has mended since then, here or elsewhere
	StoreBytes    int64 `json:"store_bytes"`           // of memory or disk that its store takes
	StoreLimit    int64 `json:"store_limit,omitempty"` // up to which these can grow now; 0 where that is not known
}

// The states of a cluster.
const (
	StateOK       = "ok"       // every key is served, and has all its copies
	StateDegraded = "degraded" // copies are missing, or no other node may be lost
	StateDown     = "down"     // some keys are not served
)

// Fault is one reason why the state of a cluster is not ok. One whose own State is ok
// needs nobody to act.
type Fault struct {
	State string `json:"state"`          // what it makes of the cluster
	Node  string `json:"node,omitempty"` // that it is about; none where it is about several
	What  string `json:"what"`           // is wrong, in a sentence
	Do    string `json:"do,omitempty"`   // about it; none where it ends by itself
	// Warning is "certificate", "store" or "backup" for a problem that needs action although
	// its State is ok, and "" otherwise. Warnings come after all other problems.
	Warning string `json:"warning,omitempty"`
}

// Identity is who a client is by the token that it shows, and what that may do: GET /v1/whoami.
type Identity struct {
	Client string   `json:"client"`
	Rights []string `json:"rights"` // of read, write, admin and metrics
	// The keys that it may use begin with Prefix, or PrefixB64 where that is not UTF-8; all
	// where both are empty.
	Prefix    string `json:"prefix,omitempty"`
	PrefixB64 []byte `json:"prefix_b64,omitempty"`
}

// Cluster is the state of a cluster: GET /v1/cluster.
type Cluster struct {
	State           string  `json:"state"`    // the worst of Problems
	Problems        []Fault `json:"problems"` // the worst first
	Name            string  `json:"name"`     // empty where the node is in none yet
	RingVersion     uint64  `json:"ring_version"`
	Settled         bool    `json:"settled"` // every member has all its copies, and nobody comes or goes
	Change          *Change `json:"change"`
	Hints           int64   `json:"hints"`            // entries that the nodes keep in mind for members that have missed them
	UnderReplicated int     `json:"under_replicated"` // partitions that lack a replica
	Unserved        int     `json:"unserved"`         // partitions that cannot be read or written
	// LastRepair is when the node last found all that it holds to be the same on
	// the other replicas, nil before the first time.
	LastRepair *time.Time `json:"last_repair,omitempty"`
	// Foreign is other clusters of which the node has met nodes since it started.
	Foreign []string `json:"foreign,omitempty"`
	Members []Member `json:"members"`
}

// ReplicasPlan is what another number of replicas would change: GET
// /v1/cluster/replicas/{n}.
type ReplicasPlan struct {
	Members     int   `json:"members"`
	From        int   `json:"from"`          // how many copies each key is to have now
	To          int   `json:"to"`            // and then
	Copies      int   `json:"copies"`        // how many it would have: no more than there are members
	Made        int   `json:"made"`          // copies of partitions that members fetch
	Dropped     int   `json:"dropped"`       // and that they give up
	BytesToCopy int64 `json:"bytes_to_copy"` // about
	BytesToFree int64 `json:"bytes_to_free"` // about
	Spare       int   `json:"spare"`         // members that may be lost at once then, and no acknowledged write with them
	Absent      int   `json:"absent"`        // members that may be down then while all keys are served
}

// Ring is the whole partition table: GET /v1/ring. The partition of a key is
// its xxhash64 modulo Partitions; Table[partition] lists the members that hold
// it as indexes into Members, the owner first.
type Ring struct {
	Version    uint64       `json:"version"`
	Cluster    string       `json:"cluster"`
	Partitions int          `json:"partitions"`
	Replicas   int          `json:"replicas"`
	Members    []RingMember `json:"members"`
	Table      [][]int      `json:"table"`
	// Next is the ring that a change leads to; nil where none is under way.
	Next *Ring `json:"next,omitempty"`
}

// RingMember is a member as the ring knows it.
type RingMember struct {
	Name   string `json:"name"`
	HTTP   string `json:"http"`
	Weight int    `json:"weight"`
	Zone   string `json:"zone"`
}
