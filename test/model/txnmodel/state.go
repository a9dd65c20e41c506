package txnmodel

const (
	numKeys      = 2
	numPages     = 2
	numExecutors = 2
	maxClients   = 3
	maxOps       = 4 // per client
	maxCommits   = 4
	maxWrites    = 4
	maxFrames    = 4
)

// state is the whole system. It is comparable, and copied for each step.
type state struct {
	history historyID
	storage
	executors [numExecutors]executor
	clients   [maxClients]client
	writes    [maxWrites]write // write-backs in flight; they outlive their executor
	frames    [maxFrames]frame
	lagging   [numKeys]entry // the replica that executors peek at

	clock, flushes                              uint8
	takeovers, unknown, writeBacks, sent, peeks uint8 // used so far

	audit audit
}

// audit is seen only by the checker.
type audit struct {
	committed, toldNoWrite [maxClients][maxOps]bool
	duplicate, swept       bool
}

type storage struct {
	keys  [numKeys]entry
	pages [numPages]page
	head  head
}

// entry is a stored key, or a tombstone.
type entry struct {
	value   Value
	version uint8 // changes with every write to the register
	logical uint8 // unchanged by claims and releases
	claim   claimID
	seq     uint8 // of the last write-back under this claim
	purged  bool  // the tombstone is gone
}

// claimID is unique. The zero claimID means unclaimed.
type claimID struct{ epoch, number uint8 }

func (c claimID) exists() bool { return c.epoch != 0 }

// logicalVersion is the version of values committed at seq. It differs from those of plain writes.
func logicalVersion(seq uint8) uint8 { return 128 + seq }

type page struct {
	n, seq  uint8
	deleted bool
}

type head struct {
	epoch, seq uint8
	log        log
	results    [maxOps]result // by request ID, for the client that retries
}

// log has the record of seq at index seq-1. Truncated records are zero.
type log [maxCommits]record

type record struct {
	keys  [numKeys]keyRecord
	pages [numPages]pageRecord
}

type keyRecord struct {
	claim claimID
	seq   uint8 // 0 if the key was not written
	value Value
}

type pageRecord struct {
	page       // the new page; for a diff, n is the amount to add; seq is 0 if unchanged
	diff bool  // otherwise a full image or a deletion
	base uint8 // the seq that a diff applies to
}

type result struct {
	valid, wrote bool
	values       values
}

type phase uint8

const (
	down phase = iota
	recovering
	idle
	executing // fetching and claiming
	validating
	committing
)

// executor is the memory of one incarnation. Its epoch is also its session token.
type executor struct {
	phase              phase
	epoch, seq, claims uint8
	keys               [numKeys]cachedKey
	pages              [numPages]cachedPage
	replay             log // records that the takeover has yet to process
	results            [maxOps]result
	lastFrame          uint8
	batch              batch
	background         background
}

type cachedKey struct {
	entry
	valid, held bool
	peeked      bool  // and not yet confirmed
	flushing    uint8 // the seq of an unacknowledged release whose value storage may lack
	stored      uint8 // records up to this seq need no write-back
}

type cachedPage struct {
	page
	valid  bool
	stored uint8 // records up to this seq need no write-back
}

type batch struct {
	client, op     uint8
	frame          uint8 // the number of the frame to answer; 0 for a direct request
	now            uint8
	fresh          Keys // claimed since the last execution began
	unchecked      Keys
	epochUnchecked bool
	merging        bool // the result of the background run
	scan           scan
}

type client struct {
	op     uint8 // index of the current operation
	status status
}

type status uint8

const (
	ready     status = iota
	forwarded        // invoked, and waiting for an executor to take it
	waiting          // for a reply
)
