package journals

// A Scenario bounds one search. It starts with empty keys, and a tree that journal 1 has created.
type Scenario struct {
	Ops      []Op
	Journals uint8 // that have an executor at the start
	// Takeovers lists the journals that get a new executor, in order. Its length plus Journals is at
	// most four. The previous executor may resign first.
	Takeovers []uint8

	Moves      uint8 // moves and handoff requests after which a request stays at journal 0
	Timeouts   uint8 // after which a request is sent again
	Detours    uint8 // to any journal, by a request that no executor has received since its last move
	LateWrites uint8 // copies of write-backs that arrive at any later time
	Expiries   uint8 // of a backup's pause
	Releases   bool  // executors may release keys without being asked
	Peeks      bool  // executors may read keys from one replica
	Impatient  bool  // receivers do not wait for handoffs or tickets

	Weakness Weakness
}

// Objects is a set of keys and trees.
type Objects uint8

// The two keys and the tree.
const (
	X Objects = 1 << iota
	Y
	Tree
)

func (os Objects) has(o int) bool { return os&(1<<o) != 0 }

// Kind is the kind of an [Op].
type Kind uint8

// The kinds of operations.
const (
	Txn    Kind = iota // stores a unique value
	Set                // is plain and blind
	Get                // is plain unless its key is claimed
	Push               // adds two elements; a list is its length
	Pop                // takes an element from the first list that has one, or blocks
	Backup             // only reads; at most one, and without Set or a takeover of journal 0
)

// An Op is a client operation. It returns the values of Reads.
type Op struct {
	Kind          Kind
	Reads, Writes Objects
	Home          uint8
	Follows       bool // it starts after the previous operation has returned or blocked
}

func (op Op) uses() Objects { return op.Reads | op.Writes }

// apply is the sequential specification of operation number id.
func (op Op) apply(id int, before values) (after, result values, written Objects) {
	after = before
	for o, v := range before {
		if op.Reads.has(o) {
			result[o] = v
		}
		switch {
		case !op.Writes.has(o), op.Kind == Pop && (v == 0 || written != 0):
			continue
		case op.Kind == Pop:
			after[o]--
		case op.Kind == Push:
			after[o] += 2
		default:
			after[o] = uint8(10 * (id + 1))
		}
		written |= 1 << o
	}
	return after, result, written
}

// A Weakness disables one rule of the protocol.
type Weakness string

// The weaknesses. Each describes what the protocol does instead of following the rule.
const (
	Sound Weakness = ""

	PeekAtClaims        Weakness = "use a claimed key that a peek has found"
	AdoptForeignClaims  Weakness = "take a foreign claim for an orphan"
	ReadForeignClaims   Weakness = "read a key under a foreign claim"
	ClaimWithoutJournal Weakness = "compare claims without their journal"
	ReuseHandedClaim    Weakness = "use a claim that is being handed off"
	BlindHandoff        Weakness = "hand off a key unconditionally"
	HandOffOrphans      Weakness = "hand off an orphan claim without adopting it"

	IgnoreHeader       Weakness = "use a tree without owning it"
	ReuseHandedTree    Weakness = "use a tree until its handoff is stored"
	HeaderBeforePages  Weakness = "store a handoff's header before the pages"
	KeepPages          Weakness = "keep pages cached after a handoff"
	PagesWithHeader    Weakness = "fetch pages together with the header"
	CacheForeignHeader Weakness = "cache a foreign header"
	SeqPerJournal      Weakness = "count seqs per journal"
	BlindPageWrites    Weakness = "write back pages unconditionally"
	IgnoreDiffBase     Weakness = "replay differences without checking the base"
	HeaderDuringReplay Weakness = "store a handoff's header before the replay has ended"
	KeepReplayedPages  Weakness = "keep replayed pages although their handoff is stored"

	MoveWithoutEpoch   Weakness = "move a request without checking the epoch"
	RetryElsewhere     Weakness = "retry at another journal after a timeout"
	DetourAfterSending Weakness = "take a detour although an executor has received the request"

	LeaveWaiters      Weakness = "hand off a key without its waiters"
	IgnoreTickets     Weakness = "run requests before the listed tickets have arrived"
	ParkAfterAnswer   Weakness = "park requests only once the handoff is answered"
	AnswerBeforeWrite Weakness = "answer a handoff before its write is stored"
	GrantWhileParked  Weakness = "hand off a key whose tickets have not arrived"
	ParkHandoffs      Weakness = "park a handoff request instead of refusing it"
	SplitWaiterKeys   Weakness = "hand off only some of a waiter's keys"
	MovePausedWaiters Weakness = "move the waiters of a paused journal without their keys"
	TicketsPerJournal Weakness = "count tickets per journal"

	NoPause             Weakness = "back up without a pause"
	NoFinalCheck        Weakness = "finish a backup without checking its pause"
	RegisterBeforeFence Weakness = "read the register before the fence"
	SkipRegister        Weakness = "start an executor while the register is unavailable"
	PauseWithoutEpoch   Weakness = "pause without checking the epoch"
	PauseWithDirtyKeys  Weakness = "confirm a pause before keys are written back"
	PauseDuringRelease  Weakness = "confirm a pause while a release or handoff is in flight"
	ResumeOnOldRead     Weakness = "resume on a read of the register that overlaps batches"
)
