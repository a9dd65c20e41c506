package txnmodel

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/claim"
)

// A trace is valid if the model has an execution that accounts for all its calls, in an order that
// their times allow. Only model.expand changes the model's storage, caches and clients, except that
// peeks come from the trace. This file says which call each step needs as evidence:
//
//   - A step that reads or writes storage, or answers a client, needs a call with the same outcome.
//   - A step within an executor's memory needs none, and neither does a crash.
//   - A call that changed nothing needs no step, but must agree with the model's storage.

// position is a state of the model, with the calls that it accounts for.
type position struct {
	state
	done   [maxCalls]bool
	claims [numKeys]claim.ID // the real IDs of the last claims
}

const maxCalls = 256

type replayer struct {
	model
	trace    trace
	requests [maxClients][]int // indexes in the trace
	seen     map[position]bool
	furthest int      // the index of the latest call that has held up an execution
	steps    []string // of the execution that was found, last first
}

// replay returns the formats of the steps of an execution that explains a trace, or an error if
// there is none.
func replay(t trace) (steps []string, err error) {
	if len(t) > maxCalls {
		return nil, fmt.Errorf("the trace has %d calls, more than %d", len(t), maxCalls)
	}
	sc := Scenario{Initial: twoStrings, Clients: make([][]Op, maxClients), Takeovers: math.MaxUint8, WriteBacks: maxWrites, Optional: math.MaxUint8}
	r := &replayer{model: model{Scenario: sc, histories: newHistories(sc.Initial)}, trace: t, seen: map[position]bool{}}
	for i, c := range t {
		if c.kind == request {
			r.Clients[c.client], r.requests[c.client] = append(r.Clients[c.client], c.op), append(r.requests[c.client], i)
		}
	}
	if !r.search(position{state: r.initial()}) {
		return nil, fmt.Errorf("no execution of the model accounts for the %v", t[r.furthest])
	}
	return r.steps, nil
}

// search reports whether the remaining calls can follow p. It goes depth first, because one
// execution is enough.
func (r *replayer) search(p position) bool {
	if r.seen[p] {
		return false
	}
	r.seen[p] = true
	if v := r.violation(&p.state); v != "" {
		panic("the model has reached a violation: " + v)
	}
	due, limit := 0, never
	for i, c := range r.trace {
		if !p.done[i] && c.end < limit {
			due, limit = i, c.end
		}
	}
	if limit == never {
		return true
	}
	if limit > r.trace[r.furthest].end || r.trace[r.furthest].end == never {
		r.furthest = due
	}
	var open []int // the calls that can take effect now
	for i, c := range r.trace {
		if !p.done[i] && c.begin < limit {
			open = append(open, i)
		}
	}
	for _, m := range r.moves(&p, open) {
		if r.search(m.position) {
			r.steps = append(r.steps, m.text)
			return true
		}
	}
	return false
}

type move struct {
	position
	text string
}

// moves returns the positions that can follow p, those that use a call first.
func (r *replayer) moves(p *position, open []int) []move {
	var observed, internal, unchanged []move
	r.visit = func(s *state, st step) {
		next := move{position{*s, p.done, p.claims}, st.text}
		next.freeWriteSlots()
		for c, before := range p.clients {
			if s.clients[c].op != before.op { // the step answers a request
				i := r.requests[c][before.op]
				if q := &r.trace[i]; !slices.Contains(open, i) || q.end != never && q.result != r.returned {
					return
				}
				next.done[i] = true
			}
		}
		needs, isInternal := r.evidence(p, s, st, open)
		if isInternal {
			internal = append(internal, next)
		}
		for _, i := range open {
			if c := &r.trace[i]; needs != nil && needs(c) {
				with := next
				with.done[i] = true
				if c.kind == claimWrite && !c.refused {
					with.claims[c.key] = c.claim
				}
				observed = append(observed, with)
			}
		}
	}
	r.expand(&p.state)
	for _, i := range open {
		c := &r.trace[i]
		if c.end != never && p.changesNothing(c) {
			next := move{*p, "no step"}
			next.done[i] = true
			unchanged = append(unchanged, next)
		}
		for slot, x := range p.executors {
			if p.mayUsePeek(&x, c) {
				next := move{*p, "peek"}
				next.done[i] = true
				next.executors[slot].keys[c.key] = cachedKey{entry: p.keys[c.key], valid: true, peeked: true, stored: x.keys[c.key].stored}
				observed = append(observed, next)
			}
			if c.kind == fenceWrite && !c.refused && x.phase != down { // a crash makes room for the successor
				next := move{*p, "crash"}
				next.executors[slot] = executor{}
				unchanged = append(unchanged, next)
			}
		}
	}
	return slices.Concat(observed, internal, unchanged)
}

// mayUsePeek reports whether a call is a peek that an executor can cache and confirm at p. A wrong peek needs no step.
func (p *position) mayUsePeek(x *executor, c *call) bool {
	if c.kind != keyPeek || c.epoch != uint64(x.epoch) || c.claim != (claim.ID{}) {
		return false
	}
	cached := x.keys[c.key]
	stored := p.keys[c.key]
	isCurrent := c.value == stored.value && !stored.claim.exists()
	mayRead := x.phase == idle || x.phase == executing
	return isCurrent && mayRead && !cached.valid && cached.flushing == 0
}

// freeWriteSlots lifts the bound on write-backs, which then only limits those in flight.
func (s *state) freeWriteSlots() {
	s.writeBacks = uint8(len(slices.DeleteFunc(s.writes[:], func(w write) bool { return w.epoch == 0 })))
}

// claimOn returns the real ID of a key's claim, which is zero if it has none.
func (p *position) claimOn(k int) claim.ID {
	if p.keys[k].claim.exists() {
		return p.claims[k]
	}
	return claim.ID{}
}

// changesNothing reports whether a call has no effect at p, and its outcome is possible there.
func (p *position) changesNothing(c *call) bool {
	switch c.kind {
	case keyRead:
		return c.value == p.keys[c.key].value && c.claim == p.claimOn(c.key)
	case headRead:
		return c.head == uint64(p.head.epoch)
	case keyWrite: // the claim is gone, or is rewritten as it is
		if c.refused {
			return c.claim != p.claimOn(c.key)
		}
		return !c.release && c.claim == p.claimOn(c.key) && c.value == p.keys[c.key].value
	case commitWrite:
		return c.refused && c.epoch != uint64(p.head.epoch)
	}
	return c.refused // stored versions change more often than the model's, so any claim may be refused
}

// evidence returns which calls account for the step from p to next, and whether it can do without.
func (r *replayer) evidence(p *position, next *state, st step, open []int) (needs func(*call) bool, internal bool) {
	// byExecutor matches the calls of the executor that takes the step.
	byExecutor := func(kind callKind, matches func(*call) bool) func(*call) bool {
		return func(c *call) bool {
			return c.kind == kind && c.epoch == uint64(p.executors[st.a].epoch) && matches(c)
		}
	}
	k := st.b
	switch strings.TrimSuffix(st.text, " and replies") {
	case "client %d reads key %d", "client %d writes key %d": // the evidence is the request that it answers
		return nil, true
	case "client %d must ask an executor for key %d": // the trace has that as a transaction
		return nil, false
	case "executor %d takes the request of client %d":
		return nil, slices.Contains(open, r.requests[st.b][p.clients[st.b].op])
	case "executor %d fetches key %d", "executor %d validates key %d", "executor %d fails to validate key %d",
		"executor %d finds a newer claim on key %d and steps down", "executor %d confirms its peek at key %d":
		return byExecutor(keyRead, func(c *call) bool { return c.key == k && p.changesNothing(c) }), false
	case "executor %d confirms epoch %d", "executor %d reads epoch %d and steps down":
		return byExecutor(headRead, p.changesNothing), false
	case "executor %d claims key %d":
		return byExecutor(claimWrite, func(c *call) bool { return c.key == k && !c.refused && c.value == next.keys[k].value }), false
	case "executor %d fails to claim key %d":
		return byExecutor(claimWrite, func(c *call) bool { return c.key == k && c.refused }), false
	case "executor %d commits seq %d":
		return byExecutor(commitWrite, func(c *call) bool { return !c.refused }), false
	case "executor %d fails to commit seq %d and steps down":
		return byExecutor(commitWrite, func(c *call) bool { return c.refused }), false
	case "executor %d takes over with epoch %d":
		return func(c *call) bool {
			return c.kind == fenceWrite && !c.refused && (c.end == never || c.head == uint64(st.b))
		}, false
	case "executor %d writes back and releases logged key %d", "executor %d releases an abandoned claim on key %d":
		return byExecutor(keyWrite, func(c *call) bool {
			return c.key == k && c.release && !c.refused && c.claim == p.claimOn(k) && c.value == next.keys[k].value
		}), next.keys == p.keys // the claim is gone
	case "executor %d begins to write back key %d", "executor %d begins to release key %d":
		w := next.writes[p.writeBacks] // it is pointless unless a call will deliver it
		return nil, !slices.Contains(p.writes[:], w) && r.remains(p, w.matches)
	case "the write of key %d at seq %d arrives":
		slot := 0
		for p.writes[slot] == next.writes[slot] {
			slot++
		}
		w := p.writes[slot]
		lost := p.keys[w.index].claim != w.key.claim
		return func(c *call) bool {
			return w.matches(c) && (c.end == never || c.refused == lost) && (c.claim != p.claimOn(c.key)) == lost
		}, false
	case "executor %d evicts key %d", "executor %d forgets key %d", "executor %d truncates seq %d",
		"executor %d finds that its peek at key %d was wrong":
		return nil, true
	}
	panic(fmt.Sprintf("the replay has no rule for the step %q", st.text))
}

func (w write) matches(c *call) bool {
	return c.kind == keyWrite && c.epoch == uint64(w.epoch) && c.key == int(w.index) && c.value == w.key.value && c.release == w.release
}

// remains reports whether a call that p does not account for matches.
func (r *replayer) remains(p *position, matches func(*call) bool) bool {
	for i := range r.trace {
		if !p.done[i] && matches(&r.trace[i]) {
			return true
		}
	}
	return false
}
