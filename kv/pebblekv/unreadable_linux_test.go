package pebblekv

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs/errorfs"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
)

func TestCorruptionErrorsOfLinuxAreRepaired(t *testing.T) {
	t.Parallel()
	inode := []errorfs.OpKind{errorfs.OpOpen, errorfs.OpStat, errorfs.OpLink, errorfs.OpRemove}
	for name, test := range map[string]struct {
		errno syscall.Errno
		kinds []errorfs.OpKind
	}{
		"corrupt inode":        {syscall.EUCLEAN, inode},
		"wrong inode checksum": {syscall.EBADMSG, []errorfs.OpKind{errorfs.OpFileStat}},
		"bad sector":           {syscall.ENODATA, []errorfs.OpKind{errorfs.OpFileReadAt}},
		"protection error":     {syscall.EILSEQ, []errorfs.OpKind{errorfs.OpFileReadAt}},
	} {
		for _, atStart := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, at start: %t", name, atStart), func(t *testing.T) {
				t.Parallel()
				d, first, _ := settled(t)
				disk := failDisk(&d.cfg)
				if atStart {
					disk.fail(test.errno, first[0], test.kinds...)
				}
				s := mustOpen(t, d.cfg)
				disk.fail(test.errno, first[0], test.kinds...)
				awaitContained(t, s)
				lost := d.checkIsolated(t, s)
				if len(lost) == 0 {
					t.Error("no partition was closed")
				}
				refill(t, s, lost)
				awaitNoFailure(t, s)
				must(t, s.Close())

				s = mustOpen(t, d.cfg)
				defer s.Close()
				checkMeta(t, s, "n1")
				d.model.check(t, s)
			})
		}
	}
}

func TestCorruptInodesOfOtherFiles(t *testing.T) {
	t.Parallel()
	for part, isLoss := range map[string]bool{"OPTIONS": false, ".log": true, "MANIFEST": true} {
		d := newLoggedFixture(t, false)
		failDisk(&d.cfg).fail(syscall.EUCLEAN, d.newest(t, part), errorfs.OpOpen, errorfs.OpStat, errorfs.OpRemove)
		d.cfg.setAside = true
		s := mustOpen(t, d.cfg)
		if got := damage.LossOf(s).HasSetAside(); got != isLoss {
			t.Errorf("%s: the store was set aside: %t", part, got)
		}
		must(t, s.Close())
	}
}
