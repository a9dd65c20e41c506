package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

var (
	testVersion  = kv.Version{Time: 100, Node: 1}
	newerVersion = kv.Version{Time: 200, Node: 2}
	testWrite    = kv.Op{Verb: kv.Apply, Entry: kv.Entry{Key: []byte("k"), Version: testVersion}}
)

// hintRule says when a hint is due for another node that has given some answer to a write.
type hintRule uint8

const (
	noHint hintRule = iota
	hintAtOnce
	hintIfStoredElsewhere
)

// testAnswer is a replica's answer to testWrite, with what it means.
type testAnswer struct {
	name    string
	result  kv.Result
	state   replicaState
	mayHold bool // The replica may have stored the entry.
	hint    hintRule
}

func holding(v kv.Version) kv.Entry { return kv.Entry{Version: v} }

var testAnswers = []testAnswer{
	{"stored", kv.Result{Entry: holding(testVersion), Receipt: kv.Receipt{Durable: 1}}, stored, true, noHint},
	{"superseded", kv.Result{Entry: holding(newerVersion), Existed: true}, superseded, false, noHint},
	{"overwritten", kv.Result{Entry: holding(newerVersion)}, overwritten, true, noHint},
	{"promised", kv.Result{Err: kv.ErrConflict}, promised, false, noHint},
	{"below a floor", kv.Result{Entry: holding(newerVersion), Err: kv.ErrConflict}, belowFloor, false, hintIfStoredElsewhere},
	{"full", kv.Result{Err: kv.ErrFull}, full, false, hintIfStoredElsewhere},
	{"too large", kv.Result{Err: kv.ErrTooLarge}, tooLarge, false, hintIfStoredElsewhere},
	{"stale", kv.Result{Err: peer.ErrStale}, stale, false, noHint},
	{"down", kv.Result{Err: peer.NotSent(peer.ErrUnavailable)}, unsent, false, hintAtOnce},
	{"timeout", kv.Result{Err: context.DeadlineExceeded}, unknown, true, hintAtOnce},
	{"damaged", kv.Result{Err: fmt.Errorf("%w: %w", peer.ErrUnavailable, damage.ErrPartition)}, unknown, true, noHint},
}

func answerNamed(name string) *testAnswer {
	return &testAnswers[slices.IndexFunc(testAnswers, func(a testAnswer) bool { return a.name == name })]
}

// planOf returns a plan of replicas n0, n1 and so on, of which n0 is the coordinator.
func planOf(replicas int, quorums ...quorum.Group) *topology.ReplicaPlan {
	plan := &topology.ReplicaPlan{Write: quorums, N: quorums[len(quorums)-1].Of.Count()}
	for i := range replicas {
		plan.Members = append(plan.Members, &ring.Member{Name: fmt.Sprint("n", i), Storage: uint64(i + 1)})
	}
	return plan
}

var testPlans = map[string]*topology.ReplicaPlan{
	"one of three":      planOf(3, quorum.Group{Of: 0b111, Need: 1}),
	"two of three":      planOf(3, quorum.Group{Of: 0b111, Need: 2}),
	"all of three":      planOf(3, quorum.Group{Of: 0b111, Need: 3}),
	"a third one joins": planOf(3, quorum.Group{Of: 0b011, Need: 2}, quorum.Group{Of: 0b111, Need: 2}),
	"one is replaced":   planOf(4, quorum.Group{Of: 0b0111, Need: 2}, quorum.Group{Of: 0b1011, Need: 2}),
}

// scenario is a tally together with an independent record of what has happened to its write.
type scenario struct {
	tally   tally
	sent    quorum.Mask
	hinted  quorum.Mask
	answers [4]*testAnswer // They are indexed by replica, and nil until it answers.
	order   string         // It has the index of each replica that has answered.
}

func newScenario(plan *topology.ReplicaPlan, withhold quorum.Mask) scenario {
	var s scenario
	s.tally.init(&testWrite, plan, 0)
	s.tally.set(withhold, withheld)
	s.sent = (1<<len(plan.Members) - 1) &^ withhold
	return s
}

// after returns the scenario after one more answer, and what the tally has returned for that.
func (s scenario) after(at int, answer *testAnswer) (_ scenario, _ verdict, hints quorum.Mask) {
	s.tally.faults = slices.Clip(s.tally.faults)
	s.answers[at] = answer
	s.order += strconv.Itoa(at)
	v, hints := s.tally.count(at, &answer.result)
	return s, v, hints
}

// those returns the replicas whose answer satisfies a condition.
func (s *scenario) those(condition func(*testAnswer) bool) (replicas quorum.Mask) {
	for at, answer := range s.answers {
		if answer != nil && condition(answer) {
			replicas = replicas.With(at)
		}
	}
	return replicas
}

func (s *scenario) awaited() quorum.Mask {
	return s.sent &^ s.those(func(*testAnswer) bool { return true })
}

func (s *scenario) String() string {
	var answers []string
	for _, digit := range s.order {
		answers = append(answers, fmt.Sprintf("n%c: %s", digit, s.answers[digit-'0'].name))
	}
	return fmt.Sprintf("sent to %04b, answers %q", s.sent, answers)
}

// explore checks every answer of every awaited replica, and all that can follow it.
func (s *scenario) explore(t *testing.T) {
	awaited := s.awaited()
	for at := range s.answers {
		if !awaited.Has(at) {
			continue
		}
		for i := range testAnswers {
			next, v, hints := s.after(at, &testAnswers[i])
			if v != next.tally.verdict() || hints&s.hinted != 0 || s.tally.decided && v == undecided {
				t.Fatalf("%v: count returned verdict %d and hints %04b, after hints %04b", &next, v, hints, s.hinted)
			}
			if got := next.tally.states[at]; got != testAnswers[i].state {
				t.Fatalf("%v: n%d is in state %d", &next, at, got)
			}
			next.hinted |= hints
			next.sent |= next.tally.release()
			next.checkVerdict(t)
			next.checkHints(t)
			next.explore(t)
		}
	}
}

func (s *scenario) checkVerdict(t *testing.T) {
	v := s.tally.verdict()
	quorums := s.tally.plan.Write
	holders := s.those(func(a *testAnswer) bool { return a.state == stored })
	if (v == succeeded) != quorums.Reached(holders) {
		t.Fatalf("%v: the verdict is %d", s, v)
	}
	unfinished := s.awaited() | s.tally.in(withheld)
	if s.awaited() == 0 && (v == undecided || unfinished != 0) {
		t.Fatalf("%v: the write waits for no answer, but has not finished", s)
	}
	if v != undecided && v != succeeded && quorums.Reached(holders|unfinished) {
		t.Fatalf("%v: the verdict is %d, but the write can still succeed", s, v)
	}

	mayBeHeld := unfinished != 0 || s.those(func(a *testAnswer) bool { return a.mayHold }) != 0
	if !mayBeHeld {
		return
	}
	err := s.tally.err()
	reported := []error{err, s.tally.proposalError(err)}
	if s.tally.in(stale) != 0 && err != nil {
		reported = append(reported, s.tally.proposalError(peer.ErrStale))
	}
	for _, err := range reported {
		if isCertainFailure(err) {
			t.Fatalf("%v: a replica may hold the write, but it is reported as failed: %v", s, err)
		}
	}
}

// isCertainFailure reports whether a client or a retry takes err to mean that nothing was applied.
func isCertainFailure(err error) bool {
	certain := []error{kv.ErrFull, kv.ErrTooLarge, kv.ErrConflict, peer.ErrNotSent, peer.ErrStale}
	if slices.ContainsFunc(certain, func(target error) bool { return errors.Is(err, target) }) {
		return true
	}
	return err != nil && !UnknownOutcome(err)
}

func (s *scenario) checkHints(t *testing.T) {
	const own = quorum.Mask(1)
	want := s.those(func(a *testAnswer) bool { return a.hint == hintAtOnce }) &^ own
	if s.those(func(a *testAnswer) bool { return a.state == stored }) != 0 {
		want |= s.those(func(a *testAnswer) bool { return a.hint == hintIfStoredElsewhere }) &^ own
		want |= s.those(func(a *testAnswer) bool { return replica.Refuses(a.result.Err) }) & own
	}
	if counted := s.tally.receipt(1).Hinted; s.hinted != want || counted != (want&^own).Count() {
		t.Fatalf("%v: hints were due for %04b and the receipt counts %d, want %04b", s, s.hinted, counted, want)
	}
}

// withheldSets returns the sets of replicas from which a round may withhold a write, including the empty one.
func withheldSets(plan *topology.ReplicaPlan) []quorum.Mask {
	if len(plan.Members) > 3 { // All sets would take half a minute.
		return []quorum.Mask{0, 0b0010}
	}
	sets := []quorum.Mask{0}
	const all = quorum.Mask(0b111)
	for withhold := quorum.Mask(1); withhold < all; withhold++ {
		if plan.Write.Lost(all &^ withhold) {
			sets = append(sets, withhold)
		}
	}
	return sets
}

func TestTallyForAllAnswersInEveryOrder(t *testing.T) {
	t.Parallel()
	for name, plan := range testPlans {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for _, withhold := range withheldSets(plan) {
				s := newScenario(plan, withhold)
				s.explore(t)
			}
		})
	}
}

func TestTallyVerdicts(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		answers  []string // n0 answers first.
		withhold quorum.Mask
		verdict  verdict
		err      error
		proposal error
	}{
		{[]string{"stored"}, 0, undecided, peer.ErrUnavailable, peer.ErrUnavailable},
		{[]string{"stored", "stored"}, 0, succeeded, nil, nil},
		{[]string{"stored", "full", "stored"}, 0, succeeded, nil, nil},
		{[]string{"timeout", "timeout"}, 0, noQuorum, peer.ErrUnavailable, peer.ErrUnavailable},
		{[]string{"full", "full"}, 0, undecided, peer.ErrUnavailable, peer.ErrUnavailable},
		{[]string{"full", "full"}, 0b100, failedFull, kv.ErrFull, kv.ErrFull},
		{[]string{"full", "down"}, 0b100, failedFull, kv.ErrFull, kv.ErrFull},
		{[]string{"full", "full", "full"}, 0, failedFull, kv.ErrFull, kv.ErrFull},
		{[]string{"full", "full", "stored"}, 0, noQuorum, peer.ErrUnavailable, peer.ErrUnavailable},
		{[]string{"full", "down", "down"}, 0, noQuorum, peer.ErrUnavailable, peer.ErrUnavailable},
		{[]string{"too large", "too large", "too large"}, 0, failedTooLarge, kv.ErrTooLarge, kv.ErrTooLarge},
		{[]string{"promised", "superseded", "down"}, 0, noQuorum, peer.ErrUnavailable, kv.ErrConflict},
		{[]string{"promised", "overwritten", "down"}, 0, noQuorum, peer.ErrUnavailable, attempt.ErrContended},
	} {
		s := newScenario(testPlans["two of three"], tt.withhold)
		for at, name := range tt.answers {
			s, _, _ = s.after(at, answerNamed(name))
			s.sent |= s.tally.release()
		}
		err := s.tally.err()
		proposal := s.tally.proposalError(err)
		if v := s.tally.verdict(); v != tt.verdict || !errors.Is(err, tt.err) || !errors.Is(proposal, tt.proposal) {
			t.Errorf("%v: got verdict %d, error %v, and for a proposal %v", &s, v, err, proposal)
		}
	}
}

func TestTallyAbandonsOnlyAWriteThatNeedsASilentReplica(t *testing.T) {
	t.Parallel()
	for silent, want := range map[quorum.Mask]verdict{0: undecided, 0b001: undecided, 0b010: undecided, 0b100: noQuorum} {
		s := newScenario(testPlans["two of three"], 0)
		s, _, _ = s.after(0, answerNamed("stored"))
		s, _, _ = s.after(1, answerNamed("promised"))
		s.tally.abandon(silent)
		if got := s.tally.verdict(); got != want {
			t.Errorf("with %03b silent: got verdict %d, want %d", silent, got, want)
		}
	}
}

func TestTallyOfPromisesKeepsAnswersAndTheHighestBallot(t *testing.T) {
	t.Parallel()
	var votes tally
	votes.init(&kv.Op{Verb: kv.Promise, Entry: testWrite.Entry}, testPlans["two of three"], 0)
	highest := kv.Version{Time: 300, Node: 3}
	for at, result := range []kv.Result{
		{Entry: holding(highest), Err: kv.ErrConflict},
		{Entry: holding(kv.Version{Time: 1, Node: 1})},
		{Entry: holding(newerVersion), Err: kv.ErrConflict},
	} {
		if _, hints := votes.count(at, &result); hints != 0 {
			t.Errorf("a promise has made hints due for %03b", hints)
		}
	}
	if votes.verdict() != noQuorum || votes.ballot != highest || len(votes.answers) != 1 || votes.answers[0].Replica != 1 {
		t.Errorf("got verdict %d, ballot %v and answers %+v", votes.verdict(), votes.ballot, votes.answers)
	}
}
