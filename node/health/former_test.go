package health

import (
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

// Each of three members is in each combination of being down, short of space, and removed as far as s5 knows.
func TestCommandsNameOnlyNodesForWhichTheyAreValid(t *testing.T) {
	t.Parallel()
	const isDown, lacksData, isRemoved, conditions = 1, 2, 4, 8
	advised := map[remedy.Action]bool{}
	for combination := range conditions * conditions * conditions {
		v := sightOf(t, 1, 2, 3, 4, 5)
		conditionOf := map[string]int{}
		var former []uint64
		rest := combination
		for _, m := range v.State.Ring.Members()[1:4] {
			condition := rest % conditions
			rest /= conditions
			conditionOf[m.Name] = condition
			if condition&lacksData != 0 {
				v.Stats[m.Name] = Stats{Lacks: "store full"}
			}
			if condition&isDown != 0 {
				v.kill(time.Hour, m.Storage)
			}
			if condition&isRemoved != 0 {
				former = append(former, m.Storage)
			}
		}
		v.Stats["s5"] = Stats{Former: &former}

		for _, p := range v.Problems() {
			for _, r := range slices.DeleteFunc(p.Advice.Remedies(), func(r remedy.Remedy) bool { return r.Command() == "" }) {
				advised[r.Action] = true
				condition := conditionOf[r.Nodes()[0]]
				forgetsRunningNode := r.Action != remedy.ReplaceMember && condition&isDown == 0
				if condition&isRemoved != 0 || forgetsRunningNode || !v.isValid(r) {
					t.Fatalf("with the conditions %v, status reports %+v", conditionOf, p)
				}
			}
		}
	}
	if len(advised) != 3 {
		t.Errorf("the commands are %v, want forget with and without force, and replace", advised)
	}
}

func TestInvalidCommandsAreDetected(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3)
	v.kill(0, 3)
	v.Stats["s2"] = Stats{Former: &[]uint64{3}}
	for _, r := range []remedy.Remedy{remedy.Forget("s2"), remedy.ForceForget("s3"), remedy.Replace("s9", "")} {
		if v.isValid(r) {
			t.Errorf("%q counts as valid", r.Command())
		}
	}
}

func TestRepairAsksForAFormerMemberOnlyAsASource(t *testing.T) {
	t.Parallel()
	for replicas, isNeeded := range map[int]bool{3: true, 5: false} {
		v := sightOf(t, []uint64{1, 2, 3, 4, 5}[:replicas]...)
		v.keep(t, replicas)
		v.kill(0, 3)
		v.Stats["s2"] = Stats{Former: &[]uint64{3}, Damage: &Damage{Partitions: []int{0}}}
		p := v.damages()[0]
		if p.Advice.IsZero() == isNeeded || p.Transient == isNeeded {
			t.Errorf("with %d replicas, status reports %+v", replicas, p)
		}
	}
}
