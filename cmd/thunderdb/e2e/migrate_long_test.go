//go:build long && linux

package e2e

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"
)

func TestRedisDataSurvivesARoundTripAtLength(t *testing.T) {
	t.Parallel()
	source := startRedis(t, t.TempDir())
	source.do("EVAL", fillScript, 0, 1_000_000)
	source.do("EVAL", largeScript, 0, 1_000_000)
	want := source.digest()
	for name, from := range map[string]string{"file": source.save(), "server": "redis://" + source.addr} {
		t.Run(name, func(t *testing.T) {
			n := startCluster(t, 1)[0]
			measure := func(args ...string) string {
				cmd, began := exec.CommandContext(t.Context(), binary, append(args, "--addr", n.base)...), time.Now()
				out, err := cmd.CombinedOutput()
				if err != nil {
					t.Fatalf("%s: %v\n%.2000s", args[0], err, out)
				}
				t.Logf("%s: %.1f s, peak RSS %d MiB", args[0], time.Since(began).Seconds(), cmd.ProcessState.SysUsage().(*syscall.Rusage).Maxrss>>10)
				return string(out)
			}
			if got := measure("import", from); !strings.HasPrefix(got, "1000010 read, 1000010 stored, 0 failed") {
				t.Errorf("import printed %q", got)
			}
			if got := loadExport(t, measure).digest(); got != want {
				t.Errorf("the digest is %s, want %s", got, want)
			}
		})
	}
}
