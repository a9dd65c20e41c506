package topology

import (
	"encoding/json"
	"testing"
)

func TestDeprecatedNamesStillWork(t *testing.T) {
	t.Parallel()
	h := knows(1, record(1, "c", "n1", "n2"), record(2, "c", "n1", "n2", "n3"))
	want := Numbers{Ack: 2, Sync: 1, Done: 1}
	h.Progress[2] = want
	saved, _ := json.Marshal(h)
	k, err := newLoaded(t, 1, saved)
	if err != nil {
		t.Fatal(err)
	}
	if err := k.Seal(t.Context(), 2); err != nil {
		t.Fatal(err)
	}
	if s := k.State(); s.Seal != 2 || s.Numbers[2] != want || s.MemberName(2) != "n3" {
		t.Errorf("Seal = %d, Numbers = %v, MemberName(2) = %s; want 2, %v for storage 2, and n3", s.Seal, s.Numbers, s.MemberName(2), want)
	}
}
