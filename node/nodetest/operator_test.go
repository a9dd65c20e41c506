package nodetest

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/health"
)

// operator knows which machines can be started again, and otherwise only what the first two lines
// of `thunderdb status` say. It also stands in for the server, which restarts a removed node.
type operator struct {
	t    *testing.T
	c    *Cluster
	dice *rand.Rand

	machines int                 // how many names have been used
	running  map[string]bool     // the processes that were started and not killed
	stopped  map[string]bool     // the nodes that are down and can be started with their stores
	replaces map[string][]string // --replace, by node
	forced   bool                // whether a command was run that may lose writes
}

// The defaults of --forget-after and --replace-after, shortened.
const (
	forgetAfter  = 20 * time.Second
	replaceAfter = 10 * time.Second
)

// newOperator starts a cluster of n1 to n<size> with automatic removal enabled.
func newOperator(t *testing.T, size int, opts Options) *operator {
	t.Helper()
	o := &operator{t: t, running: map[string]bool{}, stopped: map[string]bool{}, replaces: map[string][]string{}}
	opts.Detect, opts.FoundingWait, opts.ReplaceAfter = time.Second, 2*time.Second, replaceAfter
	opts.extend = func(l *life, cfg *node.Config) layer {
		cfg.Quarantine, cfg.Ring.ForgetAfter, cfg.Ring.Replace = true, forgetAfter, o.replaces[l.name]
		return nil
	}
	o.c = New(t, opts)
	o.dice = rand.New(rand.NewPCG(o.c.Seed(), 33))
	for range size {
		o.running[o.newName()] = true
		o.c.Start(fmt.Sprint("n", o.machines))
	}
	o.c.AwaitSettled()
	for name := range o.running {
		o.c.setMember(name, false) // see start
	}
	return o
}

func (o *operator) newName() string {
	o.machines++
	return fmt.Sprint("n", o.machines)
}

func (o *operator) start(name string) {
	o.c.Start(name)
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

// pass lets time pass, and treats nodes that exit as the server does.
func (o *operator) pass(d time.Duration) {
	for end := time.Now().Add(d); time.Now().Before(end); o.c.Pass(min(time.Until(end), 500*time.Millisecond)) {
		for _, name := range slices.Sorted(maps.Keys(o.running)) {
			l := o.c.life(name)
			select {
			case <-l.node.Left():
				o.kill(name, true)
			case <-l.done:
				o.rejoin(l)
			default:
			}
		}
	}
}

func (o *operator) rejoin(l *life) {
	o.t.Logf("%s restarts: %v", l.name, l.err)
	switch store := o.c.Store(l.name); {
	case errors.Is(l.err, node.ErrRemoved):
		must(o.t, node.Reset(o.t.Context(), store, l.name, o.c.opts.Partitions))
	case errors.Is(l.err, node.ErrForsaken), errors.Is(l.err, node.ErrSetBack), errors.Is(l.err, node.ErrResume):
		must(o.t, l.node.Handoff(l.err)(o.t.Context(), store))
	default:
		o.t.Fatalf("%s exited: %v", l.name, l.err)
	}
	delete(o.replaces, l.name)
	o.start(l.name)
}

func (o *operator) status(name string) node.Status {
	st, err := o.c.Node(name).Status(o.t.Context())
	must(o.t, err)
	return st
}

// unwell returns the nodes on which `status --wait` would still wait.
func (o *operator) unwell() []string {
	return slices.DeleteFunc(o.c.Live(), func(name string) bool {
		st := o.status(name)
		return st.State == health.OK && st.Settled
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

// mustRecover fails the test unless all nodes come to report OK without any action.
func (o *operator) mustRecover() {
	if !o.recovers(3 * time.Minute) {
		stuck := o.unwell()[0]
		st := o.status(stuck)
		o.t.Fatalf("there was nothing to do, but %s still reports %+v, %+v", stuck, st.Problems, st.Change)
	}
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
		for _, p := range st.Problems {
			if p.State != health.OK && p.Transient == (p.Do != "") {
				o.t.Fatalf("%+v must either be transient or have advice", p)
			}
		}
		if headline.Do == "" {
			o.mustRecover()
		} else {
			o.follow(asked, headline.What, headline.Do)
		}
	}
	st := o.status(o.c.Live()[0])
	o.t.Fatalf("not OK after following the advice %d times: %+v, %+v", steps, st.Change, st.Problems)
}

var (
	nodeName     = regexp.MustCompile(`\bn\d+\b`)
	startAdvice  = regexp.MustCompile(`\b[Ss]tart (it|n\d+(?:(?:,| and|, and) n\d+)*)`)
	growAdvice   = regexp.MustCompile(`Start (\d) more nodes? with --join`)
	spaceAdvice  = regexp.MustCompile(`Give the store of (n\d+) more space`)
	commandInUse = regexp.MustCompile("`thunderdb ([^`]*)`")
)

// follow takes the first option in the advice that is possible.
func (o *operator) follow(asked, what, advice string) {
	if m := startAdvice.FindStringSubmatch(advice); m != nil {
		names := nodeName.FindAllString(m[1], -1)
		if m[1] == "it" {
			names = nodeName.FindAllString(what, 1)
		}
		if names = slices.DeleteFunc(names, func(name string) bool { return !o.stopped[name] }); len(names) > 0 {
			o.t.Log("starting", names)
			for _, name := range names {
				o.start(name)
			}
			return
		}
	}
	grow, space, command := growAdvice.FindStringSubmatch(advice), spaceAdvice.FindAllStringSubmatch(advice, -1), commandInUse.FindStringSubmatch(advice)
	switch {
	case space != nil:
		for _, m := range space {
			o.c.FailStore(m[1], nil)
		}
		o.pass(30 * time.Second) // status repeats this advice until the next repair
	case grow != nil:
		more, _ := strconv.Atoi(grow[1])
		for range more {
			o.start(o.newName())
		}
	case strings.Contains(advice, "restart this node with an empty store"):
		o.wipe(asked)
	case strings.Contains(advice, "or wait: "):
		o.pass(replaceAfter)
	case command != nil:
		args := strings.Fields(command[1])
		if strings.Contains(advice, "add --force") { // nobody could be started
			args = append(args, "--force")
		}
		if err := o.run(asked, args); err != nil {
			o.t.Fatalf("thunderdb %s, against %s: %v", strings.Join(args, " "), asked, err)
		}
	case strings.Contains(advice, "Check the log"): // every injected fault has its own remedy
		o.mustRecover()
	default:
		o.t.Fatalf("cannot follow the advice %q", advice)
	}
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
		return o.c.Node(against).Forget(ctx, args[1], force)
	case "serve":
		name := o.newName()
		o.replaces[name] = []string{args[slices.Index(args, "--replace")+1]}
		o.start(name)
		return nil
	case "recover":
		o.forced = true
		for ; ; o.pass(500 * time.Millisecond) {
			if err := o.c.Node(against).Recover(ctx, force); !errors.Is(err, node.ErrBusy) && !errors.Is(err, node.ErrNotReady) || ctx.Err() != nil {
				return err
			}
		}
	}
	return errors.New("unknown command")
}
