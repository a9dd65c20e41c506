package nodetest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/thunderdb/thunderdb/kv"
)

// races sends a few writes of a new key at almost the same time, so that their rounds overlap. The executor offers its
// claim beside the rounds of the key's owner.
type races struct {
	c *txnCluster
	// spread is the time within which the writes of a race begin.
	spread time.Duration
	// checksDeletes says that a delete must report whether its key existed. That may be wrong while a key has several coordinators.
	checksDeletes bool

	now       atomic.Int64
	mu        sync.Mutex // guards histories
	histories map[string][]porcupine.Operation
}

// raceKind is how a client writes a key.
type raceKind int

const (
	raceSet raceKind = iota
	raceDelete
	raceExchange
	raceTransaction // It exchanges the value too.
	raceRead
)

// raceInput is a request. value is what it leaves in the key.
type raceInput struct {
	kind  raceKind
	value string
}

// raceMissing is the reply for a missing key.
const raceMissing = "nil"

// run runs one race.
func (r *races) run(key string, dice *rand.Rand, nodes []string) {
	if dice.IntN(2) == 0 {
		r.send(oneOf(dice, nodes...), key, raceInput{raceSet, "first"})
	}
	var running sync.WaitGroup
	for i := range 5 {
		in := raceInput{oneOf(dice, raceSet, raceDelete, raceDelete, raceExchange), fmt.Sprint("v", i)}
		if i == 0 {
			in.kind = raceTransaction
		}
		if in.kind == raceDelete || (in.kind == raceTransaction && dice.IntN(2) == 0) {
			in.value = raceMissing
		}
		through := oneOf(dice, nodes...)
		pause := time.Duration(dice.Int64N(int64(r.spread)))
		running.Go(func() {
			r.c.Pass(pause)
			r.send(through, key, in)
		})
	}
	running.Wait()
	r.send(oneOf(dice, nodes...), key, raceInput{kind: raceRead})
}

// send runs and records a request.
func (r *races) send(through, key string, in raceInput) {
	op := porcupine.Operation{Input: in, Call: r.now.Add(1)}
	reply := r.request(through, key, in)
	op.Output = reply
	op.Return = r.now.Add(1)
	if r.c.refused(reply) || (failed(reply) && in.kind == raceRead) {
		return
	}
	if failed(reply) {
		op.Return = math.MaxInt64
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.histories == nil {
		r.histories = map[string][]porcupine.Operation{}
	}
	r.histories[key] = append(r.histories[key], op)
}

func (r *races) request(through, key string, in raceInput) string {
	switch in.kind {
	case raceSet:
		return r.c.do(through, "SET", key, in.value)
	case raceDelete:
		return r.deletePlainly(through, key)
	case raceExchange:
		return r.c.do(through, "GETSET", key, in.value)
	case raceRead:
		return r.c.do(through, "GET", key)
	}
	write := []string{"GETSET", key, in.value}
	if in.value == raceMissing {
		write = []string{"GETDEL", key}
	}
	conn := r.c.dial(through)
	defer conn.close()
	reply := conn.multi(write, []string{"SET", key + "+", "v"})
	if failed(reply) {
		return reply
	}
	return elements(reply)[0]
}

// deletePlainly deletes a key as an HTTP request does, and returns the reply that DEL would get.
func (r *races) deletePlainly(through, key string) string {
	result := r.c.Do(r.c.t.Context(), through, &kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: []byte(key)}})
	switch {
	case result.Err != nil && NotApplied(result.Err):
		return replyRefused
	case result.Err != nil:
		return "-UNCERTAIN " + result.Err.Error()
	case result.Existed:
		return "1"
	}
	return "0"
}

// step is the model of one key.
func (r *races) step(state, input, output any) (bool, any) {
	held := state.(string)
	in := input.(raceInput)
	reply := output.(string)
	switch {
	case in.kind == raceRead:
		return reply == held, held
	case in.kind == raceSet || failed(reply):
		return true, in.value
	case in.kind == raceDelete:
		return !r.checksDeletes || (reply == "0") == (held == raceMissing), in.value
	}
	return reply == held, in.value
}

// check fails the test unless the history of each key is linearizable.
func (r *races) check(t *testing.T) {
	t.Helper()
	model := porcupine.Model{Init: func() any { return raceMissing }, Step: r.step}
	for key, history := range r.histories {
		if porcupine.CheckOperations(model, history) {
			continue
		}
		var text strings.Builder
		for _, op := range history {
			fmt.Fprintf(&text, "\n%d to %d: %+v: %v", op.Call, op.Return, op.Input, op.Output)
		}
		t.Fatalf("the history of %q is not linearizable:%s", key, &text)
	}
}

// startRaces runs races beside the faults.
func (s *search) startRaces() workload {
	link := s.opts.Transit
	r := &races{c: s.txnCluster, spread: 4*(link.Delay+link.Jitter) + 2*s.opts.syncTime}
	cs := s.newClients(nil, s.plan.pace)
	count := 0
	cs.repeat(0, func(dice *rand.Rand, through string) {
		count++
		r.run(fmt.Sprint("races/", count), dice, append(s.Live(), through))
	})
	verify := func() {
		for i := range count {
			r.send(oneOf(s.operator.dice, s.Live()...), fmt.Sprint("races/", i+1), raceInput{kind: raceRead})
		}
	}
	return workload{clients: cs, verify: verify, verifyRemains: func() { clear(r.histories) }, check: r.check}
}

// Without faults, every reply must be definite, and a delete must know what it has replaced.
func TestWritesThatRaceWithClaimsAreLinearizable(t *testing.T) {
	t.Parallel()
	const link = 2 * time.Millisecond
	r := &races{checksDeletes: true}
	opts := Options{Timeout: 5 * time.Second, Transit: &Transit{Delay: link / 20, Jitter: link / 4}}
	txnScenario(t, opts, func(_ *testing.T, c *txnCluster) {
		r.c = c
		c.Pass(8 * time.Second) // until the owners trust their own replicas
		dice := rand.New(rand.NewPCG(c.Seed(), 9))
		for i := range 1000 {
			slow := Transit{Jitter: oneOf(dice, link, 10*link)} // Its connections overtake each other.
			for range 1 + dice.IntN(2) {
				pair := dice.Perm(len(three))
				c.Network().Transit(three[pair[0]], three[pair[1]], slow)
			}
			r.spread = oneOf(dice, 2*link, 5*link, 10*link)
			r.run(fmt.Sprint("races/", i), dice, three)
			for _, name := range three {
				c.setLinks(name, *opts.Transit)
			}
		}
	})
	r.check(t)
	for key, history := range r.histories {
		for _, op := range history {
			if reply := op.Output.(string); failed(reply) {
				t.Errorf("%+v of %q: %s", op.Input, key, reply)
			}
		}
	}
}
