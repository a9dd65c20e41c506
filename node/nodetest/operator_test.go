package nodetest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/witness"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/server/assembly"
)

// operator knows which machines can be started again, and otherwise only what the first two lines
// of `thunderdb status` say. It also starts the next process of a node that has decided to restart.
type operator struct {
	t    *testing.T
	c    *txnCluster
	dice *rand.Rand

	machines int             // how many names have been used
	running  map[string]bool // the processes that were started and not killed
	stopped  map[string]bool // the nodes that are down and can be started with their stores
	forced   bool            // whether a command was run that may lose writes
	removed  bool            // whether a node has exited because it was removed while it was unreachable
	acted    time.Time       // when advice was last followed

	// terminating holds the running nodes that have got SIGTERM.
	terminating map[string]bool
	// restored holds the nodes that were given an old copy of their store.
	restored []string

	slowed map[slowPart]func() // ends each fault of slowDown
}

// The defaults of --forget-after and --replace-after, shortened.
const (
	forgetAfter  = 20 * time.Second
	replaceAfter = 10 * time.Second
)

// newOperator starts a cluster of n1 to n<size> with automatic removal enabled.
func newOperator(t *testing.T, size int, opts Options) *operator {
	t.Helper()
	o := prepareOperator(t, opts)
	o.found(size)
	return o
}

// prepareOperator returns the operator of a cluster that has no nodes yet.
func prepareOperator(t *testing.T, opts Options) *operator {
	t.Helper()
	opts.Detect = time.Second
	opts.FoundingWait = 2 * time.Second
	opts.ReplaceAfter = replaceAfter
	opts.forgetAfter = forgetAfter
	o := &operator{t: t, c: newCheckedCluster(t, opts), running: map[string]bool{}, stopped: map[string]bool{}}
	o.terminating = map[string]bool{}
	o.dice = rand.New(rand.NewPCG(o.c.Seed(), 33))
	return o
}

// found starts the first nodes.
func (o *operator) found(size int) {
	o.t.Helper()
	for range size {
		o.running[o.newName()] = true
		o.c.Start(fmt.Sprint("n", o.machines))
	}
	o.c.AwaitSettled()
	for name := range o.running {
		o.c.setMember(name, false) // see start
	}
}

func (o *operator) newName() string {
	o.machines++
	return fmt.Sprint("n", o.machines)
}

func (o *operator) start(name string) {
	if o.c.hanging(name) != nil { // the node would hang while it opens its store
		o.c.Unhang(name)
	}
	_, err := o.c.Cluster.start(name)
	if errors.Is(err, kv.ErrFull) { // the node has exited with that message
		o.c.FailStore(name, nil)
		_, err = o.c.Cluster.start(name)
	}
	must(o.t, err)
	o.c.setMember(name, false) // so that pass, and not the cluster, handles its exit
	o.running[name] = true
	delete(o.stopped, name)
}

// kill ends a node. Unless it is lost, it can be started again.
func (o *operator) kill(name string, lost bool) {
	o.c.Kill(name)
	delete(o.running, name)
	o.stopped[name] = !lost
}

func (o *operator) wipe(name string) {
	o.c.FailStore(name, nil)
	o.c.Wipe(name)
	o.c.setMember(name, false)
}

// pass lets time pass, and handles the nodes that exit meanwhile.
func (o *operator) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); o.c.Pass(min(time.Until(end), 500*time.Millisecond)) {
		o.handleExits()
	}
}

// handleExits restarts the nodes whose processes have exited, unless they have left the cluster.
func (o *operator) handleExits() {
	for _, name := range slices.Sorted(maps.Keys(o.running)) {
		p := o.c.process(name)
		switch {
		case p.life.ended() != nil: // It is still running.
		case o.terminating[name]:
			o.noteTerminated(p.life)
		case p.restart != nil:
			o.restart(p)
		case p.life.err == nil:
			o.kill(name, true)
		default:
			o.t.Fatalf("%s exited: %v", name, p.life.err)
		}
	}
}

// restart starts the successor of a process.
func (o *operator) restart(p *process) {
	name := p.life.name
	o.t.Logf("%s restarts: %v", name, p.life.err)
	if errors.Is(p.life.err, witness.ErrRolledBack) && !slices.Contains(o.restored, name) {
		o.t.Fatalf("the store of %s was taken for an old copy", name)
	}
	if p.restart.Store == assembly.EmptyStore {
		o.removed = true
	}
	if p.handoff != nil {
		must(o.t, p.handoff(o.t.Context(), o.c.Store(name)))
	}
	switch {
	case p.storeErr == nil:
		o.c.restarts[name] = p.restart
	case errors.Is(p.storeErr, kv.ErrFull): // A server exits with that message, and is started with its first settings.
		o.c.FailStore(name, nil)
	default:
		o.t.Fatalf("%s exited: %v", name, p.storeErr)
	}
	o.start(name)
}

func (o *operator) status(name string) node.Status {
	st, err := o.c.Node(name).Status(o.t.Context())
	must(o.t, err)
	return st
}

// unwell returns the nodes on which `status --wait` would still wait, or that warn of the network.
func (o *operator) unwell() []string {
	return slices.DeleteFunc(o.c.Live(), func(name string) bool {
		st := o.status(name)
		warned := slices.ContainsFunc(st.Problems, func(p health.Problem) bool { return p.Warning == "network" })
		return st.State == health.OK && st.Settled && len(st.Pending) == 0 && !warned
	})
}

// recovers reports whether all nodes report OK within d, without any action.
func (o *operator) recovers(d time.Duration) bool {
	for end := time.Now().Add(d); len(o.unwell()) > 0; o.pass(2 * time.Second) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}

// mustRecover fails the test unless all nodes come to report OK without any action; see awaitRecovery.
func (o *operator) mustRecover() {
	must(o.t, o.awaitRecovery())
}

// awaitRecovery returns an error unless all nodes come to report OK without any action. There is one exception: a node
// with a full store may join meanwhile, and no status can name that fault before the node receives data. Every node that
// is not OK must then advise to give that store more space.
func (o *operator) awaitRecovery() error {
	fullBefore := o.fullNonMembers()
	if o.recovers(3 * time.Minute) {
		return nil
	}
	stillWaiting := o.fullNonMembers()
	joined := slices.DeleteFunc(fullBefore, func(name string) bool { return slices.Contains(stillWaiting, name) })
	for _, name := range o.unwell() {
		st := o.status(name)
		if len(st.Problems) == 0 || !advisesSpaceFor(st.Problems[0], joined) {
			return fmt.Errorf("there was nothing to do, but %s still reports %+v, %+v", name, st.Problems, st.Change)
		}
	}
	return nil
}

// advisesSpaceFor reports whether a problem's advice is to give one of some nodes more space.
func advisesSpaceFor(problem health.Problem, nodes []string) bool {
	return problem.Warning == "" && slices.ContainsFunc(nodes, func(name string) bool { return problem.Advice.Has(remedy.AddSpace, name) })
}

// fullNonMembers returns the running nodes that have a full store and have not joined. That includes a removed node that
// is restarting to join again, and one that has begun to join but has not refused any data yet.
func (o *operator) fullNonMembers() []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(o.running)) {
		if errors.Is(o.c.failing(name), kv.ErrFull) && !o.couldBeFoundFull(name) {
			names = append(names, name)
		}
	}
	return names
}

// couldBeFoundFull reports whether a node is a member, or is joining and knows that it lacks space.
func (o *operator) couldBeFoundFull(name string) bool {
	n := o.c.Node(name)
	has := func(r *ring.Ring) bool { return r != nil && r.Index(name) >= 0 }
	if !has(cmp.Or(n.NextRing(), n.Ring())) {
		return false
	}
	lacksSpace := func(p health.Problem) bool { return advisesSpaceFor(p, []string{name}) }
	return has(n.Ring()) || slices.ContainsFunc(o.status(name).Problems, lacksSpace)
}

// repair asks a random node for its status and follows the advice, until all nodes report OK.
func (o *operator) repair() {
	const steps = 20
	for range steps {
		o.pass(8 * time.Second) // failures are detected, and nodes that were started have met
		unwell := o.unwell()
		if len(unwell) == 0 {
			return
		}
		asked := unwell[o.dice.IntN(len(unwell))]
		st := o.status(asked)
		var headline health.Problem
		if len(st.Problems) > 0 {
			headline = st.Problems[0]
		}
		o.t.Logf("status of %s: %s: %s. %s", asked, st.State, headline.What, headline.Do)
		o.c.event("status of %s: %s: %s. %s", asked, st.State, headline.What, headline.Do)
		for _, p := range st.Problems {
			if p.State != health.OK && p.Transient == (p.Do != "") {
				o.t.Fatalf("%+v must either be transient or have advice", p)
			}
		}
		// A node that has just become OK can still warn of a past fault, or advise more replicas. Neither needs a repair.
		isPast := headline.Kind == problemkind.RecentDamage || headline.Kind == problemkind.OldCopy
		isNotice := headline.Kind == problemkind.LowRedundancy
		if headline.Do == "" || isPast || isNotice {
			o.mustRecover()
		} else {
			o.follow(asked, st.Problems)
		}
	}
	st := o.status(o.c.Live()[0])
	o.t.Fatalf("not OK after following the advice %d times: %+v, %+v", steps, st.Change, st.Problems)
}

// advice is one remedy for the headline of a node's status.
type advice struct {
	remedy.Remedy
	asked   string
	problem health.Problem
	all     []health.Problem // These are all problems of that status.
}

// remedies is what the operator can do, with the safe remedies first. apply reports whether it was possible.
var remedies = []struct {
	action remedy.Action
	apply  func(*operator, advice) bool
}{
	{remedy.AllowTraffic, (*operator).allowConnections},
	{remedy.LowerMTU, (*operator).lowerMTU},
	{remedy.AllowUDP, (*operator).fixGossip},
	{remedy.CorrectSeeds, (*operator).fixGossip},
	{remedy.CheckDisk, func(o *operator, a advice) bool { return o.checkSlowPart(a, "disk") }},
	{remedy.CheckNetwork, func(o *operator, a advice) bool { return o.checkSlowPart(a, "network") }},
	{remedy.StartNodes, func(o *operator, a advice) bool { return o.startStopped(a.Nodes()) }},
	{remedy.StartSeeds, func(o *operator, _ advice) bool { return o.startStopped(slices.Sorted(maps.Keys(o.stopped))) }},
	{remedy.AddSpace, func(o *operator, a advice) bool { return o.addSpace(a.Nodes()) }},
	{remedy.SynchronizeClocks, func(o *operator, a advice) bool { return o.synchronize(a.Nodes()) }},
	{remedy.AddNodes, func(o *operator, a advice) bool {
		for range a.Count {
			o.start(o.newName())
		}
		return a.Count > 0
	}},
	{remedy.EmptyStore, func(o *operator, a advice) bool {
		o.wipe(a.Nodes()[0])
		return true
	}},
	{remedy.DeleteKeys, (*operator).deleteUnreadable},
	{remedy.ReduceLoad, func(o *operator, a advice) bool {
		if a.problem.Kind != problemkind.Overloaded {
			return false
		}
		o.pass(5 * time.Second) // The report outlasts the load.
		return true
	}},
	{remedy.Wait, func(o *operator, _ advice) bool {
		o.pass(replaceAfter)
		return true
	}},
	{remedy.ForgetMember, (*operator).runAdvised},
	{remedy.ReplaceMember, (*operator).runAdvised},
	{remedy.ForgetByForce, (*operator).runAdvised},
	{remedy.RecoverByForce, (*operator).runAdvised}, // A plain recovery needs the members that could not be started.
	{remedy.RecoverData, (*operator).runAdvised},
	{remedy.Investigate, func(o *operator, _ advice) bool {
		o.mustRecover() // every injected fault has a remedy of its own
		return true
	}},
}

// follow applies the safest of the first problem's remedies that is possible.
func (o *operator) follow(asked string, problems []health.Problem) {
	problem := problems[0]
	for _, known := range remedies {
		for _, advised := range problem.Advice.Remedies() {
			if advised.Action == known.action && known.apply(o, advice{Remedy: advised, asked: asked, problem: problem, all: problems}) {
				o.acted = time.Now()
				return
			}
		}
	}
	o.t.Fatalf("cannot follow the advice %q, whose remedies are: %v", problem.Do, problem.Advice)
}

// startStopped starts those of the nodes that are down and still have their stores.
func (o *operator) startStopped(names []string) bool {
	names = slices.DeleteFunc(names, func(name string) bool { return !o.stopped[name] })
	for _, name := range names {
		o.t.Log("starting", name)
		o.start(name)
	}
	return len(names) > 0
}

// deleteUnreadable deletes the damaged keys. Only a loss of data can cause them.
func (o *operator) deleteUnreadable(a advice) bool {
	if a.problem.Kind != problemkind.UnreadableKeys || !o.forced {
		return false
	}
	for _, name := range o.c.Live() {
		if report := o.c.process(name).layer.Unreadable(); report != nil {
			for _, key := range report.Keys {
				o.c.Node(name).Do(o.t.Context(), &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}}, nil) // Status shows a failure.
			}
		}
	}
	return true
}

func (o *operator) addSpace(names []string) bool {
	for _, name := range names {
		o.c.FailStore(name, nil)
		o.resize(name, 0)
	}
	return len(names) > 0
}

// synchronize corrects the clocks of some nodes, and reports whether any was wrong.
func (o *operator) synchronize(names []string) (changed bool) {
	for _, name := range names {
		clock := o.c.Clock(name)
		if clock.offset.Load() != 0 {
			clock.Set(0)
			changed = true
		}
	}
	return changed
}

var forcedRemoval = regexp.MustCompile("`thunderdb (forget [^ ]+ --force)`")

// runAdvised runs a remedy's command as status has printed it.
func (o *operator) runAdvised(a advice) bool {
	if !strings.Contains(a.problem.Do, "`"+a.Command()+"`") {
		o.t.Fatalf("the advice %q lacks the command %q", a.problem.Do, a.Command())
	}
	args := strings.Fields(a.Command())[1:]
	err := o.run(a.asked, args)
	if a.Action == remedy.RecoverByForce && errors.Is(err, node.ErrBlocked) {
		// It keeps the remaining keys, but leaves a forced removal to a second command, which it names.
		if next := forcedRemoval.FindStringSubmatch(err.Error()); next != nil {
			args = strings.Fields(next[1])
			err = o.run(a.asked, args)
		}
	}
	if err != nil {
		o.t.Fatalf("thunderdb %s, against %s: %v", strings.Join(args, " "), a.asked, err)
	}
	return true
}

// run runs a thunderdb command against a node.
func (o *operator) run(against string, args []string) error {
	o.t.Log("running", args)
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	force := slices.Contains(args, "--force")
	switch args[0] {
	case "forget":
		o.forced = o.forced || force
		return o.c.Node(against).Forget(ctx, args[1], force, node.ChangeOptions{})
	case "serve":
		name := o.newName()
		o.c.replaces[name] = []string{args[slices.Index(args, "--replace")+1]}
		o.start(name)
		return nil
	case "recover":
		o.forced = true
		return o.runRecovery(ctx, against, force)
	}
	return errors.New("unknown command")
}

// runRecovery drives a recovery to its end. Like the command, it retries for a moment after each step, because a node
// that resumes its former identity is briefly down.
func (o *operator) runRecovery(ctx context.Context, against string, force bool) error {
	const restartGrace = 5 * time.Second
	var progressed time.Time
	for {
		if !o.running[against] { // It has completed its leave.
			against = o.c.Live()[0]
		}
		err := o.c.Node(against).Recover(ctx, force)
		switch {
		case err == nil, ctx.Err() != nil:
			return err
		case errors.Is(err, node.ErrBusy), errors.Is(err, node.ErrNotReady):
			progressed = time.Now()
		case time.Since(progressed) > restartGrace:
			return err
		}
		o.pass(500 * time.Millisecond)
	}
}
