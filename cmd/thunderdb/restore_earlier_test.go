package main

import (
	"bytes"
	"regexp"
	"testing"
)

func TestAdviceOfRestoreUndoesAFlush(t *testing.T) {
	t.Parallel()
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	thunderdb := func(want int, args ...string) string {
		t.Helper()
		var out bytes.Buffer
		if code := run(t.Context(), append([]string{"--addr", n.addr}, args...), nil, &out, &out); code != want {
			t.Fatalf("%q: exit code %d: %s", args, code, &out)
		}
		return out.String()
	}
	target := t.TempDir()
	thunderdb(exitDone, "put", "order", "paid")
	thunderdb(exitDone, "backup", target)
	thunderdb(exitDone, "command", "FLUSHALL")
	thunderdb(exitDone, "backup", target)
	thunderdb(exitDone, "backup", target)
	output := thunderdb(exitFailed, "restore", target, "--yes")
	advice := regexp.MustCompile(`The earlier backup .* pass --at (\S+)`).FindStringSubmatch(output)
	if advice == nil {
		t.Fatalf("no pointer to the earlier backup: %s", output)
	}
	thunderdb(exitDone, "restore", target, "--yes", "--at", advice[1])
	n.expectValue("order", "paid")
}
