package journals

const (
	numKeys      = 2
	tree         = 2   // the index of Tree in values
	creator      = 1   // the journal that owns the tree while it has no header
	garbage      = 255 // a page after a difference from another page was applied
	maxJournals  = 3
	maxExecutors = 4
	maxOps       = 4
)

type values [numKeys + 1]uint8

// state is the whole system. It is comparable, and copied for each step.
type state struct {
	orders uint32 // the set of serial orders that explain the replies so far; see search.go
	storage
	executors [maxExecutors]executor
	requests  [maxOps]request
	asks      [maxJournals]ask // by receiver
	late      write
	backup    backup

	takeovers, timeouts, detours, lateWrites, expiries uint8 // used so far

	duplicate, overtaken bool // seen only by the checker
}

type storage struct {
	keys         [numKeys]entry
	header, page page
	heads        [maxJournals]head
	started      uint8 // the register's set of journals
	pause        bool  // the register's open pause
}

type entry struct {
	value uint8
	claim claim
}

// A claim is unique, unless a handoff has written it with epoch 0.
type claim struct {
	exists                 bool
	journal, epoch, number uint8
}

// page is a header or a data page. A header's value is its journal. A missing page has seq 0.
type page struct{ value, seq uint8 }

func (header page) owner() uint8 {
	if header.seq == 0 {
		return creator
	}
	return header.value
}

type head struct {
	epoch, seq uint8
	resigned   bool
	results    uint8 // the set of requests that have committed here
	log        log
}

type log struct {
	keys    [numKeys]entry // the newest record of each
	changes [maxOps]change // of the data page, oldest first
	header  page           // of the newest handoff
}

// change is a difference from the page with seq base, or a whole value.
type change struct {
	page
	diff bool
	base uint8
}

type phase uint8

const (
	stopped phase = iota
	starting
	replaying
	idle
	executing // fetching and claiming
	validating
)

// executor is the memory of one incarnation.
type executor struct {
	phase               phase
	journal, epoch, seq uint8
	results, lastTicket uint8
	claims              [numKeys]uint8
	keys                [numKeys]cachedKey
	header, page        cachedPage
	batch               batch
	replay              log   // the records that it has yet to replay
	handoffSeq          uint8 // during a replay: of the newest logged handoff
	paused, sawNoPause  bool
}

type cachedKey struct {
	entry
	valid, held, dirty bool
	stale              bool  // the stored version has changed since the fetch
	leaving            bool  // its release or handoff has begun
	next               claim // what that leaves in the store
}

type cachedPage struct {
	page
	valid, dirty bool
}

// batch runs a request, or else hands objects off to a receiver.
type batch struct {
	request   uint8
	handoff   Objects
	receiver  uint8
	unchecked Objects
}

type status uint8

const (
	unsent   status = iota
	sent            // on its way to its journal
	accepted        // its node expects the answer from one executor
	blocked
	done
)

type request struct {
	status            status
	journal, executor uint8
	moves, ticket     uint8
	listed            Objects // of the handoff whose answer lists its ticket, until it arrives
	received          bool    // by an executor of its journal; only tracked in scenarios with detours

	// Only the checker and the logs use these.
	committed bool
	result    values
	behind    uint8 // the set of requests that were waiting when it first blocked
}

// ask is an unanswered request for a handoff, unless objects is empty.
type ask struct {
	objects Objects
	holder  uint8
}

// write is a write-back of one key or page, or nothing.
type write struct {
	key          uint8
	from         entry // the committed value, and the claim that it must replace
	next         claim
	header, page page
}
