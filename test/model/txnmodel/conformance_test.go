package txnmodel

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/node/nodetest"
	engine "github.com/thunderdb/thunderdb/txn"
)

// faultPlans returns the faults of each kind of run, by name.
func faultPlans() map[string][]fault {
	plans := map[string][]fault{"no fault": nil}
	for _, step := range []engine.Step{engine.StepClaim, engine.StepValidate, engine.StepCommit, engine.StepReply, engine.StepWriteBack} {
		plans["crash at "+string(step)] = []fault{{step, true}}
		plans["pause at "+string(step)] = []fault{{step, false}}
	}
	for _, step := range []engine.Step{engine.StepReplay, engine.StepWriteBack, engine.StepServe} {
		plans["crash of the successor at "+string(step)] = []fault{{engine.StepReply, true}, {step, true}}
	}
	return plans
}

// rounds returns how many seeds each plan of faults runs.
func rounds() int {
	n, _ := strconv.Atoi(os.Getenv("NODETEST_ROUNDS"))
	return cmp.Or(n, 8)
}

// commonSteps are each needed by more than a tenth of all runs, or else the workload has lost its point.
var commonSteps = []string{
	"client %d writes key %d", "executor %d fails to claim key %d", "executor %d fails to validate key %d",
	"executor %d commits seq %d and replies", "executor %d confirms epoch %d and replies", "executor %d begins to write back key %d",
	"executor %d takes over with epoch %d", "executor %d writes back and releases logged key %d",
}

// A trace has two keys, three clients, one transaction at a time and at most four commits that write. Pages, expiry,
// background runs, blocked requests, visible versions and the routing of plain operations are not replayed. The cache,
// the journal's records and retries are checked only by their effects.
func TestExecutorsFollowTheModel(t *testing.T) {
	t.Parallel()
	var used sync.Map
	var runs atomic.Int64
	t.Cleanup(func() {
		for _, text := range commonSteps {
			if _, ok := used.Load(text); !ok && runs.Load() >= 100 {
				t.Errorf("no run has the step %q", text)
			}
		}
	})
	for name, faults := range faultPlans() {
		for round := range rounds() {
			t.Run(fmt.Sprint(name, "/", round), func(t *testing.T) {
				t.Parallel()
				seed := nodetest.NextSeed(t)
				recorded := runCluster(t, seed, faults...)
				steps, err := replay(recorded)
				if err != nil {
					t.Fatalf("%v\nto repeat: %s=%d\n%v", err, nodetest.SeedVariable, seed, recorded)
				}
				runs.Add(1)
				for _, text := range steps {
					used.Store(text, true)
				}
			})
		}
	}
}

// sequential returns a trace in which each call ends before the next begins, except that a request
// lasts until the next request.
func sequential(calls []call) trace {
	t, end := slices.Clone(calls), 2*len(calls)
	for i := range slices.Backward(t) {
		t[i].begin, t[i].end = 2*i, 2*i+1
		if t[i].kind == request && t[i].op.Kind > Incr {
			t[i].end, end = end, 2*i-1
		}
	}
	return t
}

func TestDoctoredTracesAreRejected(t *testing.T) {
	t.Parallel()
	first, second := claim.ID{Epoch: 1, Number: 1}, claim.ID{Epoch: 2, Number: 1}
	const fetch, firstClaim, validation, commit, takeover, recovery, epochCheck, blindWrite, lateRelease = 1, 2, 3, 4, 5, 6, 11, 17, 18
	valid := []call{
		{kind: request, op: txn(A, A), result: values{str(1)}},
		fetch:      {kind: keyRead, epoch: 1, value: str(1)},
		firstClaim: {kind: claimWrite, epoch: 1, value: str(1), claim: first},
		validation: {kind: keyRead, epoch: 1, value: str(1), claim: first},
		commit:     {kind: commitWrite, epoch: 1},
		takeover:   {kind: fenceWrite, head: 2},
		recovery:   {kind: keyWrite, epoch: 2, value: str(8), claim: first, release: true},
		{kind: keyWrite, epoch: 1, value: str(8), claim: first, release: true, refused: true},
		{kind: request, op: read(A), result: values{str(8)}},
		{kind: keyRead, epoch: 2, value: str(8)},
		{kind: keyRead, epoch: 2, value: str(8)},
		epochCheck: {kind: headRead, epoch: 2, head: 2},
		{kind: request, op: txn(0, A)},
		{kind: claimWrite, epoch: 2, value: str(8), claim: second},
		{kind: keyRead, epoch: 2, value: str(8), claim: second},
		{kind: commitWrite, epoch: 2},
		{kind: keyWrite, epoch: 2, value: str(7), claim: second},
		blindWrite:  {kind: request, client: 1, op: set(A, 50)},
		lateRelease: {kind: keyWrite, epoch: 2, value: str(7), claim: second, release: true, refused: true},
	}
	if _, err := replay(sequential(valid)); err != nil {
		t.Fatal(err)
	}
	without := func(i int) func([]call) []call { return func(t []call) []call { return slices.Delete(t, i, i+1) } }
	swap := func(i, j int) func([]call) []call { return func(t []call) []call { t[i], t[j] = t[j], t[i]; return t } }
	change := func(i int, edit func(*call)) func([]call) []call {
		return func(t []call) []call { edit(&t[i]); return t }
	}
	peekAt := func(i int) func([]call) []call { return change(i, func(c *call) { c.kind = keyPeek }) }
	if _, err := replay(sequential(peekAt(fetch)(slices.Clone(valid)))); err != nil {
		t.Errorf("a peek that a claim confirms: %v", err)
	}
	for name, doctor := range map[string]func([]call) []call{
		"no fetch":                           without(fetch),
		"a peek that is only validated":      peekAt(epochCheck - 2),
		"no claim":                           without(firstClaim),
		"no validation":                      without(validation),
		"a reply without a commit":           without(commit),
		"no write-back at takeover":          without(recovery),
		"a read without the epoch check":     without(epochCheck),
		"a release refused for no reason":    without(blindWrite),
		"validation after the commit":        swap(validation, commit),
		"a commit after the takeover":        swap(commit, takeover),
		"a second commit of one request":     func(t []call) []call { return slices.Insert(t, commit+1, t[validation], t[commit]) },
		"a wrong result":                     change(0, func(c *call) { c.result[0].N++ }),
		"a write-back of an old value":       change(recovery, func(c *call) { c.value = str(1) }),
		"a write-back that replaces a write": change(lateRelease, func(c *call) { c.refused = false }),
	} {
		if _, err := replay(sequential(doctor(slices.Clone(valid)))); err == nil {
			t.Errorf("a trace with %s is accepted", name)
		}
	}
}
