package maintenance

import "github.com/thunderdb/thunderdb/node/internal/admission"

// This file decides what a copy does about each entry, given the target's answer. It does no I/O; target.go does.

// purpose says why entries are copied, and in which direction. Each is one bit, so that a rule can name several.
type purpose uint16

const (
	// forRebalance pulls a partition for a new ring.
	forRebalance purpose = 1 << iota
	// forRefill pulls a damaged partition.
	forRefill
	// forCatchUp pulls from a replica whose mark this node is taking over.
	forCatchUp
	// forRecovery replaces those three while replicas are lost, when any entry may be the last copy.
	forRecovery
	// forVerification finds the entries of this node that the source of a pull lacks. It sends none.
	forVerification
	// forCollectionPull and forCollectionPush make replicas agree below a new GC threshold.
	forCollectionPull
	forCollectionPush
	// forCollectionRepair exchanges old entries before that threshold is raised.
	forCollectionRepair
	// forRepairPull and forRepairPush are anti-entropy.
	forRepairPull
	forRepairPush
	// forHandoff pushes leftover entries to a replica that already has all acknowledged writes.
	forHandoff
	// forMerge spreads the entries of a recovered store, which must reach every replica.
	forMerge
	// forBackfill pulls into a rolled-back store that does not vote yet. The merge that follows deals with refused entries.
	forBackfill

	anySync       = forRebalance | forRefill | forCatchUp
	anyCollection = forCollectionPull | forCollectionPush
	anyPurpose    = ^purpose(0)
)

// action is what a copy does about one entry.
type action uint8

const (
	// retry leaves the entry pending, and its partition incomplete.
	retry action = iota
	// count records that the target holds the entry.
	count
	// skip resolves an entry that the target does not need.
	skip
	// evictHere follows the target's eviction, by evicting the entry from this node.
	evictHere
	// keep gets the entry past this node's eviction floor, because its other replicas may be leaving.
	keep
	// rewrite has a CASPaxos round decide whether the entry is current, and give it a new version if so. The entry
	// stays pending if the round fails.
	rewrite
	// rewriteOrStore is rewrite, but stores the entry as it is if too few replicas are left for a round.
	rewriteOrStore
	// rewriteOrSkip is rewrite, but resolves the entry if too few replicas are left for a round.
	rewriteOrSkip
	// tryRewrite is rewrite, but leaves a failure to the next repair.
	tryRewrite
)

// traits are the facts about an entry that a rule can require.
type traits uint8

const (
	// old means that the entry is below the GC threshold of the copy, so offering it again cannot help.
	old traits = 1 << iota
	// expendable means that the eviction policies of both replicas allow evicting the entry.
	expendable

	always traits = 0
)

// outcomes is a set of outcomes. Outcome o is bit 1<<o.
type outcomes uint16

const (
	stored     outcomes = 1 << admission.Stored
	unneeded   outcomes = 1<<admission.Superseded | 1<<admission.Flushed | 1<<admission.Collected
	admitted   outcomes = 1 << admission.Admitted
	evicted    outcomes = 1 << admission.Evicted
	belowFloor outcomes = 1 << admission.BelowFloor
	refused    outcomes = 1<<admission.Promised | 1<<admission.BelowThreshold | belowFloor
)

// rules is the table of actions. The first row that matches applies, and an entry that matches none is retried.
var rules = [...]struct {
	purposes purpose
	outcomes outcomes
	when     traits
	action   action
}{
	{anyPurpose, stored, always, count},
	{anyPurpose, unneeded, always, skip},

	{anySync | forRecovery, evicted, expendable, skip},
	{anySync | forRecovery, evicted, always, keep},
	{anySync, refused, old, rewriteOrStore},

	{forVerification, admitted, always, skip},
	{forVerification, evicted, expendable, evictHere},
	{forVerification, evicted | refused, old, rewriteOrSkip},

	{forCollectionPush, evicted, expendable, evictHere},
	{anyCollection, evicted | refused, old, rewrite},

	{forRepairPush, evicted, expendable, evictHere},
	{forRepairPush, evicted, always, tryRewrite},

	{forHandoff, belowFloor, always, skip},
	{forHandoff, refused, old, skip},

	{forBackfill, refused, always, skip},

	// The source follows any other eviction in its next anti-entropy round.
	{anyPurpose, evicted, always, skip},
}

// actionFor looks up an action in the table.
func actionFor(p purpose, o admission.Outcome, has traits) action {
	for _, rule := range rules {
		if rule.purposes&p != 0 && rule.outcomes&(1<<o) != 0 && rule.when&has == rule.when {
			return rule.action
		}
	}
	return retry
}
