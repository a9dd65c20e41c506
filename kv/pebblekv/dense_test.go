package pebblekv

import "testing"

func TestPieceIsDenseIfLittleLiesBetweenItsKeys(t *testing.T) {
	t.Parallel()
	s := openCold(t, 1, coldEntries(300))
	for name, test := range map[string]struct {
		keys, every int
		want        bool
	}{
		"a whole partition":     {300, 1, true},
		"a part of a partition": {20, 1, true},
		"every second key":      {20, 2, true},
		"every tenth key":       {20, 10, false},
		"too few keys to tell":  {denseRun - 1, 1, false},
	} {
		w := &work{engine: s.engine}
		for i := range test.keys {
			w.entries = append(w.entries, s.entries[i*test.every])
		}
		w.place()
		if got := w.isDense(w.places); got != test.want {
			t.Errorf("for %s, isDense = %t, want %t", name, got, test.want)
		}
	}
}
