package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/space"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/replica"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Temporary: runs the old round and the new one on the same answers, and compares all that they expose.

type step struct {
	at     int
	result kv.Result
	silent quorum.Mask // if at < 0
}

type setup struct {
	op             kv.Op
	plan           topology.ReplicaPlan
	have, withhold quorum.Mask
}

func diffCoordinator(id uint64) *Coordinator {
	self := &member.Self{ID: id}
	return &Coordinator{Parts: Parts{Self: self, Replica: &replica.Replica{}, Space: space.New(space.Config{
		Self: &member.Self{ID: 99},
	})}}
}

func errText(err error) string {
	if err == nil {
		return "nil"
	}
	s := fmt.Sprintf("%T %v ", err, err)
	for _, is := range []error{kv.ErrFull, kv.ErrTooLarge, kv.ErrConflict, peer.ErrStale, peer.ErrNotSent, peer.ErrUnavailable, attempt.ErrContended, context.Canceled} {
		if errors.Is(err, is) {
			s += "1"
		} else {
			s += "0"
		}
	}
	return s
}

func closed(c chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

type seen struct {
	receipt                                                      kv.Receipt
	live, cancelled, proposal, prepare, hints, lacks, answers    string
	yes, no, full, floored, sent, withheld, low                  quorum.Mask
	done, signal, released, newer, barred, evicted, lost, floors bool
	met                                                          kv.Version
}

func lacksOf(c *Coordinator) string {
	why := reflect.ValueOf(&c.Replica.Lacks).Elem().FieldByName("why")
	return errText(*(*error)(why.Addr().UnsafePointer()))
}

func lowOf(c *Coordinator, plan *topology.ReplicaPlan) (m quorum.Mask) {
	for at, each := range plan.Members {
		if c.Space.MayRefuse(each.Storage, 0) {
			m = m.With(at)
		}
	}
	return m
}

func maskOf(calls []*MemberCall) (m quorum.Mask) {
	for _, c := range calls {
		m = m.With(c.bit[0])
	}
	return m
}

func callFor(u *setup, s step) *MemberCall {
	return &MemberCall{member: u.plan.Members[s.at], at: []int{0}, bit: []int{s.at}, Call: peer.Call{Results: []kv.Result{s.result}}}
}

func selfID(u *setup) uint64 { return uint64(u.plan.Self + 1) }

func runOld(st *topology.State, gone context.Context, u *setup, steps []step) (o seen) {
	c := diffCoordinator(selfID(u))
	r := c.newOldRound(st, []kv.Op{u.op}, []topology.ReplicaPlan{u.plan}, []quorum.Mask{u.have})
	r.held = &holdBack{released: make(chan struct{}, 1)}
	v := &r.votes[0]
	v.withheld = u.withhold
	o.sent = (1<<len(u.plan.Members) - 1) &^ (v.yes | v.withheld)
	for _, s := range steps {
		if s.at < 0 {
			if !v.over && (v.newer || v.barred) && r.to[0].Write.Lost(v.no|s.silent&^v.yes) {
				r.decide(v)
			}
			continue
		}
		r.took(callFor(u, s), nil)
		calls, _ := r.release()
		o.sent |= maskOf(calls)
	}
	var err error
	o.receipt, err = r.outcome(context.Background(), 0)
	o.live = errText(err)
	_, late := r.outcome(gone, 0)
	o.cancelled = errText(late)
	proposal := err
	switch stale, untaken := errors.Is(err, peer.ErrStale), v.never.Count() == len(u.plan.Members); {
	case err == nil, stale && untaken:
	case untaken:
		proposal = kv.ErrConflict
	case stale:
		proposal = member.Unclear(err)
	case v.contended():
		proposal = contended(err)
	}
	o.proposal = errText(proposal)
	if v.onlyFull() && !u.plan.Write.Lost(v.no&^v.full) {
		o.prepare = errText(v.fullError())
	}
	for _, h := range r.held.hints {
		o.hints += h.member.Name
	}
	o.lacks, o.low, o.answers = lacksOf(c), lowOf(c, &u.plan), fmt.Sprint(v.answers)
	o.yes, o.no, o.full, o.floored, o.withheld = v.yes, v.no, v.full, v.floored, v.withheld
	o.done, o.signal, o.released = closed(r.decided), len(r.contested) > 0, len(r.held.released) > 0
	o.newer, o.barred, o.evicted, o.lost, o.floors, o.met = v.newer, v.barred, v.evicted, v.contended(), v.onlyFloors(), v.met
	return o
}

func runNew(st *topology.State, gone context.Context, u *setup, steps []step) (o seen) {
	c := diffCoordinator(selfID(u))
	r := c.newRound(st, []kv.Op{u.op}, []topology.ReplicaPlan{u.plan}, u.have)
	r.order, r.delay, r.progress = ownReplicaLast, &ownDelay{}, make(chan struct{}, 1)
	v := &r.tallies[0]
	v.set(u.withhold, withheld)
	o.sent = v.in(pending)
	for _, s := range steps {
		if s.at < 0 {
			if !v.decided && v.contested() {
				if v.abandon(s.silent); v.decided {
					r.noteDecided()
				}
			}
			continue
		}
		r.receive(callFor(u, s), nil)
		calls, _ := r.releaseWithheld()
		o.sent |= maskOf(calls)
	}
	var err error
	o.receipt, err = r.outcome(context.Background(), 0)
	o.live = errText(err)
	_, late := r.outcome(gone, 0)
	o.cancelled = errText(late)
	o.proposal = errText(v.proposalError(err))
	if v.lacksSpace() {
		o.prepare = errText(v.errorOf(full))
	}
	for _, h := range r.delay.hints {
		o.hints += h.member.Name
	}
	o.lacks, o.low, o.answers = lacksOf(c), lowOf(c, &u.plan), fmt.Sprint(v.answers)
	o.yes, o.no, o.full, o.floored, o.withheld = v.in(stored), v.inAny(anyFailure), v.inAny(anyNoSpace), v.in(belowFloor), v.in(withheld)
	o.done, o.signal, o.released = closed(r.decided), len(r.contested) > 0, len(r.progress) > 0
	o.newer, o.barred, o.evicted, o.lost, o.floors, o.met = v.inAny(anyNewer) != 0, v.inAny(anyPromise) != 0, v.evicted, v.lostToContention(), v.onlyFloors(), v.ballot
	return o
}

func TestDifferential(t *testing.T) {
	rg, err := ring.New(ring.Record{Cluster: "c", Version: 1, Partitions: 1, Replicas: 1, Members: []ring.Member{{Name: "a", Storage: 1, Weight: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	st := &topology.State{Ring: rg, Read: rg, Live: []*ring.Ring{rg}}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	var basic []kv.Result
	for _, a := range testAnswers {
		basic = append(basic, a.result)
	}
	wide := append(slices.Clone(basic),
		kv.Result{Entry: holding(testVersion)},
		kv.Result{Entry: holding(kv.Version{Time: 300, Node: math.MaxUint64}), Existed: true},
		kv.Result{Entry: holding(kv.Version{Time: 300}), Err: kv.ErrConflict},
		kv.Result{Err: peer.NotSent(peer.ErrOverloaded)},
		kv.Result{Err: peer.ErrClock},
		kv.Result{Err: errors.New("other")},
	)
	five := []kv.Result{basic[0], basic[3], basic[5], basic[8], basic[9]}
	total, differ := 0, 0
	var walk func(u *setup, alphabet []kv.Result, steps []step, answered quorum.Mask, abandoned bool)
	walk = func(u *setup, alphabet []kv.Result, steps []step, answered quorum.Mask, abandoned bool) {
		was, is := runOld(st, gone, u, steps), runNew(st, gone, u, steps)
		total++
		if was != is {
			if differ++; differ < 4 {
				t.Errorf("%+v\n%+v\nold %+v\nnew %+v", u, steps, was, is)
			}
			return
		}
		steps = slices.Clip(steps)
		for at := range u.plan.Members {
			if !(was.sent &^ answered).Has(at) {
				continue
			}
			for _, r := range alphabet {
				if r.Err != nil {
					r.Err = fmt.Errorf("n%d: %w", at, r.Err)
				}
				walk(u, alphabet, append(steps, step{at: at, result: r}), answered.With(at), abandoned)
			}
			if u.plan.Self == at && len(alphabet) == len(wide) { // only a local store returns such an error
				r := kv.Result{Err: fmt.Errorf("%w: %w", kv.ErrUnavailable, kv.ErrFull)}
				walk(u, alphabet, append(steps, step{at: at, result: r}), answered.With(at), abandoned)
			}
		}
		if !abandoned && !was.done && (was.newer || was.barred) && len(u.plan.Members) == 3 {
			for silent := quorum.Mask(1); silent < 8; silent <<= 1 {
				walk(u, basic, append(steps, step{at: -1, silent: silent}), answered, true)
			}
		}
	}
	plans := maps.Clone(testPlans)
	plans["single"] = planOf(1, quorum.Group{Of: 1, Need: 1})
	plans["two"] = planOf(2, quorum.Group{Of: 3, Need: 2})
	plans["five"] = planOf(5, quorum.Group{Of: 31, Need: 3})
	plans["holders"] = planOf(3, quorum.Group{Of: 2, Need: 1}, quorum.Group{Of: 7, Need: 2})
	promise := kv.Op{Verb: kv.Promise, Entry: testWrite.Entry}
	for name, plan := range plans {
		size := len(plan.Members)
		all := quorum.Mask(1<<size - 1)
		alphabet := map[int][]kv.Result{1: wide, 2: wide, 3: wide, 4: basic, 5: five}[size]
		for _, self := range []int{0, -1} {
			if size > 3 && self < 0 {
				continue
			}
			p := *plan
			p.Self = self
			for m := range all + 1 {
				if size == 5 && m != 0 && m != 0b11000 && m != 1 {
					continue
				}
				if m != all && (size <= 3 || m == 0 || p.Write.Lost(all&^m)) {
					walk(&setup{op: testWrite, plan: p, withhold: m}, alphabet, nil, 0, false)
				}
				if size <= 3 || m != 0 {
					walk(&setup{op: opkind.NewRepair(testWrite.Entry), plan: p, have: m}, alphabet, nil, 0, false)
				}
			}
			if size <= 4 {
				walk(&setup{op: promise, plan: p}, alphabet, nil, 0, false)
			}
		}
		t.Log(name, total, differ)
	}
}
