package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestDataFileLoadsOncePerCluster(t *testing.T) {
	t.Parallel()
	write := func(name, content string) string {
		path := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	const content = "changed old\ndeleted old\nkept old\n"
	file, store := write("a.txt", content), "disk:"+t.TempDir()
	n1 := serveNode(t, "n1", "--store", store, "--data", file)
	n1.await(n1.stderr, `loaded: .*stored=3`)
	if _, err := n1.db.Put(t.Context(), "changed", []byte("new")); err != nil {
		t.Fatal(err)
	}
	if code := <-start(t, "delete", "deleted", "--addr", n1.addr).code; code != exitDone {
		t.Fatalf("delete exited with %d", code)
	}
	skips := func(n *servedNode) {
		t.Helper()
		n.await(n.stderr, `already loaded`)
		n.expectValue("changed", "new")
		n.expectValue("deleted", "")
		n.expectValue("kept", "old")
	}
	n1.stop()
	n1 = serveNode(t, "n1", "--store", store, "--data", file)
	skips(n1)

	// The record outlives the node that loaded the file, on a node that never had the flag.
	n2 := serveNode(t, "n2", "--store", "disk:"+t.TempDir(), "--join", n1.gossip)
	n1.awaitCluster(settledWith(2))
	if _, err := n1.db.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	<-n1.code
	skips(serveNode(t, "n3", "--store", "disk:"+t.TempDir(), "--join", n2.gossip, "--data", write("renamed.txt", content)))

	n4 := serveNode(t, "n4", "--store", "disk:"+t.TempDir(), "--join", n2.gossip, "--data", write("a.tsv", "changed\tedited, again\n"))
	n4.await(n4.stderr, `loaded: .*stored=1`)
	n4.expectValue("changed", "edited, again")
}

func TestDataFileIsConvertedOrRefusedByItsKind(t *testing.T) {
	t.Parallel()
	for content, logged := range map[string]string{
		`[{"key":"host","flags":1,"value":"ZGIx"}]`: `dropped the flags of 1 key`,
		"host: db1\n": `load failed.*looks like YAML`,
	} {
		path := filepath.Join(t.TempDir(), "seed")
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		// Not serveNode, which skips the log up to a line that may come later.
		p := start(t, "serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--data", path)
		p.await(p.stderr, logged)
	}
}
