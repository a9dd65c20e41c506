package health

import (
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/remedy"
)

func TestRepairWithAFullReplicaAsksForSpaceAtOnce(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		full       string
		damage     Damage
		showsError bool
	}{
		"first attempt":         {full: "s1"},
		"cancelled attempt":     {full: "s1", damage: Damage{Stalled: time.Second, Hindrance: "context canceled"}},
		"damaged store is full": {full: "s2"},
		"stalled without error": {full: "s1", damage: Damage{Stalled: time.Minute}},
		"stalled with error":    {full: "s1", damage: Damage{Stalled: time.Minute, Hindrance: "store full"}, showsError: true},
	} {
		v := sightOf(t, 1, 2, 3)
		c.damage.Partitions = []int{0}
		v.Stats["s1"] = Stats{Full: c.full == "s1"}
		v.Stats["s2"] = Stats{Full: c.full == "s2", Damage: &c.damage}
		got := v.Problems()
		if len(got) == 0 || got[0].Transient || !got[0].Advice.Has(remedy.AddSpace, c.full) {
			t.Errorf("%s: got %+v, want advice to give %s more space", name, got, c.full)
			continue
		}
		if shown := strings.Contains(got[0].Do, "It fails with"); shown != c.showsError {
			t.Errorf("%s: %q shows an error: %t, want %t", name, got[0].Do, shown, c.showsError)
		}
	}
}

func TestRepairIsTransientIfNoReplicaIsFull(t *testing.T) {
	t.Parallel()
	v := sightOf(t, 1, 2, 3, 4)
	for _, m := range v.State.Ring.Members() {
		v.Stats[m.Name] = Stats{Full: !v.State.Holds(m.Storage, 0)}
	}
	damaged := "s1"
	if v.Stats[damaged].Full {
		damaged = "s2"
	}
	v.Stats[damaged] = Stats{Damage: &Damage{Partitions: []int{0}, Hindrance: "context canceled"}}
	if got := v.Problems(); len(got) == 0 || !got[0].Transient {
		t.Errorf("got %+v, want a transient problem", got)
	}
}
