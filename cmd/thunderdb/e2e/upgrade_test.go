package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// restartAs shuts the node down and starts another program with the same arguments.
func (n *node) restartAs(program string) {
	n.t.Helper()
	if err := n.stop(); err != nil {
		n.t.Fatalf("stop %s: %v", n.name, err)
	}
	n.program = program
	n.start()
}

func (n *node) awaitLogged(text string) {
	n.t.Helper()
	await(n.t, time.Minute, func() error { return mentions(n.logText(), text) })
}

// awaitLevel waits until the node has enabled the feature level of the build under test.
func (n *node) awaitLevel() {
	n.t.Helper()
	n.awaitLogged(fmt.Sprint("feature level enabled: level=", feature.Supported))
}

func (n *node) awaitStatusSays(texts ...string) {
	n.t.Helper()
	await(n.t, time.Minute, func() error {
		out, errs, _ := n.try("status")
		return mentions(out+errs, texts...)
	})
}

func mentions(output string, texts ...string) error {
	for _, text := range texts {
		if !strings.Contains(output, text) {
			return fmt.Errorf("%q is missing in: %s", text, output[max(0, len(output)-2000):])
		}
	}
	return nil
}

func TestRollingUpgradeLosesNoWrite(t *testing.T) {
	t.Parallel()
	checkRollingUpgrades(t, releases[len(releases)-1:])
}

func TestRollingUpgradeFromOlderReleases(t *testing.T) {
	t.Parallel()
	checkRollingUpgrades(t, releases[1:len(releases)-1])
}

func checkRollingUpgrades(t *testing.T, from []*release) {
	for _, r := range from {
		for _, store := range upgradeStores(r) {
			t.Run(r.commit+"/"+store.name, func(t *testing.T) {
				t.Parallel()
				nodes := r.start(t, store)
				bulk(t, nodes[0], 2000)
				upgradeUnderLoad(t, nodes, r)
				if r.allowsRollback() {
					nodes[2].restartAs(r.program(t))
					awaitMembers(t, nodes, 3)
				} else {
					checkDowngradeIsRefused(t, nodes, r, store)
				}
				checkBulk(t, nodes, 2000)
			})
		}
	}
}

func upgradeUnderLoad(t *testing.T, nodes []*node, from *release) {
	var queues *orders
	checkCollections := func(*node) {}
	if from.has(feature.Transactions) {
		checkCollections = writeCollections(t, nodes[0], from)
		queues = startOrders(t, nodes)
	}
	if from.has(feature.Journals) {
		awaitSeveralExecutors(t, nodes)
	}
	writeMarked(t, nodes[0], markedKeys, "0-")
	load := startTraffic(t, seeded(t), true, nodes...)
	counted, counters := 0, []string{ownedBy(t, nodes[0], "n1"), ownedBy(t, nodes[0], "n2"), ownedBy(t, nodes[0], "n3")}
	roll := func(n *node, program string) {
		n.restartAs(program)
		awaitReady(t, n)
		if queues == nil && n == nodes[2] { // the last upgrade enables transactions
			queues = startOrders(t, nodes)
		}
		awaitMembers(t, nodes, 3)
		awaitSentinelsAgree(t, slices.DeleteFunc(slices.Clone(nodes), func(n *node) bool {
			return n.program != binary && !from.has(feature.Sentinel)
		}))
		load.more(100)
		if queues != nil {
			queues.more()
		}
		for _, through := range nodes { // read-modify-write between any two versions
			checkMarked(t, through, markedKeys, fmt.Sprint(counted, "-"))
			counted++
			writeMarked(t, through, markedKeys, fmt.Sprint(counted, "-"))
			for _, key := range counters {
				if r := send(http.MethodPatch, through.key(key), `{"add":1}`); strings.TrimSpace(r.body) != fmt.Sprint(counted) {
					t.Fatalf("add to %s through %s: %d %s, want %d", key, through.name, r.status, r.body, counted)
				}
			}
		}
	}
	roll(nodes[0], binary)
	nodes[0].awaitStatusSays("OK")
	if from.level < feature.Supported {
		nodes[0].awaitStatusSays("OK", "Upgrade n2 and n3")
	}
	roll(nodes[0], from.program(t)) // a rollback works until the last member is upgraded
	for _, n := range nodes {
		roll(n, binary)
	}
	for _, n := range nodes {
		n.awaitLevel()
	}
	if from == txnRelease { // whose large collections are all at journal 0
		awaitHandoff(t, nodes)
	}
	awaitSeveralExecutors(t, nodes)
	load.more(100)
	for range 5 { // about three seconds
		queues.more()
	}
	load.check(nodes...)
	checkMarked(t, nodes[0], markedKeys, fmt.Sprint(counted, "-"))
	queues.check(nodes[0])
	checkCollections(nodes[1])
}

func checkDowngradeIsRefused(t *testing.T, nodes []*node, old *release, store backing) {
	args := nodes[2].args
	if store.lasts {
		nodes[2].restartAs(old.program(t))
		nodes[2].awaitLogged("a newer version of ThunderDB")
	} else {
		// Under its previous name, 5c5d0bd can lose the metadata update that makes it visible:
		// see TestLostMetadataUpdateIsRepeated in membership.
		nodes[2].args = append(slices.Clone(args), "--name", "n4")
		nodes[2].restartAs(old.program(t))
		if old.level > 0 { // it knows about levels, and exits
			nodes[2].awaitLogged("the cluster requires feature level")
		} else {
			nodes[0].awaitStatusSays("n4 is refused", "Upgrade it")
			expect(t, 503, http.MethodGet, nodes[2].key(bulkKey(0)), "")
		}
	}
	nodes[2].kill()
	nodes[2].program, nodes[2].args = binary, args
	nodes[2].start()
	awaitMembers(t, nodes, 3)
}

func TestNeverBootstrapsBesideTheFirstRelease(t *testing.T) {
	t.Parallel()
	nodes := firstRelease.start(t, backings()[0])
	for _, n := range nodes[:2] { // a majority of the seeds
		n.kill()
		n.program = binary
		n.start()
	}
	for _, n := range nodes[:2] {
		n.awaitLogged("runs ThunderDB 0.1.0")
		n.awaitStatusSays("DOWN", "runs ThunderDB 0.1.0", "stop all nodes")
		n.awaitLogged("will not bootstrap") // logged after the time that a bootstrap takes
		expect(t, 503, http.MethodPut, n.key("k"), "v")
	}
	for _, args := range [][]string{{"status"}, {"status", "--wait"}, {"replicas", "2"}, {"add", "k", "1"}, {"backup", t.TempDir()}} {
		if out, errs, code := nodes[2].try(args...); code != 1 || !strings.Contains(errs, "too old") {
			t.Errorf("%v against the old server: exit code %d, %s%s", args, code, out, errs)
		}
	}
	nodes[2].kill()
	nodes[2].program = binary
	nodes[2].start()
	awaitMembers(t, nodes, 3)
}

// writeSamples stores each kind of entry that a release has, and returns a check that a node serves them unchanged.
func writeSamples(t *testing.T, n *node, r *release) func(*node) {
	t.Helper()
	checkCollections := func(*node) {}
	if r.has(feature.Collections) && !strings.Contains(fmt.Sprint(n.args), "memcached:") { // which has no large collections
		checkCollections = writeCollections(t, n, r)
	}
	bulk(t, n, 2000)
	expect(t, 201, http.MethodPut, n.key("typed"), `{"a":1}`, "Content-Type", "application/json")
	expect(t, 201, http.MethodPut, n.key("\x00\xff"), strings.Repeat("\xfe\x00", 100_000))
	expect(t, 201, http.MethodPut, n.key("expiring")+"?ttl=1h", "v")
	expect(t, 201, http.MethodPut, n.key("conditional"), "", "If-None-Match", "*")
	expect(t, 201, http.MethodPut, n.key("deleted"), "v")
	expect(t, 204, http.MethodDelete, n.key("deleted"), "")
	read := func(n *node) (all []string) {
		for _, key := range []string{"typed", "\x00\xff", "expiring", "conditional"} {
			r := expect(t, 200, http.MethodGet, n.key(key), "")
			all = append(all, fmt.Sprint(r.header["Etag"], r.header["Content-Type"], r.header["Thunderdb-Expires"], r.body))
		}
		return all
	}
	want := read(n)
	return func(n *node) {
		t.Helper()
		for i, got := range read(n) {
			if got != want[i] {
				t.Errorf("got %.200q, want %.200q", got, want[i])
			}
		}
		expect(t, 404, http.MethodGet, n.key("deleted"), "")
		checkBulk(t, []*node{n}, 2000)
		checkCollections(n)
	}
}

func TestOpensTheStoresOfEachRelease(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		for _, store := range backings()[1:] {
			t.Run(r.commit+"/"+store.name, func(t *testing.T) {
				t.Parallel()
				nodes := r.start(t, store)
				check := writeSamples(t, nodes[0], r)
				writeMarked(t, nodes[0], markedKeys, "v")
				var interrupted *orders
				if r.has(feature.Transactions) && store.name == "disk" { // a crash leaves claims, and a journal to replay
					interrupted = startOrders(t, nodes)
					interrupted.more()
					if r.has(feature.Journals) {
						awaitSeveralExecutors(t, nodes)
					}
					awaitJournal(t, nodes)
				}
				for _, n := range nodes {
					if interrupted != nil {
						_ = n.cmd.Process.Kill() // all at once, so that none takes over
					} else if err := n.stop(); err != nil {
						t.Fatal(err)
					}
				}
				for _, n := range nodes {
					n.kill()
					n.program = binary
					if r == firstRelease {
						n.args = append(n.args, "--redis", n.ip+":6379")
					}
					n.start()
				}
				awaitMembers(t, nodes, 3)
				if interrupted != nil {
					interrupted.more()
					interrupted.check(nodes[2])
				}
				check(nodes[1])
				nodes[0].awaitLevel()
				if store.name != "memcached" { // which cannot list the keys to move
					checkMarked(t, nodes[0], markedKeys, "v")
				}
				if r == firstRelease {
					nodes[0].args = nodes[0].args[:len(nodes[0].args)-2]
				}
				nodes[0].restartAs(r.program(t))
				if r.allowsRollback() {
					awaitMembers(t, nodes, 3)
					check(nodes[0])
				} else {
					nodes[0].awaitLogged("a newer version of ThunderDB")
				}
			})
		}
	}
}

func TestRestoresTheBackupsOfEachRelease(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.commit, func(t *testing.T) {
			t.Parallel()
			nodes, target := newNodes(t, 2), t.TempDir()
			nodes[0].program = r.program(t)
			for _, n := range nodes {
				if r != firstRelease {
					n.args = append(n.args, "--redis", n.ip+":6379")
				}
				n.start()
				awaitReady(t, n)
			}
			run := func(n *node, args ...string) []byte {
				out, err := exec.Command(n.program, append(args, "--addr", n.url(""))...).Output()
				if err != nil {
					t.Fatalf("%v: %v", args, err)
				}
				return out
			}
			if r == firstRelease { // an export is its only backup
				bulk(t, nodes[0], 2000)
				file := filepath.Join(target, "export.ndjson")
				if err := os.WriteFile(file, run(nodes[0], "export"), 0o600); err != nil {
					t.Fatal(err)
				}
				run(nodes[1], "import", file)
				checkBulk(t, nodes[1:], 2000)
				return
			}
			expect(t, 201, http.MethodPut, nodes[0].key("old"), "v")
			check := writeSamples(t, nodes[0], r)
			writeMarked(t, nodes[0], markedKeys, "v")
			var busy *orders
			if r.has(feature.Journals) { // the full backup is taken while several journals commit
				busy = startOrders(t, nodes[:1])
				busy.more()
			}
			run(nodes[0], "backup", target)
			if busy != nil {
				busy.more()
				busy.stop()
			}
			expect(t, 204, http.MethodDelete, nodes[0].key("old"), "")
			run(nodes[0], "backup", target)
			// A restore keeps versions that are over a second old, and this takes two.
			run(nodes[1], "status", "--wait")
			run(nodes[1], "restore", "--yes", "--keep-versions", target)
			check(nodes[1])
			if busy != nil {
				busy.check(nodes[1])
			}
			checkMarked(t, nodes[1], markedKeys, "v")
			expect(t, 404, http.MethodGet, nodes[1].key("old"), "")
		})
	}
}
