package main

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
)

func writeDataFile(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func isDataWarning(p client.Fault) bool { return p.Kind == problemkind.DataNotLoaded }

// awaitDataWarning returns the warning about a --data file once it contains a text.
func (n *servedNode) awaitDataWarning(text string) client.Fault {
	n.t.Helper()
	matches := func(p client.Fault) bool { return isDataWarning(p) && strings.Contains(p.What, text) }
	state := n.awaitCluster(func(c *client.Cluster) bool { return slices.ContainsFunc(c.Problems, matches) })
	return state.Problems[slices.IndexFunc(state.Problems, matches)]
}

func (n *servedNode) expectNoDataWarning() {
	n.t.Helper()
	n.awaitCluster(func(c *client.Cluster) bool { return !slices.ContainsFunc(c.Problems, isDataWarning) })
}

func (n *servedNode) expectSuccess(args ...string) {
	n.t.Helper()
	if code := <-start(n.t, append(args, "--addr", n.addr)...).code; code != exitDone {
		n.t.Fatalf("%q exited with %d", args, code)
	}
}

func TestNoDataFileLoadsAfterTheFirst(t *testing.T) {
	t.Parallel()
	const content = "changed old\ndeleted old\nkept old\n"
	store := "disk:" + t.TempDir()
	n1 := serveNode(t, "n1", "--store", store, "--data", writeDataFile(t, "a.txt", content))
	n1.await(n1.stderr, `loaded: .*stored=3`)
	n1.expectSuccess("put", "changed", "new")
	n1.expectSuccess("delete", "deleted")
	skips := func(n *servedNode) {
		t.Helper()
		n.await(n.stderr, `already loaded`)
		for key, value := range map[string]string{"changed": "new", "deleted": "", "kept": "old", "added": ""} {
			n.expectValue(key, value)
		}
	}
	n1.stop()
	edited := writeDataFile(t, "a.txt", content+"added late\n")
	for range 2 {
		n1 = serveNode(t, "n1", "--store", store, "--data", edited)
		skips(n1)
		n1.awaitDataWarning(shellQuote(edited) + " of n1 was skipped")
		n1.expectSuccess("status", "--wait")
		n1.stop()
	}
	n1 = serveNode(t, "n1", "--store", store, "--data", writeDataFile(t, "renamed.txt", content))
	skips(n1)
	n1.expectNoDataWarning()

	// The marks outlive the node that loaded the file, on a node that never had the flag.
	n2 := serveNode(t, "n2", "--store", "disk:"+t.TempDir(), "--join", n1.gossip)
	n1.awaitCluster(settledWith(2))
	if _, err := n1.db.Leave(t.Context()); err != nil {
		t.Fatal(err)
	}
	<-n1.code
	own := writeDataFile(t, "own.tsv", "added\tlate, again\n")
	skips(serveNode(t, "n3", "--store", "disk:"+t.TempDir(), "--join", n2.gossip, "--data", own))
	advice := n2.awaitDataWarning("of n3 was skipped").Do
	command := regexp.MustCompile("`thunderdb (import) ['\"]?(.*?)['\"]?`, which replaces").FindStringSubmatch(advice)
	if command == nil {
		t.Fatalf("no command in %q", advice)
	}
	n2.expectSuccess(command[1:]...)
	n2.expectValue("added", "late, again")
}

func TestCorrectedDataFileIsLoaded(t *testing.T) {
	t.Parallel()
	store := "disk:" + t.TempDir()
	serveWith := func(name, content string) *servedNode {
		return serveNode(t, "n1", "--store", store, "--data", writeDataFile(t, name, content))
	}
	n := serveWith("seed", "host: db1\n")
	n.awaitDataWarning("failed to load")
	n.stop()
	for range 2 {
		n = serveWith("seed.csv", "key,value\nchanged,old\nedited,old\nno second column\n")
		n.awaitDataWarning("has invalid lines")
		n.expectSuccess("put", "changed", "new")
		n.stop()
	}
	n = serveWith("seed.csv", "key,value\nchanged,old\nedited,new\ncorrected,new\n")
	n.await(n.stderr, `loaded: .*stored=2`)
	for _, key := range []string{"changed", "edited", "corrected"} {
		n.expectValue(key, "new")
	}
	n.expectNoDataWarning()
}

func TestMemoryClusterLoadsItsDataFileAtEachStart(t *testing.T) {
	t.Parallel()
	file := writeDataFile(t, "a.txt", "key value\n")
	for range 2 {
		n := serveNode(t, "n1", "--store", "memory", "--data", file)
		n.await(n.stderr, `loaded: .*stored=1`)
		n.stop()
	}
}

func TestDataFileIsConvertedOrRefusedByItsKind(t *testing.T) {
	t.Parallel()
	for content, logged := range map[string]string{
		`[{"key":"host","flags":0,"value":"ZGIx"}]`: `loaded: .*stored=1`,
		`[{"key":"host","flags":1,"value":"ZGIx"}]`: `load failed.*stored=0.*its flags 1 cannot be stored; remove that field`,
		`{"a":1,"a":2}`: `load failed.*stored=0.*remove one of them`,
		`{"data":[` + strings.Repeat(`{"id":1},`, 30) + `{}]}`: `load failed.*a whole list.*convert the file to NDJSON`,
		"a\t1\nb\t2\t3\n": `load failed.*stored=0.*second tab.*convert the file to NDJSON`,
		"host: db1\n":     `load failed.*looks like YAML`,
	} {
		path := writeDataFile(t, "seed", content)
		// Not serveNode, which skips the log up to a line that may come later.
		p := start(t, "serve", "--store", "memory", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0", "--data", path)
		p.await(p.stderr, logged)
	}
}

func TestDataFileWithALikelyHeaderIsNotLoaded(t *testing.T) {
	t.Parallel()
	n := serveNode(t, "n1", "--store", "memory", "--data", writeDataFile(t, "seed.csv", "name,price\napple,3\n"))
	n.awaitDataWarning("failed to load")
	if _, err := n.db.Get(t.Context(), "apple"); !errors.Is(err, client.ErrNotFound) {
		t.Errorf("get of a key from the file: %v, want not found", err)
	}
}

// Earlier releases loaded such files, and their clusters must still find the checksum.
func TestOnlyTheChecksumOfADataFileIgnoresDoubts(t *testing.T) {
	t.Parallel()
	source := dataSource{path: writeDataFile(t, "etcd.json", `{"header":{"revision":2},"kvs":[{"key":"YQ==","lease":7}],"more":true}`)}
	first, err := source.records(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer first.Close()
	if got, err := io.ReadAll(first); string(got) != `{"key_b64":"YQ==","value":""}`+"\n" || err != nil {
		t.Errorf("the first pass: %q, %v", got, err)
	}
	if _, err := source.records(t.Context()); !ingest.IsDoubt(err) {
		t.Errorf("the second pass: %v, want a doubt", err)
	}
}
