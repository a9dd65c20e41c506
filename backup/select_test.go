package backup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/thunderdb/thunderdb/client"
)

// readCounter is a target that counts the reads of data files.
type readCounter struct {
	Target
	reads atomic.Int64
}

func (c *readCounter) Get(ctx context.Context, name string) ([]byte, error) {
	if strings.HasSuffix(name, ".zst") {
		c.reads.Add(1)
	}
	return c.Target.Get(ctx, name)
}

func TestOnlyKeysRestoresTheNewestRecordsOfAChainInOneRead(t *testing.T) {
	t.Parallel()
	from := startNode(t)
	at := &readCounter{Target: dir(t.TempDir())}
	run := func(args ...string) {
		t.Helper()
		_, err := from.Command(t.Context(), 0, args)
		must(t, err)
	}
	run("MSET", "changed", "old", "deleted", "old", "same", "old", "same2", "old")
	for i := range 30 {
		value := strings.Repeat("x", 100<<10)
		run("HSET", "hash", fmt.Sprint(i), value)
		run("XADD", "stream", "*", "field", value)
	}
	run("XGROUP", "CREATE", "stream", "group", "0")
	files := len(backUp(t, from, at, false).Files)
	run("SET", "changed", "new")
	run("DEL", "deleted")
	run("HDEL", "hash", "7")
	files += len(backUp(t, from, at, false).Files)

	view := newest(t, at).OnlyKeys("changed", "deleted", "same", "hash", "stream", "absent")
	at.reads.Store(0)
	has, keys, err := view.CheckKeys(t.Context(), "", 10)
	must(t, err)
	var names []string
	for _, k := range keys {
		names = append(names, k.RawKey())
	}
	slices.Sort(names)
	if has != (Content{Records: 4}) || !slices.Equal(names, []string{"changed", "hash", "same", "stream"}) {
		t.Errorf("CheckKeys = %+v, %q; want the 4 live keys", has, names)
	}
	to := startNode(t)
	totals, err := view.Restore(t.Context(), to, "", Overwrite, nil)
	must(t, err)
	run("DEL", "same2")
	want := export(t, from)
	if strings.Count(want, `"more":true`) < 2 {
		t.Fatal("the collections do not have several parts")
	}
	if totals.Read != 4 || export(t, to) != want {
		t.Errorf("restore: %+v, want exactly the 4 selected keys as the source has them", totals)
	}
	if reads := at.reads.Load(); reads != int64(files) {
		t.Errorf("check and restore read %d files, want %d", reads, files)
	}

	run("FLUSHALL")
	backUp(t, from, at, false)
	if has, err := newest(t, at).OnlyKeys("same", "hash").Check(t.Context(), ""); err != nil || has.Records != 0 {
		t.Errorf("after a flush: %+v, %v; want no records", has, err)
	}
}

func TestViewsOfABackupCombine(t *testing.T) {
	t.Parallel()
	from := startNode(t)
	lines := `{"key":"a","value":"0"}` + "\n" + `{"key":"a","db":1,"value":"1"}` + "\n" + `{"key":"b","value":"0"}`
	_, err := from.Import(t.Context(), client.NDJSON, strings.NewReader(lines), nil)
	must(t, err)
	b := backUp(t, from, dir(t.TempDir()), true)
	for i, test := range []struct {
		view *Backup
		want int64
	}{
		{b.OnlyKeys(), 0},
		{b.OnlyKeys("a"), 2},
		{b.OnlyKeys("a").OnlyDatabase(0), 1},
		{b.OnlyDatabase(1).OnlyKeys("a", "b"), 1},
		{b.OnlyKeys("b").OnlyKeys("a", "b"), 1},
		{b.OnlyPrefixes(), 0},
		{b.OnlyPrefixes("a", "b", "a"), 3},
		{b.OnlyPrefixes("a", "b").OnlyDatabase(0), 2},
		{b.OnlyPrefixes("a", "c").OnlyPrefixes("a", "b"), 2},
		{b.OnlyKeys("b").OnlyPrefixes("a"), 0},
	} {
		if has, err := test.view.Check(t.Context(), ""); err != nil || has.Records != test.want {
			t.Errorf("view %d: %+v, %v; want %d records", i, has, err, test.want)
		}
	}
}

func TestCheckKeepsNoRecordsOnceTheyExceedTheLimit(t *testing.T) {
	t.Parallel()
	found := tally{kept: []record{}}
	for _, size := range []int{1, maxKept, 1} {
		must(t, found.add(&record{line: make([]byte, size)}, false))
	}
	if found.kept != nil || found.Records != 3 {
		t.Errorf("kept %d of %d records, want none of 3", len(found.kept), found.Records)
	}
}
