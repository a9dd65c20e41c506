package pebblekv

import "testing"

// opensInEarlierReleases reports whether the releases that ignore DAMAGE accept the store.
func (d *fixture) opensInEarlierReleases(t *testing.T) bool {
	t.Helper()
	version, err := parseFormat(formatName, string(d.read(t, d.cfg.path(formatName))), d.cfg.partitions)
	return err == nil && version == firstFormat
}

func TestEarlierReleasesRefuseAStoreUntilItIsRecounted(t *testing.T) {
	t.Parallel()
	d := newSparseFixture(t)
	s := mustOpen(t, d.cfg)
	must(t, s.Close())
	must(t, s.incidents.update(func(h *history) { h.Recount = true }))
	if d.opensInEarlierReleases(t) {
		t.Error("an earlier release would use the wrong counts")
	}
	s = mustOpen(t, d.cfg)
	awaitContained(t, s)
	must(t, s.Close())
	if !d.opensInEarlierReleases(t) {
		t.Error("the store is still marked after the recount")
	}
}

func TestCrashAtTheEndOfARepairDoesNotPreventARollback(t *testing.T) {
	t.Parallel()
	d := newSparseFixture(t)
	s := mustOpen(t, d.cfg)
	must(t, s.Close())
	must(t, s.incidents.update(func(*history) {}))
	must(t, s.cfg.writeFormat(firstFormat, true))
	must(t, mustOpen(t, d.cfg).Close())
	if !d.opensInEarlierReleases(t) {
		t.Error("the store is still marked, although no repair is open")
	}
}
