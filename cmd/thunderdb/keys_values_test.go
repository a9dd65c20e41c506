package main

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeysFailsIfItOmitsAValue(t *testing.T) {
	t.Parallel()
	n := serveNode(t, "n1")
	n.awaitCluster(settledWith(1))
	large := []string{"SADD", "large"}
	for i := range 20_000 {
		large = append(large, fmt.Sprint("member", i))
	}
	for _, args := range [][]string{large, {"SET", "small", "v"}} {
		if _, err := n.db.Command(t.Context(), 0, args); err != nil {
			t.Fatal(err)
		}
	}
	var stdout, stderr strings.Builder
	code := run(t.Context(), []string{"keys", "--values", "--sort", "--addr", n.addr}, nil, &stdout, &stderr)
	if code != exitFailed || stdout.String() != "large\nsmall\tv\n" || !strings.Contains(stderr.String(), `the set "large"`) {
		t.Errorf("got exit code %d, output %.100q and errors %q", code, &stdout, &stderr)
	}
}
