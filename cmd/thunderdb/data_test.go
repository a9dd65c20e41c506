package main

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/shellword"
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
		n1.awaitDataWarning(shellword.Quote(edited) + " of n1 was skipped")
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
	own := writeDataFile(t, "own.tsv", "key\tvalue\nadded\tlate, again\n")
	store = "disk:" + t.TempDir()
	var advice string
	for range 2 {
		advice = expectRefusal(t, "never loaded this one", "--name", "n3", "--store", store, "--join", n2.gossip, "--data", own)
	}
	n2.awaitCluster(func(c *client.Cluster) bool { return settledWith(1)(c) && c.UnderReplicated == 0 })
	command := regexp.MustCompile("`thunderdb (import) ['\"]?(.*?)['\"]?`, which replaces").FindStringSubmatch(advice)
	if command == nil {
		t.Fatalf("no command in %q", advice)
	}
	n2.expectSuccess(command[1:]...)
	n2.expectValue("added", "late, again")

	n3 := serveNode(t, "n3", "--store", store, "--join", n2.gossip, "--data", writeDataFile(t, "same.txt", content))
	n3.await(n3.stderr, `already loaded`)
	n3.expectValue("changed", "new")
	n3.expectNoDataWarning()
}

// startWithFlags starts a node on free ports. Unlike serveNode, it skips no lines of the log.
func startWithFlags(t *testing.T, flags ...string) *program {
	return start(t, append([]string{"serve", "--http", "127.0.0.1:0", "--gossip", "127.0.0.1:0", "--peer", "127.0.0.1:0"}, flags...)...)
}

// expectRefusal starts a node, and returns the error with which it must exit. That matches pattern.
func expectRefusal(t *testing.T, pattern string, flags ...string) string {
	t.Helper()
	p := startWithFlags(t, flags...)
	text := p.await(p.stderr, `(?s)^thunderdb: (--data .*`+pattern+`.*)`)[0]
	if code := <-p.code; code != exitUsage {
		t.Errorf("exit code %d after %s", code, text)
	}
	return text
}

func TestRefusedDataFileStoresNothingUntilItIsCorrected(t *testing.T) {
	t.Parallel()
	flags := []string{"--name", "n1", "--store", "disk:" + t.TempDir(), "--data"}
	expectRefusal(t, "looks like YAML", append(flags, writeDataFile(t, "seed", "host: db1\n"))...)
	invalid := writeDataFile(t, "seed.csv", "key,value\nmisspelled,old\nno second column\n")
	expectRefusal(t, "1 of 2 records are invalid; the first is in line 3", append(flags, invalid)...)

	n := serveNode(t, "n1", append(flags, writeDataFile(t, "seed.csv", "key,value\ncorrected,new\n"))...)
	n.expectSuccess("status", "--wait")
	n.expectValue("corrected", "new")
	n.expectValue("misspelled", "")
	n.expectNoDataWarning()
}

func TestRefusedDataFileLeavesNoClusterThatWaitsForIt(t *testing.T) {
	t.Parallel()
	store := "disk:" + t.TempDir()
	list := `{"key":"list","type":"list","elements":["a"],"part":1,"more":true}` + "\n"
	expectRefusal(t, "part 2 is missing", "--name", "n1", "--store", store, "--data", writeDataFile(t, "seed.ndjson", list))
	n := serveNode(t, "n1", "--store", store)
	n.expectSuccess("status", "--wait")
	n.expectValue("list", "")
	n.stop()

	// It has never stored a key, so it still takes a file.
	list += `{"key":"list","type":"list","elements":["b"],"part":2}` + "\n"
	n = serveNode(t, "n1", "--store", store, "--data", writeDataFile(t, "seed.ndjson", list))
	n.await(n.stderr, `loaded: .*stored=1`)
	n.expectValue("list", `["a","b"]`)
}

func TestNewNodeBringsNoDataFileToAClusterInUse(t *testing.T) {
	t.Parallel()
	n1 := serveNode(t, "n1", "--store", "disk:"+t.TempDir())
	n1.expectSuccess("put", "balance", "5")
	table := writeDataFile(t, "seed.csv", "name,value\nbalance,100\n")
	expectRefusal(t, "seed.csv.? --header`", "--name", "n2", "--store", "disk:"+t.TempDir(), "--join", n1.gossip, "--data", table, "--data-header")
	n1.expectValue("balance", "5")
}

func TestNodesWithARefusedDataFileCreateNoCluster(t *testing.T) {
	t.Parallel()
	flags := []string{"--store", "memory", "--data", writeDataFile(t, "seed.csv", "Welsh,English\nci,dog\n")}
	n1 := serveNode(t, "n1", "--bootstrap-expect", "3")
	expectRefusal(t, "may be a header", append(flags, "--name", "n2", "--bootstrap-expect", "3", "--join", n1.gossip)...)
}

func TestRestoredClusterLoadsNoDataFile(t *testing.T) {
	t.Parallel()
	file := writeDataFile(t, "seed.txt", "balance 100\nguest allowed\n")
	backups := t.TempDir()
	lost := serveNode(t, "n1", "--data", file)
	lost.expectSuccess("status", "--wait")
	lost.expectSuccess("delete", "guest")
	lost.expectSuccess("backup", backups)

	store := "disk:" + t.TempDir()
	n := serveNode(t, "n1", "--store", store)
	n.expectSuccess("restore", backups, "--yes")
	n.stop()
	n = serveNode(t, "n1", "--store", store, "--data", file)
	n.awaitDataWarning("was skipped")
	n.expectValue("guest", "")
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
	p := startWithFlags(t, "--store", "memory", "--data", writeDataFile(t, "seed", `[{"key":"host","flags":0,"value":"ZGIx"}]`))
	p.await(p.stderr, `loaded: .*stored=1`)
	for content, pattern := range map[string]string{
		`[{"key":"host","flags":1,"value":"ZGIx"}]`: `its flags 1 cannot be stored; remove that field`,
		`{"a":1,"a":2}`: `remove one of them`,
		`{"data":[` + strings.Repeat(`{"id":1},`, 30) + `{}]}`: `a whole list.*convert the file to NDJSON`,
		"1\ta\n2\tb\t3\n": `second tab.*convert the file to NDJSON`,
	} {
		expectRefusal(t, pattern, "--store", "memory", "--data", writeDataFile(t, "seed", content))
	}
}

func TestDataHeaderSaysWhatTheFirstRowIs(t *testing.T) {
	t.Parallel()
	table := writeDataFile(t, "seed.csv", "name,price\napple,3\n")
	expectRefusal(t, "--data-header=false", "--store", "memory", "--data", table)
	expectRefusal(t, "--last-wins .a flag of thunderdb import", "--store", "memory", "--data", writeDataFile(t, "seed.csv", "key,value\na,1\na,2\n"))
	expectRefusal(t, "--data-header applies only", "--store", "memory", "--data", writeDataFile(t, "seed.txt", "a 1\n"), "--data-header")
	for flag, name := range map[string]string{"--data-header": "", "--data-header=false": "price"} {
		n := serveNode(t, "n1", "--data", table, flag)
		n.expectSuccess("status", "--wait")
		n.expectValue("apple", "3")
		n.expectValue("name", name)
	}
}

func TestEvidentHeaderOfADataFileIsSkippedAndLogged(t *testing.T) {
	t.Parallel()
	p := startWithFlags(t, "--store", "memory", "--data", writeDataFile(t, "seed.txt", "id\tname\n1\tAda\n2\tBob\n"))
	p.await(p.stderr, `skipping the header.*line 1`)
	p.await(p.stderr, `loaded: .*stored=2`)
}

func TestDataFileWithTabsAndNoHeaderIsText(t *testing.T) {
	t.Parallel()
	unclear := writeDataFile(t, "seed.txt", "host\tlocalhost\nmotd\told\nmotd\t\"hi\"\n")
	expectRefusal(t, "--data-header=false to store each line", "--store", "memory", "--data", unclear)
	for _, file := range []string{unclear, writeDataFile(t, "seed.txt", "u:1\ta\nu:2\tb\nmotd\t\"hi\"\n")} {
		n := serveNode(t, "n1", "--data", file, "--data-header=false")
		n.expectSuccess("status", "--wait")
		n.expectValue("motd", `"hi"`)
	}
}

// The status advises an empty file, and the other flags may stay.
func TestEmptyDataFileAcceptsDataHeader(t *testing.T) {
	t.Parallel()
	p := startWithFlags(t, "--store", "memory", "--data", os.DevNull, "--data-header")
	p.await(p.stderr, `loaded: .*stored=0`)
}

// Earlier releases loaded such files, and their clusters must still find the checksum.
func TestOnlyTheChecksumOfADataFileIgnoresDoubts(t *testing.T) {
	t.Parallel()
	source := dataSource{}
	source.path = writeDataFile(t, "etcd.json", `{"header":{"revision":2},"kvs":[{"key":"YQ==","lease":7}],"more":true}`)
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
