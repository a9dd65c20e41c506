package backup

import (
	"context"
	"io/fs"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/warning"
)

// deniedDir is a directory in which one backup belongs to another user.
type deniedDir struct {
	dir
	denied string
}

func (d deniedDir) Get(ctx context.Context, name string) ([]byte, error) {
	if path.Dir(name) == d.denied {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrPermission}
	}
	return d.dir.Get(ctx, name)
}

func wantOneWarning(t *testing.T, warnings *warning.List, text string) {
	t.Helper()
	if got := warnings.All(); len(got) != 1 || !strings.Contains(got[0], text) {
		t.Errorf("got the warnings %q, want one with %q", got, text)
	}
}

func TestUnreadableBackupStopsOnlyTheFirstBackupOfACluster(t *testing.T) {
	t.Parallel()
	db := startNode(t)
	at := deniedDir{dir: dir(t.TempDir())}
	at.denied = fakeBackup(t, at, 1, nil).Name
	if _, err := Save(t.Context(), db, at, false); err == nil || !strings.Contains(err.Error(), at.denied) {
		t.Fatalf("got %v, want a refusal that names the backup", err)
	}
	backUp(t, db, at, true)
	var log strings.Builder
	s := &Schedule{Target: at, Connect: func() (*client.Client, error) { return db, nil }, Logger: hclog.New(&hclog.LoggerOptions{Output: &log})}
	s.work(t.Context())
	if s.State().Error != "" || !strings.Contains(log.String(), "cannot read backup "+at.denied) {
		t.Errorf("want a success with a warning, got:\n%s", &log)
	}
}

func TestRetentionKeepsWhatAnUnreadableBackupMayBuildOn(t *testing.T) {
	t.Parallel()
	for _, denied := range []bool{true, false} {
		at := deniedDir{dir: dir(t.TempDir())}
		before := fakeBackup(t, at, 200, nil)
		base := fakeBackup(t, at, 102, fakeBackup(t, at, 150, nil))
		base.Ended = base.Began
		must(t, base.writeManifest(t.Context()))
		hidden := fakeBackup(t, at, 100, base)
		after := fakeBackup(t, at, 99, nil)
		fakeBackup(t, at, 0, nil)
		if denied {
			at.denied = hidden.Name
		} else {
			must(t, hidden.put(t.Context(), manifestName, []byte(`{"format":2}`)))
		}
		var warnings warning.List
		removed, err := Prune(warnings.Attach(t.Context()), at, time.Hour)
		if want := []string{after.Name, before.Name}; err != nil || !slices.Equal(removed, want) {
			t.Errorf("removed %v, want %v: %v", removed, want, err)
		}
		wantOneWarning(t, &warnings, hidden.Name)
	}
}

func TestChainOnAnUnreadableBackupIsNotTakenForDamaged(t *testing.T) {
	t.Parallel()
	at := deniedDir{dir: dir(t.TempDir())}
	hidden := fakeBackup(t, at, 52, nil)
	at.denied = hidden.Name
	fakeBackup(t, at, 49, fakeBackup(t, at, 51, hidden))
	fakeBackup(t, at, 0, nil)
	all, err := List(t.Context(), at)
	must(t, err)
	if fault := all[2].Fault; !strings.Contains(fault, "permission denied") {
		t.Errorf("the fault is %q", fault)
	}
	if removed, err := Prune(t.Context(), at, 50*time.Hour); err != nil || len(removed) > 0 {
		t.Errorf("removed %v: %v", removed, err)
	}
}
