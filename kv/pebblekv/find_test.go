package pebblekv

import (
	"fmt"
	"testing"
)

func TestFiltersAnswerReadsOfMissingKeys(t *testing.T) {
	t.Parallel()
	s := openCold(t, 1, coldEntries(100))
	for _, e := range s.entries {
		wantMissing(t, s.Store, fmt.Appendf(nil, "%s, missing", e.Key))
	}
	const allowed = 3 // These are the first key, and false positives.
	if reads := s.disk.reads.Load(); reads > allowed {
		t.Errorf("%d missing keys have read %d blocks of entries", len(s.entries), reads)
	}
}

func TestReadsOfOverwrittenKeysStopAtTheNewestEntry(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		headsAreCached bool
		maxReads       int64
	}{
		"with their heads, between missing keys":   {headsAreCached: true, maxReads: 0},
		"without their heads, after a missing key": {headsAreCached: false, maxReads: missingWeight},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := openCold(t, 100, coldEntries(100))
			newer := coldEntries(100)
			for i := range newer {
				s.engine.cached.put(&s.entries[i], nil, new([maxRow]byte)) // The write then reads nothing.
				newer[i].Version.Time = s.entries[i].Version.Time + 1
				newer[i].Value = newer[i].Value[:2*shortValue]
			}
			s.apply(newer)
			s.engine.cached.rows.clear()
			if !test.headsAreCached {
				s.engine.cached.clear()
			}
			s.engine.missing.record(true)
			for _, e := range newer {
				if test.headsAreCached {
					s.engine.missing.record(true)
				}
				_, err := s.Get(t.Context(), e.Key, nil)
				must(t, err)
			}
			if outdated := s.disk.reads.Load(); outdated > test.maxReads {
				t.Errorf("the reads have also read %d outdated entries", outdated)
			}
		})
	}
}
