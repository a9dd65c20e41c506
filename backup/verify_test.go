package backup

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rewrite changes a file of a backup in place.
func rewrite(t *testing.T, b *Backup, file string, change func([]byte) []byte) {
	t.Helper()
	data, err := b.target.Get(t.Context(), b.Name+"/"+file)
	must(t, err)
	must(t, b.target.Put(t.Context(), b.Name+"/"+file, change(data)))
}

func flipBit(data []byte) []byte {
	data[len(data)/2] ^= 1
	return data
}

func wantRestorable(t *testing.T, at Target, name string, records int64) {
	t.Helper()
	b := newest(t, at)
	if has, err := b.Check(t.Context(), ""); err != nil || b.Name != name || has.Records != records {
		t.Errorf("would restore %d records of %s, want %d of %s: %v", has.Records, b.Name, records, name, err)
	}
}

func TestDamagedChainIsDetectedAndNotExtended(t *testing.T) {
	t.Parallel()
	db := startNode(t)
	for i := range 20 {
		put(t, db, fmt.Sprint(i), "v")
	}
	for name, damage := range map[string]struct {
		file   string
		change func([]byte) []byte // nil removes the file
	}{
		"emptied":            {fileName(1), func([]byte) []byte { return nil }},
		"same size":          {fileName(1), flipBit},
		"missing":            {fileName(1), nil},
		"missing manifest":   {manifestName, nil},
		"truncated manifest": {manifestName, func(b []byte) []byte { return b[:len(b)/2] }},
		"unlisted file":      {manifestName, func(b []byte) []byte { return regexp.MustCompile(`(?s)\[.*]`).ReplaceAll(b, []byte("[]")) }},
		"wrong partitions":   {manifestName, func(b []byte) []byte { return bytes.Replace(b, []byte(" 4096"), []byte(" 4097"), 1) }},
	} {
		for position := range 3 {
			t.Run(fmt.Sprint(name, " ", position), func(t *testing.T) {
				t.Parallel()
				at := dir(t.TempDir())
				chain := []*Backup{backUp(t, db, at, false), backUp(t, db, at, false), backUp(t, db, at, false)}
				if b := chain[position]; damage.change == nil {
					must(t, os.Remove(at.path(b.Name+"/"+damage.file)))
				} else {
					rewrite(t, b, damage.file, damage.change)
				}
				all, err := Verify(t.Context(), at)
				must(t, err)
				for i := range chain {
					if (all[i].Fault != "") != (i >= position) {
						t.Errorf("backup %d has fault %q", i, all[i].Fault)
					}
				}
				wantRestorable(t, at, backUp(t, db, at, false).Name, 20)
			})
		}
	}
}

func TestCancellationBetweenFilesFailsTheBackup(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := writeFiles(ctx, dir(t.TempDir()), "b", strings.NewReader("{}\n")); !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want a cancellation", err)
	}
}
