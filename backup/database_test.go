package backup

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

func TestBackupsCarryAllDatabasesAndNoticeAFlush(t *testing.T) {
	t.Parallel()
	from, addr := startNodeWithRedis(t)
	at := dir(t.TempDir())
	var lines strings.Builder
	for i := range 3300 {
		fmt.Fprintf(&lines, `{"key":"k%d","db":%d,"value":"v%d"}`+"\n", i/3, i%3, i%3)
	}
	_, err := from.Import(t.Context(), client.NDJSON, strings.NewReader(lines.String()), nil)
	must(t, err)
	db1 := testenv.NewRedisClient(&redis.Options{Addr: addr, DB: 1})
	defer db1.Close()
	for _, step := range []struct {
		command []any
		full    bool
		keys    int
	}{{[]any{"ping"}, true, 3300}, {[]any{"del", "k1"}, false, 3299}, {[]any{"flushdb"}, true, 2200}} {
		must(t, db1.Do(t.Context(), step.command...).Err())
		if b := backUp(t, from, at, false); (b.After == "") != step.full {
			t.Errorf("after %v the backup is based on %q", step.command, b.After)
		}
		to := startNode(t)
		_, err = newest(t, at).Restore(t.Context(), to, "k", Missing, nil)
		must(t, err)
		if got := export(t, to); got != export(t, from) || strings.Count(got, "\n") != step.keys {
			t.Errorf("after %v: restored %d keys, want the source's %d", step.command, strings.Count(got, "\n"), step.keys)
		}
	}
	// Versions from before a flush must not make it delete the restored keys.
	saved, want := newest(t, at), export(t, from)
	must(t, db1.FlushAll(t.Context()).Err())
	totals, err := saved.Restore(t.Context(), from, "", KeepVersions, nil)
	if err != nil || totals.Stored != 2200 || export(t, from) != want {
		t.Errorf("restore after FLUSHALL: %+v, %v", totals, err)
	}
}

func TestRestoreRefusesAClientOfAnotherDatabase(t *testing.T) {
	t.Parallel()
	saved := backUp(t, startNode(t), dir(t.TempDir()), true)
	db, err := client.Options{DB: 3, Tries: 1}.New("127.0.0.1:1")
	must(t, err)
	defer db.Close()
	if _, err := saved.Restore(t.Context(), db, "", Missing, nil); !errors.Is(err, client.ErrBadRequest) {
		t.Errorf("got %v, want ErrBadRequest", err)
	}
}
