package main

import (
	"bytes"
	"io"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestSuggestedRestoreWorksInAShell(t *testing.T) {
	t.Parallel()
	if runtime.GOOS == "windows" {
		t.Skip("it needs sh")
	}
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	target := filepath.Join(t.TempDir(), `Ada's "old" $backups`)
	var names []string
	for _, value := range []string{"first", "second"} {
		if _, err := n.db.Put(t.Context(), "--yes", []byte(value)); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		run(t.Context(), []string{"backup", target, "--addr", n.addr}, nil, &out, io.Discard)
		name, _, _ := strings.Cut(out.String(), ":")
		names = append(names, name)
	}

	var stderr bytes.Buffer
	mistake := []string{"restore", filepath.Join(target, names[0]), "--addr", n.addr, "--prefix=--yes", "--overwrite", "--yes"}
	run(t.Context(), mistake, nil, io.Discard, &stderr)
	_, suggested, _ := strings.Cut(stderr.String(), suggestionStart)
	words, err := shellCommand(t.Context(), `printf '%s\n' `+suggested).Output()
	if err != nil {
		t.Fatal(err)
	}
	code := run(t.Context(), strings.Split(strings.TrimSpace(string(words)), "\n"), nil, io.Discard, &stderr)
	item, err := n.db.Get(t.Context(), "--yes")
	if code != exitDone || err != nil || string(item.Value) != "first" {
		t.Errorf("exit code %d, %v, %v after:\n%s", code, item, err, &stderr)
	}
}

func TestSplitsS3Locations(t *testing.T) {
	t.Parallel()
	for location, want := range map[string]string{"s3://b/db/name/": "s3://b/db name", "s3://b/name": "s3://b name", "s3://b/": "s3://b "} {
		if parent, name := splitLocation(location); parent+" "+name != want {
			t.Errorf("%s: got %q and %q", location, parent, name)
		}
	}
}

func TestSuggestedCommandHidesALiteralToken(t *testing.T) {
	t.Parallel()
	for token, want := range map[string]string{"secret": "restore bk\nAdd your --token", "@file": "restore bk --token @file"} {
		cmd, _, _ := newRootCommand().Find([]string{"restore"})
		if err := cmd.ParseFlags([]string{"--token", token}); err != nil {
			t.Fatal(err)
		}
		if got := retype(cmd, "bk", nil); !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("--token %s: got %q", token, got)
		}
	}
}
