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
	thunderdb := func(args ...string) string {
		t.Helper()
		var out bytes.Buffer
		if code := run(t.Context(), append([]string{"--addr", n.addr}, args...), nil, &out, &out); code != exitDone {
			t.Fatalf("%q: exit code %d: %s", args, code, &out)
		}
		return out.String()
	}
	target := t.TempDir()
	thunderdb("put", "order", "paid")
	thunderdb("backup", target)
	thunderdb("command", "FLUSHALL")
	thunderdb("backup", target)
	thunderdb("backup", target)
	output := thunderdb("restore", target, "--yes")
	advice := regexp.MustCompile(`warning: .* pass --at (\S+)`).FindStringSubmatch(output)
	if advice == nil {
		t.Fatalf("no pointer to the earlier backup: %s", output)
	}
	thunderdb("restore", target, "--yes", "--at", advice[1])
	n.expectValue("order", "paid")
}
