package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

// writeFiles creates executable files below dir, by their relative paths.
func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
}

func TestImageVersionIsFoundWithoutGit(t *testing.T) {
	t.Parallel()
	const (
		commit = "0123456789abcdef0123456789abcdef01234567"
		other  = "ffffffffffffffffffffffffffffffffffffffff"
		onMain = "ref: refs/heads/main\n"
	)
	for name, test := range map[string]struct {
		files map[string]string
		want  string
	}{
		"detached": {map[string]string{".git/HEAD": commit + "\n"}, "0123456789ab"},
		"packed branch": {map[string]string{
			".git/HEAD": onMain, ".git/packed-refs": "# pack-refs with: peeled\n" + commit + " refs/heads/main\n" + other + " refs/tags/v1.0.0\n",
		}, "0123456789ab"},
		"branch moved since packing": {map[string]string{
			".git/HEAD": onMain, ".git/refs/heads/main": commit + "\n", ".git/packed-refs": other + " refs/heads/main\n",
		}, "0123456789ab"},
		"tag": {map[string]string{".git/HEAD": commit + "\n", ".git/refs/tags/v1.2.3": commit + "\n"}, "v1.2.3"},
		"annotated tag": {map[string]string{
			".git/HEAD": commit + "\n", ".git/packed-refs": other + " refs/tags/v1.2.3\n^" + commit + "\n",
		}, "v1.2.3"},
		"release archive": {map[string]string{"VERSION": "v1.2.3\n"}, "v1.2.3"},
		"worktree":        {map[string]string{".git": "gitdir: /elsewhere\n", "go.mod": "module m\n"}, "source-[0-9a-f]{12}"},
	} {
		dir := t.TempDir()
		writeFiles(t, dir, test.files)
		writeFiles(t, dir, map[string]string{".ci/version": readFile(t, "../.ci/version")})
		out, err := exec.CommandContext(t.Context(), "sh", filepath.Join(dir, ".ci/version")).CombinedOutput()
		if err != nil || !regexp.MustCompile("^"+test.want+"\n$").Match(out) {
			t.Errorf("%s: got %q, %v, want %s", name, out, err, test.want)
		}
	}
}

func TestSourceVersionNeedsNoSHA256Sum(t *testing.T) {
	t.Parallel()
	tools := t.TempDir()
	for _, tool := range []string{"cat", "find", "sort", "shasum"} {
		path, err := exec.LookPath(tool)
		if err != nil {
			t.Skip(err)
		}
		writeFiles(t, tools, map[string]string{tool: "#!/bin/sh\nexec '" + path + `' "$@"`})
	}
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{".ci/version": readFile(t, "../.ci/version"), "go.mod": "module m\n"})
	if got, want := shell(t, dir, `PATH=$1 /bin/sh .ci/version`, tools), shell(t, dir, "sh .ci/version"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
