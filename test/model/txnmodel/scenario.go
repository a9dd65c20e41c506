package txnmodel

// A Scenario bounds one search. It starts with one executor serving and an empty log.
type Scenario struct {
	Initial [numKeys]Value // only key 0 can be a tree
	Clients [][]Op         // at most three, with four writing requests in all

	Takeovers  uint8
	Unknown    uint8 // commits whose outcome the executor does not learn
	WriteBacks uint8 // background writes of keys and pages, at most four
	Ticks      uint8 // the clock starts at 0

	// Frames is the number of frames, at most four, that the first client's node can send. If it
	// is 0, or for other clients, a request reaches one executor directly and is never retried.
	Frames uint8

	// Optional enables the steps of optional.go, unless it is 0. They could repeat forever, so they
	// make or give up only this many claims of each executor.
	Optional uint8

	// Peeks is how often executors may read a key from one replica. It excludes trees and Optional.
	Peeks uint8

	Weakness Weakness
}

// A Weakness disables one rule of the protocol.
type Weakness string

// The weaknesses. Each describes what the protocol does instead of following the rule.
const (
	Sound Weakness = ""

	ValidateBeforeClaim   Weakness = "validate before claiming"
	TrustNewClaims        Weakness = "skip validation of new claims"
	TrustOldClaims        Weakness = "skip validation of old claims"
	InheritClaims         Weakness = "adopt claims of older epochs"
	ReplaceNewerClaims    Weakness = "replace claims of newer epochs"
	ClaimByLogicalVersion Weakness = "claim by CAS on the logical version"
	IgnoreTombstones      Weakness = "validate absent keys by value"
	NoCommitEpoch         Weakness = "commit without checking the epoch"
	NoReadOnlyEpoch       Weakness = "read without checking the epoch"
	ClaimsExpire          Weakness = "expire a claim with its value"
	NoExpiryCheck         Weakness = "validate without checking expiry"

	TrustPeeks         Weakness = "validate a peeked key without confirming it first"
	KeepPeeks          Weakness = "keep unconfirmed keys in the cache after an attempt"
	IgnoreMissedPurges Weakness = "confirm a missing key despite a later purge or flush"
	ConfirmByVersion   Weakness = "confirm a tombstone by a value of the same version"

	BlindKeyWriteBack  Weakness = "write back keys unconditionally"
	BlindPageWriteBack Weakness = "write back pages unconditionally"
	DeleteWithoutSeq   Weakness = "forget the seq of a deleted page"
	TruncateEarly      Weakness = "truncate before write-back is acknowledged"
	ReuseReleasedClaim Weakness = "use a claim that is being released"
	ReadDuringRelease  Weakness = "fetch a key while a release carries its new value"

	NoTakeoverWriteBack Weakness = "take over without writing back"
	ReleaseEveryRecord  Weakness = "release each logged record in order at takeover"
	IgnoreDiffBase      Weakness = "replay diffs without checking the base"

	MergeChangedKeys     Weakness = "merge a background run whose keys have changed"
	MergeChangedTrees    Weakness = "merge a background run whose pages have changed"
	TrustBackgroundReads Weakness = "skip validation of a background run that read several keys"
	NoPageSnapshot       Weakness = "change pages that a background run has yet to read"

	FreezeChangedKeys   Weakness = "freeze keys that have changed or expired"
	FreezeWithOldValues Weakness = "freeze before the program runs, and keep the values that were read"
	FreezeWithOldTime   Weakness = "freeze before the program runs, and keep the time at which the run began"
	ReadFrozenKeys      Weakness = "read the keys that a background run has frozen"
	TrustFrozenClaims   Weakness = "skip validation of a frozen run's claims"
	MergeUnderNewClaims Weakness = "merge a frozen run after losing a claim"

	NoSecondScan            Weakness = "validate only the keys that the scan of a range has found"
	SkipClaimedKeys         Weakness = "skip a key of a range whose claim stands for a missing key"
	TrustOneTombstone       Weakness = "skip a key of a range whose tombstone is not on a quorum"
	TrustUsedKeysInRange    Weakness = "accept a key that a range has skipped, and that was then found"
	IgnoreTombstonesInRange Weakness = "validate a range without comparing its tombstones"
	IgnoreFlushesInRange    Weakness = "validate a range despite a flush"

	ResultsNotLogged    Weakness = "do not log results"
	ResultsNotCarried   Weakness = "truncate unacknowledged results"
	NoSessionToken      Weakness = "accept frames of other sessions"
	NoFrameNumber       Weakness = "accept frames out of order"
	AcceptEarlierReply  Weakness = "accept a no-write reply to an earlier attempt"
	StoreNoWriteResults Weakness = "answer retries with a no-write result kept in memory"
)
