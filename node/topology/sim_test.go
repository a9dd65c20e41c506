//go:build !race

// A simulation is one goroutine, so the race detector has nothing to find. Its runtime also crashes occasionally if
// these tests run beside many synctest bubbles (Go 1.26.8).

package topology

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/thunderdb/thunderdb/node/internal/ringrules"
	"github.com/thunderdb/thunderdb/ring"
)

// simNames are the machines of a simulation.
var simNames = []string{"a", "b", "c", "d", "e"}

// simWrites limits the writes of a simulation. Each write has its own key.
const simWrites = 64

// sim runs the pure rules of this package, and requests that follow them, in random order. Messages arrive late, twice
// or never, and nodes crash and lose their stores. There is one partition.
type sim struct {
	t       *testing.T
	seed    uint64
	rnd     *rand.Rand
	nodes   []*simNode
	flying  []func()              // messages in flight
	slow    []func()              // messages with a long delay
	calm    bool                  // no message is lost
	rings   map[string]*ring.Ring // of all simulations, by record
	made    map[uint64]*ring.Ring // of this one, by version
	decided map[uint64]*ring.Record
	read    map[uint64]bool // versions that somebody reads from
	nextID  uint64
	writes  int
	early   int    // how often a node has synced before it knew that all have acknowledged
	acked   uint64 // a bit for each write that was acknowledged
	log     []string

	disputes int // how often a proposer has heard of two different accepted records
}

// simNode is one storage identity.
type simNode struct {
	sim   *sim
	name  string
	id    uint64
	led   *hardState
	saved *hardState // what led will be after a crash
	store uint64     // a bit for each write that it holds
	wiped bool       // the identity is lost
	prop  *proposer
	asked bool            // the proposer has asked to accept
	ops   []*simOp        // writes that it coordinates
	pulls map[uint64]bool // the sources it has synced from for version pullV[0], while it reads from pullV[1]
	pullV [2]uint64
}

// simOp is a write in progress.
type simOp struct {
	bit  uint64
	live []*ring.Ring
	gone func(storage uint64) bool
	got  map[uint64]bool
	read uint64 // the version that its node read when it began
}

func newSim(t *testing.T, seed uint64, rings map[string]*ring.Ring) *sim {
	s := &sim{
		t: t, seed: seed, rnd: rand.New(rand.NewPCG(seed, 1)), rings: rings, made: map[uint64]*ring.Ring{},
		decided: map[uint64]*ring.Record{}, read: map[uint64]bool{},
	}
	first := ring.Record{Version: 1, Cluster: "c", Partitions: 1, Replicas: 3}
	members := []int{1, 2, 3, 3, 3, 3, 4, 4}[s.rnd.IntN(8)]
	for i, name := range simNames {
		n := s.add(name)
		if i < members {
			first.Members = append(first.Members, ring.Member{Name: name, Storage: n.id, Weight: 1})
		}
	}
	for _, n := range s.nodes[:members] {
		n.led.Records, n.led.Read = []ring.Record{first}, 1
		for _, m := range first.Members {
			n.led.Progress[m.Storage] = Progress{1, 1, 1}
		}
	}
	return s
}

// add starts a node with an empty store.
func (s *sim) add(name string) *simNode {
	s.nextID++
	n := &simNode{sim: s, name: name, id: s.nextID}
	n.led = (&hardState{Storage: n.id}).clone()
	n.saved = n.led
	s.nodes = append(s.nodes, n)
	return n
}

func (s *sim) logf(format string, args ...any) {
	s.log = append(s.log, fmt.Sprintf(format, args...))
}

func (s *sim) fail(format string, args ...any) {
	s.t.Helper()
	for _, line := range s.log[max(0, len(s.log)-60):] {
		s.t.Log(line)
	}
	for _, n := range s.nodes {
		if h := n.led; h.hi() > 0 {
			s.t.Logf("%s%d wiped=%v %d..%d read=%d fence=%d %+v store=%b members=%v removed=%v", n.name, n.id, n.wiped,
				h.lo(), h.hi(), h.Read, h.Fence, h.Progress, n.store, h.newest().Members, h.newest().Removed)
		}
	}
	s.t.Fatalf("seed %d: %s", s.seed, fmt.Sprintf(format, args...))
}

// ringsOf returns the live rings of a hard state.
func (s *sim) ringsOf(h *hardState) []*ring.Ring { return h.live(s.allRingsOf(h)) }

// allRingsOf returns a ring for each record of a hard state.
func (s *sim) allRingsOf(h *hardState) []*ring.Ring {
	var out []*ring.Ring
	for _, r := range h.Records {
		if made := s.made[r.Version]; made != nil {
			out = append(out, made)
			continue
		}
		key := fmt.Sprint(r)
		if s.rings[key] == nil {
			made, err := ring.New(r)
			if err != nil {
				s.fail("ring %+v: %v", r, err)
			}
			s.rings[key] = made
		}
		s.made[r.Version] = s.rings[key] // update checks that versions have one record
		out = append(out, s.rings[key])
	}
	return out
}

// update changes a node's hard state as Keeper.update does, and checks the invariants.
func (n *simNode) update(change func(*hardState) error) {
	old, next := n.led, n.led.clone()
	if err := change(next); err != nil {
		n.sim.fail("%s%d: %v", n.name, n.id, err)
	}
	next.advance()
	n.sim.checkRecords(next)
	n.checkRemoved(old, next)
	gained, lost := moved(n.id, n.sim.ringsOf(old), n.sim.ringsOf(next))
	if next.hi() > 0 {
		next.Clean = cleanAfter(next, n.sim.ringsOf(next), lost)
	}
	if old.hi() > 0 || next.hi() != 1 {
		if len(gained) > 0 {
			n.store = 0
		}
	}
	n.led = next
	if !next.equalIgnoringPeers(old) {
		n.saved = next
	}
	if next.Read > old.Read && old.hi() > 0 && n.led.takesPart() {
		n.checkRead()
	}
}

// checkRecords checks that no version has two records.
func (s *sim) checkRecords(h *hardState) {
	for i := range h.Records {
		r := &h.Records[i]
		if was := s.decided[r.Version]; was != nil && !sameRecord(was, r) {
			s.fail("version %d has two records:\n%+v\n%+v", r.Version, *was, *r)
		}
		s.decided[r.Version] = r
	}
}

// checkRemoved checks that the newest record mentions every member of a live ring, and that a pruned node never becomes
// a member again.
func (n *simNode) checkRemoved(old, next *hardState) {
	for m := range next.members(next.hi()) {
		if !ringrules.Mentions(next.newest(), m.Storage) {
			n.sim.fail("%s%d does not know what has become of %s%d", n.name, n.id, m.Name, m.Storage)
		}
	}
	if old.pruned() && next.takesPart() {
		n.sim.fail("%s%d is a member again", n.name, n.id)
	}
}

// checkRead checks that reads have not moved too early. If other nodes already read from the version, a member that a
// later version forgets does not matter to a node that learns of both.
func (n *simNode) checkRead() {
	first := !n.sim.read[n.led.Read]
	n.sim.read[n.led.Read] = true
	for m := range n.led.members(n.led.Read) {
		if _, forgotten := n.led.removed(m.Storage); first && !forgotten && n.sim.node(m.Storage).led.own().Ack < n.led.Read {
			n.sim.fail("%s%d reads from %d, which %s has not acknowledged", n.name, n.id, n.led.Read, m.Name)
		}
	}
	for _, m := range n.led.record(n.led.Read).Members {
		if _, forgotten := n.led.removed(m.Storage); forgotten && first {
			n.sim.fail("%s%d reads from %d, of which %s is forgotten", n.name, n.id, n.led.Read, m.Name)
		}
		if other := n.sim.node(m.Storage); other.led.own().Sync < n.led.Read {
			n.sim.fail("%s%d reads from %d, which %s%d has not synced", n.name, n.id, n.led.Read, other.name, other.id)
		}
	}
}

func (s *sim) node(id uint64) *simNode { return s.nodes[id-1] }

func (n *simNode) knowledge() Knowledge {
	return Knowledge{Storage: n.id, Records: n.led.Records, Progress: n.led.Progress}
}

func (n *simNode) learn(in Knowledge) {
	if !n.wiped {
		n.update(func(h *hardState) error { return h.merge(&in) })
	}
}

// runs reports whether a node takes part in anything.
func (n *simNode) runs() bool {
	_, forgotten := n.led.removed(n.id)
	return !n.wiped && n.led.hi() > 0 && !forgotten
}

// send queues a message. Unless calm is set, it may be lost or duplicated.
func (s *sim) send(message func()) {
	if s.calm {
		s.flying = append(s.flying, message)
		return
	}
	for range []int{0, 1, 1, 1, 1, 2}[s.rnd.IntN(6)] {
		s.flying = append(s.flying, message)
	}
}

// sendSlowly queues a message that may take much longer than others.
func (s *sim) sendSlowly(message func()) {
	if s.rnd.IntN(3) > 0 {
		s.send(message)
		return
	}
	s.slow = append(s.slow, message)
}

// arrive delivers a random one of the messages.
func (s *sim) arrive(messages *[]func()) {
	i, last := s.rnd.IntN(len(*messages)), len(*messages)-1
	message := (*messages)[i]
	(*messages)[i] = (*messages)[last]
	*messages = (*messages)[:last]
	message()
}

// step simulates one random event.
func (s *sim) step() {
	switch dice := s.rnd.IntN(100); {
	case dice < 60 && len(s.flying) > 0:
		s.arrive(&s.flying)
		return
	case dice < 62 && len(s.slow) > 0:
		s.arrive(&s.slow)
		return
	}
	n := s.nodes[s.rnd.IntN(len(s.nodes))]
	if n.wiped {
		return
	}
	switch dice := s.rnd.IntN(100); {
	case dice < 10:
		for _, to := range s.nodes {
			n.tell(to)
		}
	case !n.runs():
	case dice < 30:
		n.ack()
	case dice < 75:
		for range 3 {
			n.pull()
		}
	case dice < 84:
		n.write()
	case dice < 92:
		n.propose(n.anyChange)
	case dice < 94:
		n.crash()
	case dice < 95:
		n.wipe()
	case dice < 96:
		n.clean()
	case dice < 97:
		n.ops = nil // The node abandons its writes, but messages in flight may still arrive.
	default:
		n.bypass()
	}
}

// bypass treats all members that have not acknowledged as down, even if they are running.
func (n *simNode) bypass() {
	if n.led.takesPart() && n.led.lo() < n.led.hi() {
		n.update(func(h *hardState) error { h.Fence = h.hi(); return nil })
	}
}

// tell sends what a node knows to another, or only names the records.
func (n *simNode) tell(to *simNode) {
	if n.led.hi() == 0 || to.wiped {
		return
	}
	know := n.knowledge()
	if n.sim.rnd.IntN(2) == 0 {
		know = know.between(n.id, to.id).named()
	}
	n.sim.send(func() {
		if _, err := to.led.recordsOf(&know); err != nil {
			has := to.knowledge().named()
			n.sim.send(func() {
				if to.led.lo() > has.version() && has.version() > 0 { // It has dropped the base of the deltas, so the exchange is repeated.
					n.tell(to)
					return
				}
				to.learn(n.knowledge().beyond(&has))
			})
			return
		}
		to.learn(know)
	})
}

func (n *simNode) ack() {
	if !n.led.takesPart() {
		return
	}
	reached := Progress{Ack: n.led.hi(), Done: n.led.Read}
	for _, op := range n.ops {
		reached.Ack = min(reached.Ack, op.live[len(op.live)-1].Version())
		reached.Done = min(reached.Done, op.read)
	}
	n.update(func(h *hardState) error {
		h.raise(reached)
		return nil
	})
}

// tasks returns what is still to be compared for version v.
func (n *simNode) tasks(v uint64) []Task {
	live := n.led.live(n.sim.allRingsOf(n.led)[n.led.base()-n.led.lo() : v-n.led.lo()+1])
	if at := ([2]uint64{v, n.led.Read}); n.pullV != at {
		n.pullV, n.pulls = at, map[uint64]bool{}
	}
	tasks := plan(n.id, live, n.led.newest(), func(m ring.Member) bool { return !n.sim.node(m.Storage).wiped }, nil)
	var left []Task
	for _, task := range tasks {
		for _, g := range task.Groups {
			for _, m := range g.Members {
				if n.pulls[m.Storage] {
					g.Need--
				}
			}
			if g.Need > 0 {
				left = append(left, Task{Partition: task.Partition, Groups: []Group{g}})
			}
		}
	}
	return left
}

// pull compares a partition with one source, or finds that all is synced.
func (n *simNode) pull() {
	v := n.led.toSync()
	if v == 0 {
		return
	}
	if len(newState(n.name, n.led, n.sim.allRingsOf(n.led), func() {}).cancelledPartitions()) > 0 {
		n.store = 0
	}
	if r := n.sim.allRingsOf(n.led)[v-n.led.lo()]; r.IndexOf(n.id) >= 0 {
		n.update(func(h *hardState) error { h.Fence = max(h.Fence, v); return nil })
	}
	tasks := n.tasks(v)
	if len(tasks) == 0 {
		n.sim.logf("%s%d has synced %d", n.name, n.id, v)
		if len(n.led.behind(v, acked)) > 0 {
			n.sim.early++
		}
		n.update(func(h *hardState) error { h.raise(Progress{Sync: v}); return nil })
		return
	}
	task := tasks[n.sim.rnd.IntN(len(tasks))]
	g := task.Groups[0]
	if len(g.Members) == 0 {
		return
	}
	from := n.sim.node(g.Members[n.sim.rnd.IntN(len(g.Members))].Storage)
	if from.wiped {
		return
	}
	from.learn(n.knowledge())
	if from.led.lo() > g.Version {
		return
	}
	from.update(func(h *hardState) error { h.Fence = max(h.Fence, v); return nil })
	n.store |= from.store
	n.pulls[from.id] = true
}

// crash restarts a node from its saved state.
func (n *simNode) crash() {
	n.sim.logf("%s%d crashes", n.name, n.id)
	n.prop, n.ops, n.pulls, n.led = nil, nil, map[uint64]bool{}, n.saved
}

// wipe destroys a store, provided that all earlier losses have been repaired. The machine returns under the same name
// with a new storage ID.
func (n *simNode) wipe() {
	hi := n.led.hi()
	for _, o := range n.sim.nodes {
		if o.runs() && (o.led.lo() != hi || o.led.hi() != hi) {
			return
		}
	}
	if len(n.led.newest().Members) < 3 || n.sim.anyLost() {
		return
	}
	n.sim.logf("%s%d loses its store", n.name, n.id)
	n.crash()
	n.wiped, n.store = true, 0
	n.sim.add(n.name)
}

func (n *simNode) clean() {
	if n.led.lo() != n.led.hi() || len(n.led.Clean) == 0 {
		return
	}
	n.store = 0
	n.update(func(h *hardState) error { h.Clean = nil; return nil })
}
