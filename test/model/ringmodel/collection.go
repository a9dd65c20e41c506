package ringmodel

import (
	"github.com/thunderdb/thunderdb/test/model/search"
)

// Collection is a scenario for tombstone collection by a majority (docs/design/replication.md).
// The key starts with a value at version 1 on a majority, or purged. That value, a delete (2) and a
// put (3) arrive at any replica at any time, as writes or repairs. Each pass can stop after any step.
type Collection struct {
	Replicas Set
	Next     Set // the replicas after a rebalance; zero for none
	Full     Set // these skip their sync
	Passes   []Pass

	NewWrite  bool // adds a put at version 5, between the thresholds of the passes
	NewDelete bool // adds a delete at that version instead
	Flush     bool // a flush can remove version 1
	CatchUp   bool // one replica can take over another's mark
	Rewrite   bool // one CASPaxos round can give the key a new version
	Loss      bool // one replica can silently lose a value that all replicas hold
	Unanimous bool // adds a pass without marks under the old ring
	Lagging   bool // runs that pass after the rebalance instead, while a coordinator still counts the old ring as live

	Damages      uint8 // how often a replica can find its partition damaged, at any time
	MayBeDamaged Set   // the replicas to which that can happen

	Weaken CollectionWeakness
}

// Pass is one collection. The first has threshold 4, and the second 6.
type Pass struct {
	Leader, With Set
	Joint        bool // it runs during the rebalance
}

// CollectionWeakness is a deliberate bug in collection. Zero is the real protocol.
type CollectionWeakness int

// The weaknesses of collection.
const (
	NoThreshold             CollectionWeakness = iota + 1 // replicas accept values below their threshold
	LateOverwrites                                        // they do so if they hold a value
	LateTombstones                                        // they let tombstones below it replace values
	LateTombstonesOfMissing                               // they store tombstones between their mark and their threshold
	NoMarks                                               // reads ignore marks
	NoCompare                                             // a pass marks replicas that differ
	CompareOnlyOld                                        // it ignores entries above the threshold
	CompareOnce                                           // it compares each replica with the leader only once
	PurgeEarly                                            // it purges once the leader's mark is active
	CatchUpUnchecked                                      // a replica takes over a mark without comparing
	SyncWithoutMark                                       // a sync does not take over its sources' marks
	SyncUnchecked                                         // it keeps values that a source's threshold blocks
	MarkBeatsEqual                                        // a missing key outranks a value under an equal mark
	ActiveAtOnce                                          // a mark takes effect before all replicas have it

	KeepsMarks            // a damaged replica keeps its marks and its threshold
	HealsWithoutThreshold // it takes over neither from its sources
	TombstonesUnchecked   // it keeps a copied tombstone that a source's threshold blocks
	StoresWhileDamaged    // it stores and confirms writes
	VotesNotDrained       // passes and writes still count its lost votes after it has healed

	ThresholdOfOldRing    // a replica that knows the new ring raises its threshold for a pass of the old one
	ResendsBelowThreshold // a coordinator resends a write under the new ring although its own threshold blocks it
	TrustsFormerReplicas  // a prepare round uses a former replica's entry although the current replicas lack the key
)

// entry is what a replica holds. The zero entry is a missing key.
type entry struct {
	version uint8
	origin  uint8 // the version of the client's write
	deleted bool
}

const (
	deletion  = 2
	rewritten = 7
)

func (e entry) live() bool { return e.version != 0 && !e.deleted }

type copyState struct {
	entry
	threshold, mark, active uint8
}

// task is the progress of a pass, a catch-up or a sync.
type task struct {
	step            uint8
	node            nodeID
	sources         Set
	threshold, mark uint8 // the highest of the sources
	found           uint8 // the tombstone that a pass is to purge
	end             uint8 // the step before which a pass stops after it has given up; zero if it has not
}

type collectionState struct {
	copies  [maxNodes]copyState
	stored  [6]Set // who has ever stored each client write
	passes  [2]task
	catchUp task
	sync    task
	damage  damageState

	unanimous unanimousState

	visible                uint8 // the newest write that was acknowledged or read
	deletes, purgeable     uint8 // sets of versions: sent, and cleared for purging
	rewrote, lost, flushed bool
	rebalancing            bool
	synced, ringFenced     Set
}

// CheckCollection searches all states of a scenario, and returns how many it reached. The error is
// [ErrStaleRead] if a quorum can return a deleted value or miss an acknowledged one.
func CheckCollection(c Collection) (states int, err error) {
	return search.Space[collectionState, collectionState, event]{
		Initial: c.initial(),
		Key:     func(s *collectionState) collectionState { return *s },
		Expand: func(s *collectionState, emit func(*collectionState, event)) error {
			out := collector{Collection: &c, from: *s, emit: emit}
			if err := out.reads(); err != nil {
				return err
			}
			if err := out.laggingPrepares(); err != nil {
				return err
			}
			out.deliveries()
			out.passes()
			out.unanimousPass()
			out.catchUp()
			out.rebalance()
			out.damageSteps()
			out.heal()
			return nil
		},
	}.Check()
}

func (c *Collection) initial() []collectionState {
	purged := collectionState{visible: deletion, deletes: 1 << deletion}
	for n := range c.Replicas.all() {
		purged.copies[n] = copyState{threshold: deletion + 1, mark: deletion + 1, active: deletion + 1}
	}
	states := []collectionState{purged}
	for _, holders := range subsets(c.Replicas, c.Replicas.majority()) {
		s := collectionState{visible: 1}
		for n := range holders.all() {
			s.copies[n].entry = entry{version: 1, origin: 1}
		}
		states = append(states, s)
	}
	return states
}

// collector generates the steps from one state.
type collector struct {
	*Collection
	from collectionState
	emit func(*collectionState, event)
}

func (c *collector) step(actor nodeID, text string, number uint8, peers Set, change func(*collectionState)) {
	next := c.from
	change(&next)
	if next.synced != c.from.synced && next.synced == c.Next {
		next.stored = [6]Set{}    // writes that need only the new ring start now
		next.damage.copy = task{} // the read ring has changed
	}
	if next != c.from {
		c.emit(&next, event{actor, text, number, peers})
	}
}

// rings returns the replicas that reads use, and those of the newest ring.
func (c *collector) rings() (read, newest Set) {
	switch {
	case !c.from.rebalancing:
		return c.Replicas, c.Replicas
	case c.from.synced != c.Next:
		return c.Replicas, c.Next
	}
	return c.Next, c.Next
}

func (c *collector) quorum(nodes Set) bool {
	read, newest := c.rings()
	return nodes.hasMajorityOf(read) && nodes.hasMajorityOf(newest)
}

// subsets returns the subsets of a size.
func subsets(of Set, size int) (all []Set) {
	for some := of; some != 0; some = (some - 1) & of {
		if some.size() == size {
			all = append(all, some)
		}
	}
	return all
}
