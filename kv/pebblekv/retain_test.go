package pebblekv

import (
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
)

// sizedFS is a file system of 10 GiB whose free space a test sets.
type sizedFS struct {
	vfs.FS
	free atomic.Uint64
}

const sizedTotal = 10 << 30

func newSizedFS(fs vfs.FS) *sizedFS {
	sized := &sizedFS{FS: fs}
	sized.free.Store(sizedTotal)
	return sized
}

func (f *sizedFS) GetDiskUsage(string) (vfs.DiskUsage, error) {
	free := f.free.Load()
	return vfs.DiskUsage{AvailBytes: free, TotalBytes: sizedTotal, UsedBytes: sizedTotal - free}, nil
}

func TestFilesAreRetainedDuringARebuild(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		settledIn string // It is "" if the disk fills up instead.
		wantKept  bool
	}{
		"the rebuild settles":          {settledIn: "first"},
		"members are removed by force": {settledIn: "second", wantKept: true},
		"the rebuild needs the space":  {},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			d := newLoggedFixture(t, false)
			losses["a cut log"](t, d)
			disk := newSizedFS(d.cfg.fs)
			d.cfg.fs = disk
			d.cfg.setAside = true
			kept := func() bool {
				_, err := disk.Stat(d.cfg.keptDir(1))
				return err == nil
			}
			s := mustOpen(t, d.cfg)
			must(t, damage.LossOf(s).BeginRebuild("first"))
			must(t, s.Close())
			if !d.opensInEarlierReleases(t) {
				t.Error("the retained files prevent a rollback")
			}

			s = mustOpen(t, d.cfg)
			defer s.Close()
			c := control{s}
			must(t, s.makeRoomForRebuild(t.Context()))
			if !kept() || !c.Rebuilding() || c.HasSetAside() || c.Report().Incidents[0].Kept != "" {
				t.Fatalf("after a restart the files exist: %t; the store reports %+v", kept(), c.Report())
			}
			if test.settledIn == "" {
				disk.free.Store(maxReserve + rebuildMargin)
			} else {
				must(t, c.EndRebuild(test.settledIn))
			}
			awaitTrue(t, "the release", func() bool { return !c.Rebuilding() })
			if reported := c.Report().Incidents[0].Kept != ""; kept() != test.wantKept || reported != test.wantKept {
				t.Errorf("the files exist: %t, and are reported: %t", kept(), reported)
			}
		})
	}
}

func TestRetainedEntriesCanBeSalvagedAfterTheStoreIsEmptied(t *testing.T) {
	t.Parallel()
	d := newLoggedFixture(t, false)
	s := mustOpen(t, d.cfg)
	defer s.Close()
	c := control{s}
	must(t, c.RetainEntries(t.Context(), "first"))
	for _, e := range d.model.sure {
		must(t, s.Purge(t.Context(), []kv.Ref{{Key: e.Key, Version: e.Version}}, nil))
	}
	must(t, s.now.Load().engine.reclaimer.compactAll(t.Context()))
	if report := c.Report(); !c.Rebuilding() || report.Found > 0 || len(report.Incidents) > 0 {
		t.Errorf("the store is rebuilding: %t, and reports %+v", c.Rebuilding(), report)
	}

	copied := d.cfg
	copied.dir = s.incidents.load().Incidents[0].Kept
	copied.setAside = true
	mustWrite(t, copied.fs, copied.path(formatName), string(d.read(t, d.cfg.path(formatName))))
	salvaged := mustOpen(t, copied)
	must(t, damage.LossOf(salvaged).SalvageSetAside(t.Context(), func(entries []kv.Entry) error {
		return salvaged.Apply(t.Context(), entries, nil)
	}))
	d.model.check(t, salvaged)
	must(t, salvaged.Close())

	must(t, c.EndRebuild("first"))
	if _, err := d.cfg.fs.Stat(copied.dir); err == nil {
		t.Error("the tables outlast the rebuild")
	}
}
