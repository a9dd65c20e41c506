package ringmodel

// Ring is one version of the ring.
type Ring struct {
	Members  Set
	Replicas Set // the members that hold the key
	// Forgets are removed without their cooperation. They may still be running, unaware of it.
	Forgets Set
}

// Scenario is a sequence of rings, with the requests and faults that can interleave with it.
type Scenario struct {
	Rings   []Ring // the cluster starts settled on the first
	Overlap bool   // a ring can be chosen before the previous rebalance completes
	// StrictSync lets a node copy only from nodes that read the same ring, as in node/topology.
	// Safety depends on it only if reads can move to one ring while a later one is being synced.
	StrictSync bool
	// Cancellations names the rings that cancel earlier ones.
	Cancellations []Cancellation

	TwoWrites bool // clients write twice instead of once
	// Reads adds reads that return a write before it is acknowledged. Even without it, every
	// possible read is checked for staleness in every state.
	Reads    bool
	SlowRead bool // adds one read whose replies arrive in separate steps

	Restart bool // one node can crash and restart with its store
	MayFail Set  // one of these can fail permanently, at any time
	Full    Set  // these have no space for copies, and skip every sync that is optional
	Stuck   Set  // these have no space for ring 2, and never sync it

	Damages      uint8 // how often a replica can find its partition damaged, at any time
	MayBeDamaged Set   // the replicas to which that can happen
	// DrainMembers checks an alternative rule: a drain asks all members, not only the replicas.
	DrainMembers bool

	// ByMajority checks a rule that node/topology does not have: a rebalance waits only for a
	// majority of each ring's replicas, so that it can complete while a member is down.
	ByMajority bool

	Weaken Weakness
}

// Weakness is a set of deliberate protocol bugs. Zero is the real protocol.
type Weakness uint32

// The weaknesses can be combined with |.
const (
	NoJointQuorum      Weakness = 1 << iota // writes use only the newest ring
	NoFence                                 // sync sources still serve coordinators with an old ring
	VolatileFence                           // a restart lowers the fence
	OneSource                               // a sync copies from one replica instead of N-W+1
	OnlyNewReplicas                         // replicas that stay do not sync
	OnlyPreviousRing                        // a sync ignores all older rings but the last
	NoWriteBack                             // reads return values that no quorum holds
	WriteBackToOneRing                      // reads need a quorum only in the ring they read
	ReadEarly                               // a node reads from a ring once it has synced itself
	ReadForgotten                           // reads move to a ring with a forgotten member
	DeleteEarly                             // a node deletes data once the newest ring moves it
	NoBypass                                // copying waits for members that are down
	NoFollow                                // a node does not move its reads to a ring that another node reads

	ReadsWhileDamaged  // a damaged replica answers reads
	WritesWhileDamaged // it stores and confirms writes
	SourceWhileDamaged // it is a source for a rebalance
	TooFewCopies       // it heals from N-W other replicas
	CopyFromAbstainer  // it heals from a replica that is damaged too
	NoDrain            // it heals while requests still count its lost vote
	NoStartOver        // it keeps counting its sources after its rings change
	AnyCoordinator     // a member that is no replica coordinates, and is not drained
	DoneEarly          // a former replica reports done while it still coordinates a request

	VetoAfterSync       // a member vetoes a ring that it has already synced
	VetoByAnyNode       // a node vetoes a ring of which it is not a member
	VolatileVeto        // a restart withdraws a veto
	TrustUnknownCounter // a sync counter that has skipped a ring counts for that ring

	KeepSources // a sync keeps counting its sources after reads have moved to a newer ring
)

// version numbers the rings from 1. Zero means none.
type version uint8

// span is a range of live ring versions, inclusive.
type span struct{ oldest, newest version }

// model generates the steps of a scenario.
type model struct {
	Scenario
	unreduced bool // disables both state space reductions, to test them
}

func (m *model) weakened(w Weakness) bool { return m.Weaken&w != 0 }
func (m *model) ring(v version) Ring      { return m.Rings[v-1] }
func (m *model) last() version            { return version(len(m.Rings)) }

// union merges the rings of a span that are not cancelled within it.
func (m *model) union(live span) (all Ring) {
	for v := max(live.oldest, 1); v <= live.newest; v++ {
		if m.isCancelled(v, live.newest) {
			continue
		}
		r := m.ring(v)
		all = Ring{all.Members | r.Members, all.Replicas | r.Replicas, all.Forgets | r.Forgets}
	}
	return all
}

// forgotten returns the nodes that any ring up to v forgets.
func (m *model) forgotten(v version) (nodes Set) {
	for _, r := range m.Rings[:v] {
		nodes |= r.Forgets
	}
	return nodes
}

// everMembers returns the members of all rings up to v, including cancelled ones.
func (m *model) everMembers(v version) (nodes Set) {
	for _, r := range m.Rings[:v] {
		nodes |= r.Members
	}
	return nodes
}

// jointQuorum reports whether nodes include a majority of the replicas of every live ring.
func (m *model) jointQuorum(nodes Set, live span) bool {
	for v := live.oldest; v <= live.newest; v++ {
		if !m.isCancelled(v, live.newest) && !nodes.hasMajorityOf(m.ring(v).Replicas) {
			return false
		}
	}
	return true
}
