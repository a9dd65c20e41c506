package admission

// Outcome is what a replica does with an entry.
type Outcome uint8

const (
	// Failed means that the replica could not be asked, or that its store is damaged, full or failing.
	Failed Outcome = iota
	// NeedsRead means that the decision depends on what the replica holds.
	NeedsRead
	// Admitted means that no bound stops the entry. The store makes it Stored, Superseded, Evicted or Failed.
	Admitted

	// Stored means that the replica holds the entry.
	Stored
	// Superseded means that the replica holds a newer entry.
	Superseded
	// Evicted means that the replica lacks the key, and may have evicted this entry or a newer one.
	Evicted
	// Flushed means that a flush has deleted the entry.
	Flushed
	// Collected means that the entry is a tombstone which the replica's mark has replaced.
	Collected

	// Promised means that the replica has promised the key to a newer write.
	Promised
	// BelowThreshold means that the entry is older than the replica's GC threshold.
	BelowThreshold
	// BelowFloor means that the entry is older than the replica's promise floor.
	BelowFloor
)

var outcomeNames = [...]string{
	Failed: "failed", NeedsRead: "needs a read", Admitted: "admitted",
	Stored: "stored", Superseded: "superseded", Evicted: "evicted", Flushed: "flushed", Collected: "collected",
	Promised: "promised", BelowThreshold: "below the GC threshold", BelowFloor: "below the promise floor",
}

// String returns the name of the outcome.
func (o Outcome) String() string { return outcomeNames[o] }
