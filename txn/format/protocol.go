package format

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
)

// The messages between nodes are part of the peer protocol. Each starts with its kind.
const (
	// FrameMessage brings a Frame from an origin to an executor, which answers with a Reply.
	FrameMessage = 'f'
	// RelayedMessage is a FrameMessage that another node has passed on.
	RelayedMessage = 'F'
	// ResultsMessage brings a session ID and a Reply from an executor to an origin, which answers with a Presence.
	ResultsMessage = 'r'
	// WaitersMessage announces a new executor, and names the node that it replaces, if any. A member answers
	// with its session if it has blocked requests, and otherwise with 0.
	WaitersMessage = 'w'
	// RewindMessage brings a listing's request to an executor; see package rewind.
	RewindMessage = 'p'
	// JournalMessage precedes one of the five messages above with the number of a journal other than 0.
	JournalMessage = 'j'
	// RoomMessage asks for the free and the total bytes of a member's store.
	RoomMessage = 's'
	// OrphansMessage brings trees and their keys to a replica, which answers with the trees that those do not refer to.
	OrphansMessage = 'o'
	// ClaimsMessage brings a ring version, a journal, an epoch and a partition to a member. It answers with the next
	// partition to ask for, and the clients' keys before that one that have claims of earlier epochs. The answer is
	// empty if it cannot tell without a scan.
	ClaimsMessage = 'l'
	// ColdnessMessage brings trees and their keys to a replica, which answers with each one's rank for eviction.
	ColdnessMessage = 'c'
	// InterruptMessage asks a member to interrupt a long program. It answers whether it has done so.
	InterruptMessage = 'i'
	// CapacityMessage asks for a member's work memory for one request.
	CapacityMessage = 'm'
	// SavedMessage brings the saved keys of a snapshot to the exporting node, if that has asked for them. The answer
	// says whether it has accepted them.
	SavedMessage = 'x'
	// SnapshotsMessage brings the epoch and the last write of journal 0 from a new executor. A member answers with its
	// snapshots that can resume.
	SnapshotsMessage = 'X'
)

// JournalPrefix returns what precedes a message about a journal.
func JournalPrefix(j claim.Journal) []byte {
	if j == 0 {
		return nil
	}
	return []byte{JournalMessage, byte(j)}
}

// The names of the programs that every executor has.
const (
	OperationsProgram = "operations"
	MultiKeyProgram   = "multikey"
	SequenceProgram   = "sequence"
	CountProgram      = "count"
	FlushProgram      = "flush"
	SweepProgram      = "sweep"
	EvictProgram      = "evict"
	SettleProgram     = "settle"
	TouchProgram      = "touch"
	ReclaimProgram    = "reclaim"
	ScanProgram       = "scan"
	StrayProgram      = "stray pages"
	SnapshotProgram   = "snapshot"
	ImportProgram     = "import"
	HandOffProgram    = "hand off"
	PauseProgram      = "pause"
	PriorityProgram   = "priority"
)

// Nodes rely on each other to use these times and sizes.
const (
	// RequestTimeout is how long a request may take. A large one gets another TimePerKey for each key.
	RequestTimeout = 10 * time.Second
	TimePerKey     = time.Millisecond
	// Period is how often an executor writes back and does its other maintenance.
	Period = 500 * time.Millisecond
	// Heartbeat is how often an origin with blocked requests checks that the executor still has them.
	Heartbeat = 250 * time.Millisecond
	// SessionTimeout is how long an executor keeps the results and waiters of a silent origin.
	SessionTimeout = 30 * time.Second
	// SnapshotTimeout is how long a snapshot or a pause lasts once its owner is silent.
	SnapshotTimeout = time.Minute
	// SlowAfter is how long a request that can block may take before its origin watches its caller. The
	// executor asks about the callers of older requests before it commits for them.
	SlowAfter = 50 * time.Millisecond
	// A frame is full at FrameRequests requests, or at FrameBytes of arguments.
	FrameRequests = 1024
	FrameBytes    = 1 << 20
)
