package nodetest

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
	"github.com/thunderdb/thunderdb/txn"
)

// nemesis injects the faults of a search. They overlap, except that a node suffers one at a time.
type nemesis struct {
	*search
	dice   *rand.Rand
	active []*activeFault
	// injected has the kinds of fault that have struck.
	injected map[string]bool
	// trapped handles the node that has reached the step of the armed trap. It is nil while none is armed.
	trapped func(name string) repair
	// trapKind is the kind of fault that has armed the trap.
	trapKind string
	caught   chan string
	copies   storeCopies
}

// A repair ends a fault. The zero value belongs to a fault that needs none.
type repair struct {
	do func()
	// minLength is added to the fault's random duration.
	minLength time.Duration
	// advised says that status must lead the operator to the repair, so it may be left out at the end.
	advised bool
	// skipped says that the fault was impossible, and armed that it waits for the trap.
	skipped, armed bool
}

// notInjected is the result of a fault that is impossible at the moment.
var notInjected = repair{skipped: true}

// activeFault is a fault that has not been repaired yet.
type activeFault struct {
	repair
	victims []string
	until   time.Time
}

// searchFaults are the kinds of fault. Each gets a running node that suffers no other.
var searchFaults = map[string]func(n *nemesis, victim string) repair{
	"crash":                 (*nemesis).crash,
	"crash of all":          (*nemesis).crashAll,
	"crash at a step":       func(n *nemesis, _ string) repair { return n.atStep(allSteps(), n.crash) },
	"shutdown":              (*nemesis).shutDown,
	"pause":                 (*nemesis).pause,
	"pause in a request":    (*nemesis).pauseInRequest,
	"pause at a step":       func(n *nemesis, _ string) repair { return n.atStep(allSteps(), n.pause) },
	"pause at a write-back": func(n *nemesis, _ string) repair { return n.atStep(writeBackSteps, n.pause) },
	failingWriteBackFault:   (*nemesis).failWriteBacks,
	slowWriteBackFault:      (*nemesis).slowWriteBacks,
	"failing step":          (*nemesis).failStep,
	"one-way cut":           (*nemesis).cutOneWay,
	"partition":             (*nemesis).partition,
	"slow links":            (*nemesis).slowLinks,
	"full store":            (*nemesis).fillStore,
	"hanging store":         (*nemesis).hangStore,
	"slow metadata":         (*nemesis).slowMetadata,
	slowNodeFault:           (*nemesis).slowNode,
	damageFault:             (*nemesis).damagePartitions,
	"clock skew":            (*nemesis).skewClock,
	"join":                  (*nemesis).join,
	"leave":                 (*nemesis).leave,
	"replicas":              (*nemesis).changeReplicas,
	"layout":                (*nemesis).changeLayout,
	cancelFault:             (*nemesis).cancelChange,
	stuckFault:              (*nemesis).starveChange,
	splitChangeFault:        (*nemesis).splitChange,
	fiveReplicasFault:       (*nemesis).splitChangeToFive,
	oldCopyFault:            (*nemesis).restoreOldCopy,
	wipeFault:               (*nemesis).wipe,
	replacementFault:        (*nemesis).replace,
	stopFault:               (*nemesis).stopTogether,
	fullStopFault:           (*nemesis).stopWithFullStores,
}

// nemesisTick is how often faults are started and repaired.
const nemesisTick = 25 * time.Millisecond

func newNemesis(s *search) *nemesis {
	return &nemesis{search: s, dice: rand.New(rand.NewPCG(s.Seed(), 46)), injected: map[string]bool{}, caught: make(chan string, 1)}
}

// run starts and repairs faults for a while.
func (n *nemesis) run(d time.Duration) {
	if n.plan.firstFault != "" {
		n.inject(n.plan.firstFault)
	}
	next := time.Now().Add(within(n.dice, n.plan.faultEvery))
	damageDue := time.Now().Add(within(n.dice, d*2/3)) // A plan with damage must not end without any.
	outageBegun := false
	for end := time.Now().Add(d); time.Now().Before(end); n.operator.pass(nemesisTick) {
		n.handleTrap()
		if n.opts.damages && !n.injected[damageFault] && time.Now().After(damageDue) {
			n.inject(damageFault)
		}
		if !outageBegun && n.plan.outage > 0 && time.Until(end) < d/3 {
			outageBegun = true
			n.inject(oneOf(n.dice, "pause in a request", "pause at a write-back", "partition", "crash"))
		}
		if !outageBegun {
			n.repairIf(func(f *activeFault) bool { return time.Now().After(f.until) })
		}
		if time.Now().Before(next) {
			continue
		}
		next = time.Now().Add(within(n.dice, 2*n.plan.faultEvery))
		n.inject(oneOf(n.dice, n.plan.faults...))
	}
	n.trap.arm("", 0, nil)
	n.handleTrap()
}

// inject starts a fault, unless every node suffers one already.
func (n *nemesis) inject(kind string) {
	victim, ok := n.pickVictim()
	if !ok {
		return
	}
	r := searchFaults[kind](n, victim)
	switch {
	case r.armed:
		n.trapKind = kind
	case !r.skipped:
		n.noteInjected(kind)
		n.track(r, victim)
	case kind == wipeFault, kind == replacementFault:
		n.inject("crash")
	}
}

func (n *nemesis) noteInjected(kind string) {
	if !n.injected[kind] {
		n.injected[kind] = true
		simnet.Count("injected: " + kind)
	}
}

// finish lets the active faults continue for a while, and repairs those that are not left to the operator.
func (n *nemesis) finish(outage time.Duration) {
	n.operator.pass(outage)
	leaveToOperator := n.dice.IntN(4) == 0
	n.repairIf(func(f *activeFault) bool { return !f.advised || !leaveToOperator })
	if n.opts.Forgetful {
		n.finishStops()
	}
	n.operator.pass(time.Second) // nodes that have left exit
	if len(n.Live()) == 0 {      // nobody could give advice
		n.repairIf(func(*activeFault) bool { return true })
	}
}

func (n *nemesis) track(r repair, victims ...string) {
	if r.do != nil {
		length := r.minLength + within(n.dice, n.plan.faultLength)
		n.active = append(n.active, &activeFault{repair: r, victims: victims, until: time.Now().Add(length)})
	}
}

func (n *nemesis) repairIf(due func(*activeFault) bool) {
	var remaining []*activeFault
	for _, f := range n.active {
		if due(f) {
			f.do()
		} else {
			remaining = append(remaining, f)
		}
	}
	n.active = remaining
}

// healthy returns the running nodes that suffer no fault.
func (n *nemesis) healthy() []string {
	return slices.DeleteFunc(n.Live(), func(name string) bool {
		return slices.ContainsFunc(n.active, func(f *activeFault) bool { return slices.Contains(f.victims, name) })
	})
}

// pickVictim prefers executors, because their failures have the most consequences.
func (n *nemesis) pickVictim() (name string, ok bool) {
	candidates := n.healthy()
	for _, name := range n.healthy() {
		if len(n.process(name).layer.Stats().Journals) > 0 {
			candidates = append(candidates, name)
		}
	}
	if len(candidates) == 0 {
		return "", false
	}
	return oneOf(n.dice, candidates...), true
}

// otherMachines returns the names of all machines but one, in a random order.
func (n *nemesis) otherMachines(but string) []string {
	names := slices.Sorted(maps.Keys(n.operator.running))
	names = slices.DeleteFunc(names, func(name string) bool { return name == but })
	n.dice.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names
}

func (n *nemesis) crash(victim string) repair {
	if n.opts.Forgetful {
		return n.crashMemoryNode(victim)
	}
	n.operator.kill(victim, false)
	return repair{do: func() { n.operator.start(victim) }, advised: true}
}

func (n *nemesis) crashAll(string) repair {
	for _, name := range n.healthy() {
		restart := n.crash(name)
		restart.advised = false // a node must run to give advice
		n.track(restart, name)
	}
	return repair{}
}

// shutDown asks a node to exit, and kills it before the restart if it still runs, as a supervisor would.
func (n *nemesis) shutDown(victim string) repair {
	n.event("fault: %s is asked to shut down", victim)
	l := n.life(victim)
	delete(n.operator.running, victim)
	n.running.Go(func() {
		l.program.shutDown()
		<-l.done
		n.bury(l)
	})
	return repair{do: func() { n.crash(victim).do() }}
}

func (n *nemesis) pause(victim string) repair {
	n.Pause(victim)
	return repair{do: func() { n.Resume(victim) }}
}

// pauseInRequest pauses a node when it next uses its store. A pause at a random time mostly finds it idle.
func (n *nemesis) pauseInRequest(victim string) repair {
	hook := &n.life(victim).store.beforeCall
	hook.Store(new(func() { n.Pause(victim) }))
	return repair{do: func() {
		hook.Store(nil)
		n.Resume(victim)
	}}
}

// writeBackSteps are those after which a deposed executor still writes keys and pages.
var writeBackSteps = []txn.Step{txn.StepWriteBack, "half the keys", "half the pages"}

func allSteps() []txn.Step {
	return slices.Concat(takeoverSteps, servingSteps, slices.Sorted(maps.Keys(midSteps)), []txn.Step{txn.StepValidateAside})
}

// atStep makes a fault hit the next executor that reaches one of the steps, which is drawn now. The executor waits
// there for handleTrap.
func (n *nemesis) atStep(steps []txn.Step, fault func(victim string) repair) repair {
	if n.trapped != nil {
		n.trap.arm("", 0, nil) // its step is rare in this run
		n.handleTrap()
	}
	n.trapped = fault
	n.trap.arm(oneOf(n.dice, steps...), n.dice.IntN(2), func(name string) {
		n.Pause(name)
		n.caught <- name
	})
	return repair{armed: true}
}

func (n *nemesis) handleTrap() {
	select {
	case victim := <-n.caught:
		if n.operator.running[victim] {
			r := n.trapped(victim)
			if r.skipped {
				n.Resume(victim)
			} else {
				n.noteInjected(n.trapKind)
				n.track(r, victim)
			}
		}
		n.trapped = nil
	default:
	}
}

// cut cuts some directions, given as pairs of hosts.
func (n *nemesis) cut(kind Cut, directions [][2]string) repair {
	for _, d := range directions {
		n.net.Cut(d[0], d[1], kind)
	}
	return repair{do: func() {
		for _, d := range directions {
			n.net.Cut(d[0], d[1], Open)
		}
	}}
}

func (n *nemesis) cutOneWay(victim string) repair {
	others := n.otherMachines(victim)
	inbound := n.dice.IntN(2) == 0
	var directions [][2]string
	for _, other := range others[:n.dice.IntN(len(others)+1)] {
		if inbound {
			directions = append(directions, [2]string{other, victim})
		} else {
			directions = append(directions, [2]string{victim, other})
		}
	}
	return n.cut(Stall, directions)
}

// partition separates the victim, and sometimes a companion, from all or some of the others.
func (n *nemesis) partition(victim string) repair {
	machines := append([]string{victim}, n.otherMachines(victim)...)
	split := min(oneOf(n.dice, 1, 1, 2), len(machines))
	near, far := machines[:split], machines[split:]
	if len(far) > 1 && n.dice.IntN(3) == 0 {
		far = far[1:] // that node reaches both sides
	}
	return n.separate(near, far)
}

// separate cuts all links between two groups of machines.
func (n *nemesis) separate(near, far []string) repair {
	var directions [][2]string
	for _, a := range near {
		for _, b := range far {
			directions = append(directions, [2]string{a, b}, [2]string{b, a})
		}
	}
	return n.cut(oneOf(n.dice, Stall, Break), directions)
}

func (n *nemesis) slowLinks(victim string) repair {
	others := n.otherMachines(victim)
	set := func(t Transit) {
		for _, other := range others {
			n.net.Transit(victim, other, t)
			n.net.Transit(other, victim, t)
		}
	}
	set(Transit{Delay: within(n.dice, 300*time.Millisecond), Jitter: 60 * time.Millisecond, Loss: oneOf(n.dice, 0, 0.02, 0.2)})
	return repair{do: func() { set(*n.opts.Transit) }}
}

func (n *nemesis) fillStore(victim string) repair {
	n.FailStore(victim, oneOf(n.dice, kv.ErrFull, ErrBrimful, errOnlyHeadroom))
	return repair{do: func() { n.FailStore(victim, nil) }, advised: true}
}

func (n *nemesis) hangStore(victim string) repair {
	n.Hang(victim, n.dice.IntN(2) == 0)
	return repair{do: func() { n.Unhang(victim) }}
}

// slowMetadata slows down the saves of the victim's ring state, votes and clock. Writes of entries stay fast.
func (n *nemesis) slowMetadata(victim string) repair {
	delay := oneOf(n.dice, 400*time.Millisecond, time.Second, 2500*time.Millisecond)
	n.event("fault: the store of %s takes %v longer to save metadata", victim, delay)
	store := n.life(victim).store
	store.saveDelay.Store(int64(delay))
	return repair{do: func() { store.saveDelay.Store(0) }}
}

func (n *nemesis) skewClock(victim string) repair {
	n.Clock(victim).Set(within(n.dice, 2*n.plan.skew) - n.plan.skew)
	return repair{do: func() { n.Clock(victim).Set(0) }}
}

// maxMachines bounds the cost of a run.
const maxMachines = 9

func (n *nemesis) join(string) repair {
	if n.operator.machines >= maxMachines {
		return notInjected
	}
	n.operator.start(n.operator.newName())
	return repair{}
}

// command runs an operator's command in the background. The cluster may refuse it.
func (n *nemesis) command(through, what string, run func(ctx context.Context, l *life) error) {
	l := n.life(through)
	n.event("fault: %s is asked to %s", through, what)
	n.running.Go(func() {
		if !l.enter() {
			return
		}
		defer l.asking.Done()
		ctx, cancel := context.WithTimeout(l.clients, n.opts.Timeout)
		defer cancel()
		err := run(ctx, l)
		n.event("%s has answered the request to %s: %v", through, what, err)
	})
}

func (n *nemesis) leave(victim string) repair {
	if n.mustStay(victim) {
		return notInjected
	}
	n.command(victim, "leave", func(ctx context.Context, l *life) error { return l.node.Leave(ctx, node.ChangeOptions{}) })
	return repair{}
}

func (n *nemesis) changeReplicas(victim string) repair {
	n.setReplicas(victim, 1+n.dice.IntN(5))
	return repair{}
}

func (n *nemesis) setReplicas(through string, replicas int) {
	n.command(through, "change the replication factor", func(ctx context.Context, l *life) error {
		return l.node.SetReplicas(ctx, replicas, node.ChangeOptions{})
	})
}

// changeLayout switches to the layout that the victim does not have.
func (n *nemesis) changeLayout(victim string) repair {
	layout := ring.Grouped
	if r := n.Node(victim).Ring(); r != nil && r.Record().Layout == ring.Grouped {
		layout = ring.Scattered
	}
	n.command(victim, "change the layout to "+layout.String(), func(ctx context.Context, l *life) error { return l.node.SetLayout(ctx, layout, node.ChangeOptions{}) })
	return repair{}
}
