package main

import "testing"

func TestWatchWarnsOfAWildcardAndContinues(t *testing.T) {
	t.Parallel()
	node := serveNode(t, "n1")
	node.awaitCluster(settledWith(1))
	byPrefix := start(t, "watch", "config/*", "--addr", node.addr)
	byPrefix.await(byPrefix.stderr, `the prefix "config/\*" selects nothing.*leave out the \*`)
	byKey := start(t, "watch", "--key", "config/*", "--addr", node.addr)
	byKey.await(byKey.stderr, `the key "config/\*" does not exist.*replace it with the argument config/\n`)

	if _, err := node.db.Put(t.Context(), "config/*", []byte("literal")); err != nil {
		t.Fatal(err)
	}
	byPrefix.await(byPrefix.stdout, `put "config/\*" "literal"`)
	byKey.await(byKey.stdout, `put "config/\*" "literal"`)
}
