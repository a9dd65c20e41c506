package pebblekv

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The line keeps earlier releases from serving the partitions that a repair has emptied.
func TestRepairLineInFormatSurvivesAPowerCut(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	s := mustOpen(t, crashConfig(fs))
	defer s.Close()
	must(t, s.cfg.writeFormat(firstFormat, true))
	text, err := readFile(fs.CrashClone(vfs.CrashCloneCfg{}), s.cfg.path(formatName))
	must(t, err)
	if !strings.Contains(text, repairLine) {
		t.Errorf("%s has %q, want the line %q", formatName, text, repairLine)
	}
}

// On a full disk, the store serves entries from its logs without flushing them. A power cut must not undo such a read.
func TestReadOnlyOpenSyncsTheLogs(t *testing.T) {
	t.Parallel()
	var logSyncs atomic.Int64
	count := errorfs.InjectorFunc(func(op errorfs.Op) error {
		if isSync(op) && strings.HasSuffix(op.Path, ".log") {
			logSyncs.Add(1)
		}
		return nil
	})
	s := mustOpen(t, crashConfig(errorfs.Wrap(vfs.NewMem(), count)))
	must(t, put(s, wideEntry(1, 10)))
	must(t, s.Close())

	logSyncs.Store(0)
	e, err := openEngine(&s.cfg, s.room, verified{}, true)
	must(t, err)
	defer e.close()
	if logSyncs.Load() == 0 {
		t.Error("no log was synced")
	}
}
