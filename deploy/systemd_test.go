package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Systemd finds nothing to complain of in the unit, such as a misspelt option. That the node tells
// it when it is ready, TestSystemd of cmd/thunderdb shows.
func TestUnit(t *testing.T) {
	t.Parallel()
	need(t, "systemd-analyze")
	text, err := os.ReadFile("systemd/thunderdb.service")
	if err != nil {
		t.Fatal(err)
	}
	here := strings.Replace(string(text), "/usr/local/bin/thunderdb", os.Args[0], 1) // it has to exist
	unit := filepath.Join(t.TempDir(), "thunderdb.service")
	if err := os.WriteFile(unit, []byte(here), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "systemd-analyze", "verify", "--man=no", unit).CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestDocumentedBackupDirectoryIsWritable(t *testing.T) {
	t.Parallel()
	documented := regexp.MustCompile(`--backup (/\S+)`).FindStringSubmatch(readFile(t, "../docs/operate/backup.md"))
	if documented == nil || !strings.Contains(readFile(t, "systemd/thunderdb.service"), "\nReadWritePaths=-"+documented[1]+"\n") {
		t.Errorf("the unit does not allow writes for %q", documented)
	}
}

func TestUnitRestartsAfterACrashButNotAfterAnInvalidSetting(t *testing.T) {
	t.Parallel()
	unit := readFile(t, "systemd/thunderdb.service")
	// Without GOTRACEBACK, a panic has the exit code of an invalid setting.
	for _, line := range []string{"Restart=on-failure", "RestartPreventExitStatus=2", "Environment=GOTRACEBACK=crash", "LimitCORE=0"} {
		if !strings.Contains(unit, "\n"+line+"\n") {
			t.Errorf("the unit lacks %s", line)
		}
	}
}
