package main

import (
	"strings"
	"testing"
)

func TestWatchOfAPrefixWithBracketsStartsAndResumes(t *testing.T) {
	t.Parallel()
	node := serveNode(t, "n1")
	node.awaitCluster(settledWith(1))
	live := start(t, "watch", "q[1]/", "-o", "json", "--addr", node.addr)
	cursor := live.await(live.stdout, `"cursor":"(\w\w+)"`)[0]
	if _, err := node.db.Put(t.Context(), "q[1]/a", []byte("x")); err != nil {
		t.Fatal(err)
	}
	if err := node.db.Delete(t.Context(), "q[1]/a"); err != nil {
		t.Fatal(err)
	}

	var stdout, stderr strings.Builder
	resume := []string{"watch", "q[1]/", "--cursor", cursor, "--limit", "1", "--addr", node.addr}
	code := run(t.Context(), resume, strings.NewReader(""), &stdout, &stderr)
	if code != 0 || !strings.Contains(stdout.String(), `delete "q[1]/a"`) || stderr.Len() > 0 {
		t.Errorf("got exit code %d, output %q and errors %q, want only the deletion", code, &stdout, &stderr)
	}
}
