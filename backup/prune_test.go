package backup

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
)

func TestClustersShareATarget(t *testing.T) {
	t.Parallel()
	a, b, at := startNode(t), startNode(t), dir(t.TempDir())
	onlyA, oldB, newB := backUp(t, a, at, true), backUp(t, b, at, true), backUp(t, b, at, true)
	if next := backUp(t, a, at, false); next.After != onlyA.Name {
		t.Errorf("the base is %q, want the cluster's own backup %s", next.After, onlyA.Name)
	}
	must(t, at.Put(t.Context(), "20200101T000000.000000Z/"+manifestName, []byte(`{"format":2}`)))
	if removed, err := newB.Prune(t.Context(), time.Nanosecond); err != nil || !slices.Equal(removed, []string{oldB.Name}) {
		t.Errorf("removed %v, want only %s: %v", removed, oldB.Name, err)
	}
}

func TestPruneKeepsOldBackupsIfNewestIsDamaged(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	put(t, db, "k", "v")
	backUp(t, db, at, true)
	rewrite(t, backUp(t, db, at, true), fileName(1), flipBit)
	if removed, err := Prune(t.Context(), at, time.Nanosecond); !errors.Is(err, ErrDamaged) || len(removed) > 0 {
		t.Errorf("removed %v: %v", removed, err)
	}
}

// fakeBackup stores a backup that began some hours ago. Its manifest makes it look large.
func fakeBackup(t *testing.T, at Target, hours int, base *Backup) *Backup {
	t.Helper()
	data := []byte("data")
	b := (&saver{to: at, ring: &client.Ring{Cluster: "c", Partitions: 1}}).newBackup(base)
	b.Began = time.Now().Add(-time.Duration(hours) * time.Hour)
	b.Name = nameOf(b.Began)
	b.Files = []File{{Name: fileName(1), Bytes: smallChain, SHA256: fmt.Sprintf("%x", sha256.Sum256(data))}}
	must(t, b.put(t.Context(), fileName(1), data))
	must(t, b.writeManifest(t.Context()))
	return b
}

func TestPruningABranchReadsOnlyItsSuccessor(t *testing.T) {
	t.Parallel()
	const manifests = 5
	for damaged, want := range []struct {
		reads   int64
		removed int
	}{{1, 1}, {3, 1}, {3, 0}} {
		at := &hookedDir{dir: dir(t.TempDir())}
		earlier := fakeBackup(t, at, 50, nil)
		fakeBackup(t, at, 40, earlier)
		successor := fakeBackup(t, at, 30, earlier)
		head := fakeBackup(t, at, 0, fakeBackup(t, at, 10, nil))
		for _, b := range []*Backup{successor, head}[:damaged] {
			rewrite(t, b, fileName(1), flipBit)
		}
		at.reads.Store(0)
		removed, err := head.Prune(t.Context(), 35*time.Hour)
		if reads := at.reads.Load() - manifests; reads > want.reads || len(removed) != want.removed {
			t.Errorf("with %d damaged, it read %d files and removed %v, want %+v: %v", damaged, reads, removed, want, err)
		}
	}
}

func TestScheduleEndsAChainThatRetentionFoundDamaged(t *testing.T) {
	t.Parallel()
	db, at := startNode(t), dir(t.TempDir())
	backdate(t, at, backUp(t, db, at, true), 2*wholeEvery)
	large := backUp(t, db, at, true)
	dueLater := scrubPeriod.Milliseconds()*3/2 - large.Began.UnixMilli()%scrubPeriod.Milliseconds()
	large.Files = []File{{Name: fileName(1), Bytes: smallChain + 1, SHA256: fmt.Sprintf("%012x", dueLater)}}
	must(t, large.put(t.Context(), fileName(1), make([]byte, smallChain+1)))
	backdate(t, at, large, time.Hour)
	saving := &saver{db: db}
	must(t, saving.saveReceipt(t.Context(), large, ticketOf(t, saving, large)))
	s := &Schedule{
		Target: at, Every: time.Minute, Keep: time.Hour,
		Connect: func() (*client.Client, error) { return db, nil }, Logger: hclog.NewNullLogger(),
	}
	if _, err := s.saveAndPrune(t.Context()); !errors.Is(err, ErrDamaged) {
		t.Fatalf("got %v, want retention to find the damage", err)
	}
	_, err := s.saveAndPrune(t.Context())
	must(t, err)
	if newest(t, at).root().Name == large.Name {
		t.Error("the retry succeeded, but the newest backup is still damaged")
	}
}
