package pebblekv

import "testing"

func TestScrubIsCompleteOnlyWithItsFindings(t *testing.T) {
	t.Parallel()
	d, _, others := settled(t)
	d.cfg.cache = 1 // Nothing is preloaded.
	d.cfg.pace.roomCheck = usualPace.roomCheck
	s := mustOpen(t, d.cfg)
	defer s.Close()
	d.flip(t, others[0], 100)
	must(t, s.scrub(t.Context()))
	if report := s.DamageControl().Report(); report.Found != 1 || report.Scrubbed.IsZero() {
		t.Errorf("after a scrub, the store reports %+v", report)
	}
}
