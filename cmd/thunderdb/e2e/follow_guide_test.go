package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
)

func TestTheDocumentedCutOverLosesNoWrite(t *testing.T) {
	t.Parallel()
	need(t, "bash", "redis-cli")
	source := startSource(t)
	n := startCluster(t, 1)[0]
	dir := t.TempDir()
	_, steps := migrationSteps(t, source, n)
	if len(steps) != 5 {
		t.Fatalf("the section has %d commands", len(steps))
	}
	runMigrationStep(t, n, dir, steps[0])
	pid := numberAfter(read(t, filepath.Join(dir, "follow.pid")), "")
	process, err := os.FindProcess(int(pid))
	if err != nil || pid <= 0 {
		t.Fatalf("process %d: %v", pid, err)
	}
	defer process.Kill()
	runMigrationStep(t, n, dir, steps[1])

	source.do("SET", "orders", 0)
	writer := dialRedis(t, source.addr)
	acknowledged := make(chan int, 1)
	go func() {
		count := 0
		for range sleep.Ticks(t.Context(), time.Millisecond) {
			if _, err := writer.Do("INCR", "orders"); err != nil {
				break
			}
			count++
		}
		acknowledged <- count
	}()

	paused := time.Now()
	for _, step := range steps[2:] {
		runMigrationStep(t, n, dir, step)
	}
	t.Logf("writes were refused for %v", time.Since(paused))

	if got, want := strings.TrimSpace(n.succeed("get", "orders")), fmt.Sprint(<-acknowledged); got != want {
		t.Errorf("the counter is %s after %s increments", got, want)
	}
	await(t, followPatience, func() error {
		if log := read(t, filepath.Join(dir, "follow.log")); !strings.Contains(log, "finished: ") {
			return errors.New(log)
		}
		return nil
	})
	wantKeys(t, n, "0", "orders")
}
