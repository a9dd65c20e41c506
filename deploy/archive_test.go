package deploy

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// secrets has files that users create in a copy of the source.
func secrets() []string {
	return []string{
		"certs/clients", "deploy/compose/certs/clients", "deploy/compose/.env", "deploy/systemd/node.key",
		"deploy/systemd/token", "examples/key.pem", "examples/boltstore/backups/1/manifest.json",
	}
}

func TestArchiveHasOnlyTheProjectsFiles(t *testing.T) {
	t.Parallel()
	need(t, "git")
	readFile(t, "../.ci/manual") // A change to it invalidates the cached test result.
	source := t.TempDir()
	shell(t, "..", `.ci/manual "$1"; cp .ci/manual "$1/.ci"; cp README.md "$1"`, source)
	check := func(private []string) {
		t.Helper()
		for _, name := range private {
			writeFiles(t, source, map[string]string{name: "secret"})
		}
		archive := t.TempDir()
		shell(t, source, `.ci/manual "$1"`, archive)
		readFile(t, filepath.Join(archive, "deploy/systemd/thunderdb.env"))
		for _, name := range private {
			if _, err := os.Stat(filepath.Join(archive, name)); err == nil {
				t.Errorf("the archive has %s", name)
			}
		}
	}
	check(secrets())
	shell(t, source, "git init -q; git add -f deploy/systemd/thunderdb.env")
	check(append(secrets(), "deploy/helm/my-values.yaml"))
}

func TestArchiveReadmeStartsWithItsProgram(t *testing.T) {
	t.Parallel()
	readFile(t, "../.ci/manual") // A change to these invalidates the cached test result.
	readFile(t, "../README.md")
	for system, want := range map[string][]string{
		"linux":   {"./thunderdb demo", "./thunderdb serve --join 127.0.0.1:7946", "$ curl -X PUT -H 'Content-Type: text/plain' -d 'good morning' "},
		"windows": {`.\thunderdb.exe demo`, `.\thunderdb.exe serve --join 127.0.0.1:7946`, `$ curl.exe -X PUT -H "Content-Type: text/plain" -d "good morning" `},
	} {
		readme := shell(t, "..", `.ci/manual "$1" "$2"; cat "$1/README.md"`, t.TempDir(), system)
		for _, line := range want {
			if !strings.Contains(readme, "\n"+line) {
				t.Errorf("the README for %s lacks %s", system, line)
			}
		}
		for _, unwanted := range []string{"clone", "go run", "With Go", "`make ", "docker compose"} {
			if strings.Contains(readme, unwanted) {
				t.Errorf("the README for %s mentions %q", system, unwanted)
			}
		}
	}
}

func TestArchiveFailsIfItsReadmeCannotBeRewritten(t *testing.T) {
	t.Parallel()
	readFile(t, "../.ci/manual") // A change to it invalidates the cached test result.
	readme := readFile(t, "../README.md")
	source := t.TempDir()
	shell(t, "..", `.ci/manual "$1"; cp .ci/manual "$1/.ci"`, source)
	for want, changed := range map[string]string{
		"no longer applies": strings.Replace(readme, "Add a fourth node.", "Add another node.", 1),
		"asks for more":     strings.Replace(readme, "## Quick start\n", "## Quick start\n\nRun `make build` first.\n", 1),
	} {
		writeFiles(t, source, map[string]string{"README.md": changed})
		if out := shell(t, source, `! .ci/manual "$1"`, t.TempDir()); !strings.Contains(out, want) {
			t.Errorf("got %q, want %q", out, want)
		}
	}
}

func TestGitIgnoresSecretsAtAnyDepth(t *testing.T) {
	t.Parallel()
	need(t, "git")
	dir := t.TempDir()
	writeFiles(t, dir, map[string]string{".gitignore": readFile(t, "../.gitignore")})
	ignored := strings.Fields(shell(t, dir, `git init -q; git check-ignore "$@"`, secrets()...))
	if !slices.Equal(ignored, secrets()) {
		t.Errorf("Git ignores only %q", ignored)
	}
}

func TestDockerIgnoresSecretsAtAnyDepth(t *testing.T) {
	t.Parallel()
	left := secrets()
	for line := range strings.Lines(readFile(t, "../.dockerignore")) {
		pattern, anyDepth := strings.CutPrefix(strings.TrimSpace(line), "**/")
		matches := func(element string) bool {
			matched, _ := path.Match(pattern, element)
			return anyDepth && matched
		}
		left = slices.DeleteFunc(left, func(name string) bool { return slices.ContainsFunc(strings.Split(name, "/"), matches) })
	}
	if len(left) > 0 {
		t.Errorf("no pattern for any depth matches %q", left)
	}
}

func TestLicensesNeedNoLicenseInGOROOT(t *testing.T) {
	t.Parallel()
	readFile(t, "../.ci/licenses") // A change to it invalidates the cached test result.
	out := shell(t, "..", `ln -s "$(go env GOROOT)"/* "$1"; rm -f "$1/LICENSE"; GOROOT=$1 .ci/licenses`, t.TempDir())
	_, section, _ := strings.Cut(out, "======== Go ")
	section, _, _ = strings.Cut(section, "========")
	if !strings.Contains(section, "The Go Authors") {
		t.Errorf("the license of Go is %q", section)
	}
}

func TestLicensesStateEachTextOnce(t *testing.T) {
	t.Parallel()
	readFile(t, "../.ci/licenses") // A change to it invalidates the cached test result.
	sections := strings.Split(shell(t, "..", ".ci/licenses"), "\n======== ")[1:]
	labelOf := map[string]string{}
	references := map[string]bool{}
	for _, section := range sections {
		module, body, _ := strings.Cut(section, "\n\n")
		label, text, _ := strings.Cut(body, ":\n\n")
		switch {
		case references[body]:
		case !strings.HasPrefix(label, "Text "):
			t.Errorf("%s has neither a text nor a reference to an earlier one: %.80q", module, body)
		case labelOf[text] != "":
			t.Errorf("%s repeats %s", module, labelOf[text])
		default:
			labelOf[text] = label
			references["See "+strings.ToLower(label)+" above.\n"] = true
		}
	}
	if len(labelOf) == 0 {
		t.Error("there are no licenses")
	}
}
