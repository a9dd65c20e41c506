package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/wiring"
	"github.com/thunderdb/thunderdb/server"
)

// dataLoader is a node that loads one --data file after another.
type dataLoader struct {
	t      *testing.T
	server *server.Server
}

func newDataLoader(t *testing.T) dataLoader {
	s, err := server.New(server.Config{Logger: hclog.NewNullLogger()})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	return dataLoader{t, s}
}

func (l dataLoader) load(name, content string) (server.SeedResult, error) {
	path := filepath.Join(l.t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		l.t.Fatal(err)
	}
	return loadFile(l.t.Context(), l.server, path, hclog.NewNullLogger())
}

// loadUnconverted loads NDJSON as releases up to 0.11.0 do, and reports whether it was skipped.
func (l dataLoader) loadUnconverted(ctx context.Context, content string) bool {
	result, err := l.server.LoadOnce(ctx, server.Seed{Open: func() (server.Records, error) {
		return server.Records{ReadCloser: io.NopCloser(strings.NewReader(content)), Format: client.NDJSON}, nil
	}})
	if err != nil {
		l.t.Fatal(err)
	}
	return result.Skipped
}

// hasRecorded reports whether the node skips new content that has an ID. It records that ID in any case.
func (l dataLoader) hasRecorded(id string) bool {
	return l.loadUnconverted(wiring.WithSeedAliases(l.t.Context(), []string{id}), "probe for "+id)
}

// A load looks for the same IDs that it records, so this covers both upgrades and rollbacks.
func TestDataFileKeepsTheIDsOfAllReleases(t *testing.T) {
	t.Parallel()
	table, err := os.ReadFile("testdata/data_ids.txt")
	if err != nil {
		t.Fatal(err)
	}
	l := newDataLoader(t)
	for sample := range strings.SplitSeq(strings.TrimSpace(string(table)), "\n\n") {
		if strings.HasPrefix(sample, "#") {
			continue
		}
		lines := strings.Split(sample, "\n")
		name, quoted, _ := strings.Cut(lines[0], " ")
		content, err := strconv.Unquote(quoted)
		if err != nil || len(lines) == 1 {
			t.Fatalf("%s needs quoted content and an ID: %v", name, err)
		}
		result, err := l.load(name, content)
		if err != nil && strings.HasPrefix(name, "refused-") {
			continue
		}
		if err != nil || result.Skipped {
			t.Errorf("%s was not loaded: %+v, %v", name, result, err)
			continue
		}
		for _, line := range lines[1:] {
			if releases, id, _ := strings.Cut(line, " "); !l.hasRecorded(id) {
				t.Errorf("%s lacks its ID of %s, so an upgrade or rollback would load it again", name, releases)
			}
		}
	}
}

func TestDataFileOfAnOlderReleaseIsSkippedAlsoAfterARollback(t *testing.T) {
	t.Parallel()
	const a, b = `{"key":"a","value":"1"}`, `{"key":"b","value":"2"}`
	l := newDataLoader(t)
	// Release 0.12.0 identifies each file by its converted content.
	for content, converted := range map[string]string{
		"\ufeff" + a + "\n": a + "\n",
		a + b + "\n":        a + "\n" + b + "\n",
	} {
		l.loadUnconverted(t.Context(), content)
		if result, err := l.load("seed.ndjson", content); !result.Skipped || err != nil {
			t.Errorf("%q after the upgrade: %+v, %v", content, result, err)
		}
		if !l.loadUnconverted(t.Context(), converted) {
			t.Errorf("%q is loaded again after a rollback", content)
		}
	}
}

func TestDataFileIsLoadedAgainIfItsRecordsChange(t *testing.T) {
	t.Parallel()
	const a, b = `{"key":"a","value":"1"}`, `{"key":"b","value":"2"}`
	l := newDataLoader(t)
	for _, file := range []struct {
		name, content string
		stored        int64
	}{
		{"seed.ndjson", a + "\n" + b + b + "\n", 1},
		{"seed.ndjson", a + "\n" + b + "\n" + b + "\n", 3},
		{"seed.json", `[{"key":"a","value":"x y"}]`, 1},
		{"seed.json", `[{"key":"a","value":"xy"}]`, 1},
		{"seed.txt", "a 1\nb,2\n", 1},
		{"seed.csv", "a 1\nb,2\n", 1},
	} {
		if result, err := l.load(file.name, file.content); result.Stored != file.stored || err != nil {
			t.Errorf("%s with %q: %+v, %v; want %d stored", file.name, file.content, result, err, file.stored)
		}
	}
}
