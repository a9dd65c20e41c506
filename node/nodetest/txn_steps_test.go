package nodetest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// trap injects one fault when an executor reaches a step.
type trap struct {
	mu     sync.Mutex // guards what follows
	step   txn.Step   // "" unless it is armed
	skip   int
	fault  func(name string)
	victim string
}

// arm makes fault hit the node that reaches a step after it was passed skip times.
func (t *trap) arm(step txn.Step, skip int, fault func(name string)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.step, t.skip, t.fault, t.victim = step, skip, fault, ""
}

func (t *trap) armed() txn.Step {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.step
}

func (t *trap) pass(step txn.Step, name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if step != t.step {
		return
	}
	t.skip--
	if t.skip < 0 {
		t.step, t.victim = "", name
		t.fault(name)
	}
}

// awaitVictim fails the test unless the trap's step is reached.
func (c *txnCluster) awaitVictim() (name string) {
	c.t.Helper()
	c.Await(fmt.Sprintf("the step %q", c.trap.armed()), func() error {
		c.trap.mu.Lock()
		defer c.trap.mu.Unlock()
		name = c.trap.victim
		if name == "" {
			return errors.New("it was not reached")
		}
		return nil
	})
	return name
}

// step is txn.Config.Step. A paused executor stops here, so that it continues as if no time had passed.
func (p *process) step(step txn.Step) {
	if p.life.clients.Err() == nil {
		p.c.trap.pass(step, p.life.name)
	}
	if step == txn.StepFence && p.c.noTakeovers.Load() {
		<-p.life.clients.Done()
	}
	if step == txn.StepClaim {
		p.c.claimSteps.Add(1)
	}
	if step == storage.StepRepeat {
		p.c.repeats.Add(1)
	}
	if step == txn.StepValidate {
		time.Sleep(time.Duration(p.c.stall.Swap(0)))
	}
	if step == txn.StepTruncate {
		time.Sleep(time.Duration(p.c.truncateStall.Load()))
	}
	if step == txn.StepHandOff {
		time.Sleep(time.Duration(p.c.handOffStall.Swap(0)))
	}
	if step == txn.StepValidateAside {
		if hook := p.c.whileFrozen.Swap(nil); hook != nil {
			(*hook)()
		}
	}
	_ = p.c.net.awaitRunning(p.life.clients, p.life.name) // fails if it is killed, and then it can do nothing
}

// midSteps are points within the steps that write several entries, after half of those are written.
var midSteps = map[txn.Step]func(*kv.Op) bool{
	"half the claims":       isClaim,
	"half the keys":         func(op *kv.Op) bool { return calls(op, "key") },
	"half the pages":        func(op *kv.Op) bool { return calls(op, "page") && len(op.Change.Args) > 1 },
	"half the swept pages":  func(op *kv.Op) bool { return calls(op, "page") && len(op.Change.Args) == 1 },
	"half the old segments": func(op *kv.Op) bool { return op.Verb == kv.Delete && bytes.Contains(op.Key, []byte("txn/log/")) },
}

func calls(op *kv.Op, function string) bool {
	return op.Change != nil && op.Change.Func == claim.FunctionPrefix+function
}

// trappedSubstrate adds midSteps, and the cluster's opFault and journalAudit.
type trappedSubstrate struct {
	node.Substrate
	p *process
}

func (s trappedSubstrate) DoAll(ctx context.Context, ops []kv.Op) []kv.Result {
	if s.p.life.clients.Err() == nil {
		s.p.c.pace.wait(len(ops))
	}
	results := s.p.c.opFault.Load().doAll(ctx, s.p, ops, s.doWithMidSteps)
	s.p.c.journalAudit.observe(ops, results)
	for i := range results {
		if ops[i].Verb == kv.Get && ops[i].If != nil {
			s.p.c.fetched.Add(int64(len(results[i].Entry.Value)))
		}
	}
	return results
}

func (s trappedSubstrate) doWithMidSteps(ctx context.Context, ops []kv.Op) []kv.Result {
	step := s.p.c.trap.armed()
	if len(ops) > 0 && ops[0].Verb == kv.Get && ops[0].If != nil && opkind.WantsValue(&ops[0]) {
		s.p.c.fetches.Add(1)
	}
	var matching []int
	for i := range ops {
		if bytes.Contains(ops[i].Key, []byte("txn/log/")) {
			s.p.c.spilled.Add(int64(len(ops[i].Value)))
		}
		if matches := midSteps[step]; matches != nil && matches(&ops[i]) {
			matching = append(matching, i)
		}
	}
	if len(matching) < 2 {
		return s.p.c.stalePeek.Load().replace(ops, s.Substrate.DoAll(ctx, ops))
	}
	half := matching[len(matching)/2]
	results := s.Substrate.DoAll(ctx, ops[:half])
	s.p.step(step)
	// The rest is in flight during a pause, and arrives however long that lasts.
	late, cancel := context.WithTimeout(s.p.life.clients, s.p.c.opts.Timeout)
	defer cancel()
	return append(results, s.Substrate.DoAll(late, ops[half:])...)
}

var (
	takeoverSteps = []txn.Step{txn.StepFence, txn.StepReplay, txn.StepServe}
	servingSteps  = []txn.Step{
		txn.StepClaim, txn.StepValidate, txn.StepSpill, txn.StepCommit, txn.StepReply, txn.StepWriteBack, txn.StepTruncate, txn.StepSweep,
	}
)

// An executor crashes at each step, or stops there until a successor has taken over and cleaned up.
// No acknowledged write is lost or repeated, and no claim, page or segment is left behind.
func TestFaultAtEveryStepHistories(t *testing.T) {
	t.Parallel()
	steps := slices.Concat(takeoverSteps, servingSteps)
	for step := range midSteps {
		steps = append(steps, step)
	}
	for _, step := range steps {
		for _, fault := range []string{"crash", "pause"} {
			for round := range rounds(t, 1) {
				t.Run(fmt.Sprintf("%s at %s%d", fault, step, round), func(t *testing.T) {
					t.Parallel()
					var load *txnLoad
					txnScenario(t, Options{}, func(_ *testing.T, c *txnCluster) {
						load = c.startLoad()
						defer load.stop()
						faultAt(c, load, 0, step, fault == "crash")
					})
					load.check(t)
				})
			}
		}
	}
}

func faultAt(c *txnCluster, load *txnLoad, j claim.Journal, step txn.Step, crash bool) {
	dice, fault := rand.New(rand.NewPCG(c.Seed(), 7)), c.Pause
	if crash {
		fault = c.Kill
	}
	load.awaitCommits(10 + dice.IntN(20))
	if slices.Contains(takeoverSteps, step) {
		first := c.executorOf(j)
		c.Kill(first)
		c.Restart(first)
		c.trap.arm(step, 0, fault)
	} else {
		c.trap.arm(step, dice.IntN(2), fault)
	}
	victim := c.awaitVictim()
	load.awaitCommits(10)
	if crash {
		c.Restart(victim)
	} else {
		// Everything that the victim is about to write becomes obsolete.
		load.stop()
		c.awaitNoClaims()
		load.deleteLists()
		c.awaitNoPages()
		c.Resume(victim)
		c.Pass(time.Second)
	}
	c.AwaitSettled()
	load.finish()
}

// The journal keeps a reply for a node that has crashed, also when the executor shuts down, but not forever.
func TestUndeliveredReplyLeavesTheJournal(t *testing.T) {
	t.Parallel()
	txnRounds(t, "", Options{}, func(_ *testing.T, c *txnCluster) {
		executor, others := c.someExecutor()
		c.expect("OK", executor, "SET", "large", strings.Repeat("x", 20<<10))
		c.Pass(3 * time.Second) // until the journal is idle
		c.trap.arm(txn.StepCommit, 0, func(string) { c.Kill(others[0]) })
		conn := c.dial(others[0])
		defer conn.close()
		conn.multi([]string{"GETDEL", "large"}, []string{"DEL", "first"})
		c.awaitVictim()
		c.Restart(others[0])
		c.AwaitSettled()
		c.expect("0", executor, "EXISTS", "large")
		c.Stop(executor)
		c.awaitNoPages()
	})
}

// An executor that hands over is not made the executor again by the nodes that still know it as one.
func TestExecutorReturnsToItsPreferredNode(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{700 * time.Millisecond, 4 * time.Second} {
		txnRounds(t, every.String(), Options{}, func(_ *testing.T, c *txnCluster) {
			preferred, others := c.someExecutor()
			transact := func() { c.expect("0", others[0], "MSETNX", "first", "1", "second", "2") }
			c.Kill(preferred)
			transact()
			c.Restart(preferred)
			c.AwaitSettled()
			for range 20 * time.Second / every {
				c.Pass(every)
				transact()
			}
			if got := c.executor(); got != preferred {
				c.t.Errorf("the executor is %s, want %s", got, preferred)
			}
		})
	}
}
