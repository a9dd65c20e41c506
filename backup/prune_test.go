package backup

import (
	"errors"
	"slices"
	"testing"
	"time"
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
