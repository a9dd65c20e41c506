package replica

import (
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

type enabledLevel feature.Level

func (l enabledLevel) Enabled(level feature.Level) bool { return feature.Level(l) >= level }

func TestCeilingCoversARefillFloorWhileARollbackIsPossible(t *testing.T) {
	t.Parallel()
	now := time.Date(2033, 5, 18, 3, 33, 20, 0, time.UTC)
	for name, test := range map[string]struct {
		level   enabledLevel
		lead    time.Duration
		covered bool
	}{
		"level 2":           {2, 0, true},
		"level 3":           {3, 0, false},
		"a floor far ahead": {2, time.Hour, false},
	} {
		meta := &flakyMeta{saved: map[string][]byte{}}
		r := &Replica{levels: test.level, Promises: promisedIn(t, meta)}
		floor := kv.Reading(now.Add(test.lead).UnixMilli())
		if err := r.coverRefillFloor(t.Context(), floor, now.UnixMilli()); err != nil {
			t.Fatal(err)
		}
		if ceiling := promisedIn(t, meta).ceiling.Load(); (ceiling >= floor) != test.covered {
			t.Errorf("%s: the saved ceiling is %d, and the floor %d", name, ceiling, floor)
		}
	}
}
