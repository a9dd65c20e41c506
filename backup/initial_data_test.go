package backup

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/server"
)

func startNodeWithInitialData(t *testing.T) *client.Client {
	t.Helper()
	n := startDiskNode(t)
	_, err := n.node.LoadOnce(t.Context(), server.Seed{Open: func() (server.Records, error) {
		return server.Records{ReadCloser: io.NopCloser(strings.NewReader("balance 100\nguest allowed\n")), Format: client.Text}, nil
	}})
	must(t, err)
	return n.db
}

func TestBackupOfAnotherClusterIsNotMixedWithInitialData(t *testing.T) {
	t.Parallel()
	lost := startNodeWithInitialData(t)
	put(t, lost, "balance", "7")
	put(t, lost, "user/1", "Ada")
	must(t, lost.Delete(t.Context(), "guest"))
	b := backUp(t, lost, dir(t.TempDir()), true)
	db := startNodeWithInitialData(t)
	expect := func(what string, to *client.Client, view *Backup, mode Mode, want error, stored int64) {
		t.Helper()
		if totals, err := view.Restore(t.Context(), to, "", mode, nil); !errors.Is(err, want) || totals.Stored != stored {
			t.Errorf("%s: got %+v, %v; want %d stored, %v", what, totals, err, stored, want)
		}
	}

	for _, mode := range []Mode{Missing, Overwrite, KeepVersions} {
		expect("all keys", db, b, mode, ErrInitialData, 0)
	}
	expect("a prefix of the file", db, b.OnlyPrefixes("user/", "g"), Overwrite, ErrInitialData, 0)
	expect("a key of the file", db, b.OnlyKeys("balance"), Missing, ErrInitialData, 0)
	if _, err := b.DryRun(t.Context(), db, "", nil); !errors.Is(err, ErrInitialData) {
		t.Errorf("a dry run: %v", err)
	}

	expect("its own cluster", lost, b, Overwrite, nil, 2)
	expect("another database", db, b.OnlyDatabase(3), Missing, nil, 0)
	expect("another prefix", db, b.OnlyPrefixes("user/"), Missing, nil, 1)
	expect("replacing a key", db, b.OnlyKeys("balance"), Overwrite, nil, 1)
	_, err := db.DeleteRange(t.Context(), client.KeyRange{Start: "\x00"}, false)
	must(t, err)
	expect("an emptied cluster", db, b, Missing, nil, 2)
	expect("the same again", db, b, Overwrite, nil, 2)
}
