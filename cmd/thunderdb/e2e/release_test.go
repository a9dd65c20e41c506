package e2e

import (
	"debug/buildinfo"
	"debug/elf"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	version "github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// Whoever gets a release gets a static program, and the names and licences of all that is in it.
func TestRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	unpack := exec.Command("sh", "-ec", `../../../.ci/release "$1" "linux/$2"
		cd "$1"; sha256sum -c SHA256SUMS; tar -xzf "thunderdb-linux-$2.tar.gz"; "thunderdb-linux-$2/thunderdb" --version`, "-", dir, runtime.GOARCH)
	if out, err := unpack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if files, _ := os.ReadDir(dir); len(files) != 3 {
		t.Errorf("got %v, want the archive, its checksum and one directory", files)
	}
	dir = filepath.Join(dir, "thunderdb-linux-"+runtime.GOARCH)
	quickStart, rest, _ := strings.Cut(read(t, filepath.Join(dir, "README.md")), "\n## How it works\n")
	if !strings.Contains(quickStart, "```sh\n./thunderdb demo\n") {
		t.Errorf("the archive's README does not start its program:\n%s", quickStart)
	}
	if rest == "" || !strings.HasSuffix(read(t, "../../../README.md"), rest) {
		t.Error("the archive has a different README after the quick start")
	}
	checkArchiveSource(t, dir)
	program, err := elf.Open(filepath.Join(dir, "thunderdb"))
	if err != nil {
		t.Fatal(err)
	}
	defer program.Close()
	if program.Section(".interp") != nil || program.Section(".symtab") != nil {
		t.Error("the program is not static, or not stripped")
	}
	info, err := buildinfo.ReadFile(filepath.Join(dir, "thunderdb"))
	if err != nil || len(info.Deps) < 10 {
		t.Fatalf("the program is made of %+v, %v", info, err)
	}
	licences, contents := read(t, filepath.Join(dir, "LICENSES")), read(t, filepath.Join(dir, "CONTENTS"))
	for _, module := range info.Deps {
		if !strings.Contains(licences, "\n======== "+module.Path+" "+module.Version+"\n\n") {
			t.Errorf("there is no licence of %s", module.Path)
		}
		if !strings.Contains(contents, module.Path+"\t"+module.Version) {
			t.Errorf("CONTENTS lacks %s", module.Path)
		}
	}
}

// checkArchiveSource checks that an archive has what its Dockerfile and its manual's commands need.
func checkArchiveSource(t *testing.T, dir string) {
	t.Helper()
	check := exec.Command("sh", "-ec", `ls Dockerfile .dockerignore docker-compose.yml .ci/licenses >/dev/null
		go list -deps -json=EmbedFiles ./cmd/thunderdb >/dev/null; .ci/version; ./thunderdb version`)
	check.Dir = dir
	out, err := check.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	// Go finds no commit outside a clone.
	if words := strings.Fields(string(out)); words[2] != version.CurrentRelease && version.ReleaseOfBuild(words[0]) != words[2] {
		t.Errorf("an image of the archive has version %s, and its program %s", words[0], words[2])
	}
}

// Files for other systems are not compiled here, and so are easily left behind when a package
// moves. To compile them takes minutes; `make release` does.
func TestPackagesOfOtherSystems(t *testing.T) {
	t.Parallel()
	for _, system := range []string{"darwin", "windows"} {
		list := exec.Command("go", "list", "../../../...")
		list.Env = append(os.Environ(), "GOOS="+system)
		if out, err := list.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", system, err, out)
		}
	}
}
