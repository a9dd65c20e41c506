package pebblekv

import (
	"testing"
	"testing/synctest"
	"time"
)

// withIdleStore runs a test on a fake clock, an hour after its store was opened. tables are files with only entries.
func withIdleStore(t *testing.T, test func(t *testing.T, d *fixture, s *Store, tables []string)) {
	synctest.Test(t, func(t *testing.T) {
		d, _, tables := settled(t)
		d.cfg.pace.verifyRest = usualPace.verifyRest
		d.cfg.pace.verifyPeriod = usualPace.verifyPeriod
		s := mustOpen(t, d.cfg)
		defer s.Close()
		time.Sleep(time.Hour)
		test(t, d, s, tables)
	})
}

func TestHealthyStoreIsVerifiedThreeTimesADay(t *testing.T) {
	t.Parallel()
	withIdleStore(t, func(t *testing.T, _ *fixture, s *Store, _ []string) {
		summaries := s.now.Load().engine.sums
		var scrubs, verifications int
		for range 24 * 60 {
			scrubbed := s.scrubbed.Load()
			position := summaries.Position()
			time.Sleep(time.Minute)
			if s.scrubbed.Load() != scrubbed {
				scrubs++
			}
			if summaries.Position() < position {
				verifications++
			}
		}
		if scrubs != 3 || verifications != 3 {
			t.Errorf("%d scrubs and %d verifications of the summaries in a day, want 3 of each", scrubs, verifications)
		}
	})
}

func TestChangedTableIsScrubbedSoon(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*testing.T, *fixture, string){
		"overwritten": func(t *testing.T, d *fixture, path string) { d.flip(t, path, 100) },
		"removed":     func(t *testing.T, d *fixture, path string) { must(t, d.cfg.fs.Remove(path)) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withIdleStore(t, func(t *testing.T, d *fixture, s *Store, tables []string) {
				change(t, d, tables[0])
				time.Sleep(scrubCheck)
				first := s.DamageControl().Report()
				if first.Found != 1 {
					t.Fatalf("the store reports %+v; want Found = 1", first)
				}
				time.Sleep(scrubCheck)
				if !s.scrubbed.Load().After(first.Scrubbed) {
					t.Error("no further pass follows the damage")
				}
				time.Sleep(time.Hour)
				if age := time.Since(*s.scrubbed.Load()); age < time.Hour {
					t.Errorf("the store was scrubbed %v ago, without new damage", age)
				}
			})
		})
	}
}
