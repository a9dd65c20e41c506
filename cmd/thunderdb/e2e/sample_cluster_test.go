package e2e

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// This file has the samples of whole clusters.

func TestOpensTheStoppedClustersOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, (*sample).checkCluster, "stopped", "held-0", "held-1", "held-2", "held-3", "migrated")
}

func TestOpensTheKilledAndServerStoresOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, (*sample).checkCluster, "killed", "redis", "memcached")
}

// The first member stays down until the others have converted, served and changed the data.
func TestOpensAMajorityOfTheStoresOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.nodes(3, s.startServer())
		for _, n := range nodes {
			n.holdLevel(strings.HasPrefix(s.kind, "held")) // A hold does not delay the conversion.
		}
		startMajority(s.t, nodes[1:])
		if s.needsConversion() {
			nodes[2].awaitConversion()
		}
		s.checkContents(nodes[2], "v")
		s.change(nodes[1], "majority")
		s.startAll(nodes)
		s.checkContents(nodes[0], "majority")
	}, "stopped", "killed", "redis", "memcached", "held-0", "held-1", "held-2", "held-3")
}

// The last release may still hold the level of the release before it.
func TestClusterHeldAtLevel3UpgradesAndRollsBackNodeByNode(t *testing.T) {
	t.Parallel()
	s := &sample{t: t, release: lastRelease(t), kind: "held-3", dir: t.TempDir()}
	s.unpack()
	nodes := s.nodes(3, "")
	for _, n := range nodes {
		n.holdLevel(true)
	}
	s.startRelease(nodes)
	earlier := nodes[0].program
	marked := "v"
	roll := func(n *node, program string) {
		n.restartAs(program)
		awaitReady(t, n)
		awaitMembers(t, nodes, len(nodes))
		s.checkContents(n, marked)
		marked += "v"
		writeMarked(t, n, markedKeys, marked)
	}
	for _, n := range nodes {
		roll(n, binary)
	}
	nodes[0].awaitStatusSays("the feature level is held at 3")
	roll(nodes[0], earlier)
	for _, n := range nodes {
		n.holdLevel(false)
		roll(n, binary)
	}
	for _, n := range nodes {
		n.awaitLevel()
	}
	s.checkContents(nodes[0], marked)
}

// startMajority starts some members of a cluster, and waits until they serve.
func startMajority(t *testing.T, nodes []*node) {
	t.Helper()
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		awaitReady(t, n)
	}
}

// checkCluster opens the stores of all members.
func (s *sample) checkCluster() {
	t := s.t
	nodes := s.nodes(3, s.startServer())
	_, err := os.Stat(s.path(initialDataFile))
	// Release 0.2.0 records no load, and 0.13.0 has then saved that it knows of none.
	hasInitialData := err == nil && s.kind != "held-0"
	if hasInitialData {
		writeInitialData(t, s.path("edited.txt"), editedInitialData)
		nodes[0].args = append(nodes[0].args, "--data", s.path("edited.txt"))
		nodes[1].args = append(nodes[1].args, "--data", s.path(initialDataFile))
	}
	s.startAll(nodes)
	if hasInitialData {
		nodes[0].awaitDataSkipped(t, 0)
		nodes[1].awaitDataSkipped(t, 0)
		awaitStatusText(t, nodes[0], "thunderdb import "+s.path("edited.txt"), true)
	}
	s.checkContents(nodes[2], "v")
	s.change(nodes[0], "all")
	s.checkContents(nodes[1], "all")
	hasLargeList := s.release.atLeast("0.3.0") && !slices.Contains([]string{"held-0", "migrated", "memcached"}, s.kind)
	if hasLargeList {
		if length := doRedis(t, redisOf(t, nodes[0], 3), "RPUSH", "large-list", "new"); length != int64(301) {
			t.Errorf("the large list has %v elements after a push, want 301", length)
		}
	}
}

// checkContents requires all data of a cluster. marked is what the values of the keys with the marker start with.
func (s *sample) checkContents(n *node, marked string) {
	t := s.t
	t.Helper()
	checkData(t, n, s.want.Reads)
	for _, shop := range s.want.Shops {
		shop.check(t, n)
	}
	if n.usesMemcached() { // It can list neither the keys to move nor others.
		return
	}
	checkMarked(t, n, markedKeys, marked)
	var want []string
	for i := range sampleBulkKeys {
		want = append(want, bulkKey(i))
	}
	slices.Sort(want)
	if got := slices.Sorted(strings.FieldsSeq(n.succeed("keys", "bulk-"))); !slices.Equal(got, want) {
		t.Errorf("%s lists %q, want %q", n.name, got, want)
	}
}

// change replaces the keys with the marker and one with a recorded version, adds a key, and places an order in each shop.
func (s *sample) change(n *node, value string) {
	t := s.t
	t.Helper()
	if !n.usesMemcached() {
		writeMarked(t, n, markedKeys, value)
	}
	at := slices.IndexFunc(s.want.Reads, func(r recordedRead) bool { return string(r.Key) == "conditional" })
	expect(t, 204, http.MethodPut, n.key("conditional"), value, "If-Match", s.want.Reads[at].Version)
	expect(t, 201, http.MethodPut, n.key("added"), value, "If-None-Match", "*")
	awaitPairs(t, n, "conditional="+value+" added="+value)
	s.want.Reads = append(slices.Delete(s.want.Reads, at, at+1), recordKeys(t, n, true, "conditional", "added")...)
	for _, shop := range s.want.Shops {
		c := redisOf(t, n, shop.DB)
		attempt := 0
		await(t, time.Minute, func() error {
			attempt++
			return shop.place(t.Context(), c, fmt.Sprint(value, attempt))
		})
	}
}

// fillCluster writes the data of a cluster.
func (s *sample) fillCluster(n *node) {
	s.want.Reads = append(s.want.Reads, writeData(s.t, n, s.release)...)
	writeMarked(s.t, n, markedKeys, "v")
}

// stopUnevenly stops three nodes, of which the last misses a write and a deletion.
func (s *sample) stopUnevenly(nodes []*node) {
	t := s.t
	for _, key := range []string{"missed-write", "missed-deletion"} {
		expect(t, 201, http.MethodPut, nodes[2].key(key)+"?w=3", "old")
	}
	stopAll(t, nodes[2])
	expect(t, 204, http.MethodPut, nodes[0].key("missed-write"), "new")
	expect(t, 204, http.MethodDelete, nodes[0].key("missed-deletion"), "")
	s.want.Reads = slices.Concat(s.want.Reads, recordKeys(t, nodes[0], true, "missed-write"), recordKeys(t, nodes[0], false, "missed-deletion"))
	stopAll(t, nodes[:2]...)
}

// initialDataFile is the file that a sample's nodes have loaded with --data.
const initialDataFile = "data.txt"

// editedInitialData is a later content of that file, which no node may load.
const editedInitialData = "file-changed edited\nfile-deleted edited\nfile-added edited\n"

func writeStoppedCluster(s *sample) {
	t := s.t
	nodes := s.nodes(3, "")
	if s.release.atLeast("0.2.0") {
		writeInitialData(t, s.path(initialDataFile), "file-changed file\nfile-deleted file\n")
		s.startRelease(nodes, "--data", s.path(initialDataFile))
		for _, n := range nodes {
			n.awaitLogged("thunderdb.data: ")
		}
		awaitPairs(t, nodes[0], "file-changed=file file-deleted=file")
		expect(t, 204, http.MethodPut, nodes[0].key("file-changed"), "client")
		expect(t, 204, http.MethodDelete, nodes[0].key("file-deleted"), "")
		s.want.Reads = append(recordKeys(t, nodes[0], true, "file-changed"), recordKeys(t, nodes[0], false, "file-deleted", "file-added")...)
	} else {
		s.startRelease(nodes)
	}
	if s.release.atLeast("0.14.0") {
		s.markEditedFileAsSkipped(nodes)
	}
	if s.release.atLeast("0.15.0") {
		s.watchPrefix(nodes[0])
	}
	s.fillCluster(nodes[0])
	s.stopUnevenly(nodes)
}

// watchPrefix keeps a watch open until the node has saved the time from which it keeps tombstones for watches.
func (s *sample) watchPrefix(n *node) {
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, n.url("/v1/watch?prefix=bulk-"), nil)
	s.must(err)
	watch, err := browser.Transport.RoundTrip(request)
	s.must(err)
	defer watch.Body.Close()
	await(s.t, time.Minute, func() error { return exec.Command("grep", "-rq", "lastwatch", n.dir).Run() })
}

// markEditedFileAsSkipped restarts a node with editedInitialData, and then puts the loaded file back.
func (s *sample) markEditedFileAsSkipped(nodes []*node) {
	t := s.t
	n := nodes[0]
	loaded := read(t, s.path(initialDataFile))
	writeInitialData(t, s.path(initialDataFile), editedInitialData)
	skips := n.countDataSkips()
	n.restartAs(n.program)
	n.awaitDataSkipped(t, skips)
	s.startRelease(nodes)
	writeInitialData(t, s.path(initialDataFile), loaded)
}

// writeKilledCluster leaves claims, and journals to replay.
func writeKilledCluster(s *sample) {
	t := s.t
	nodes := s.startRelease(s.nodes(3, ""))
	s.fillCluster(nodes[0])
	if s.release.atLeast("0.3.0") {
		busy := startOrders(t, nodes)
		defer busy.stop()
		s.want.Shops = busy.shops
		busy.more()
		if s.release.atLeast("0.4.0") {
			awaitSeveralExecutors(t, nodes)
		}
		awaitJournal(t, nodes)
	}
	for _, n := range nodes {
		s.must(n.cmd.Process.Kill()) // All die at once, so that none takes over.
	}
	for _, n := range nodes {
		n.kill()
	}
}

// writeHeldCluster runs the stopped cluster of an earlier release, and holds its feature level.
func writeHeldCluster(s *sample, earlier release, level int) {
	stopped := sample{t: s.t, release: earlier, kind: "stopped", dir: s.dir}
	stopped.unpack()
	s.want = stopped.want
	nodes := s.startRelease(s.nodes(3, ""), "--hold-feature-level")
	await(s.t, time.Minute, func() error { return mentions(nodes[0].runOwn("status"), fmt.Sprint("held at ", level)) })
	writeMarked(s.t, nodes[0], markedKeys[:4], "v")
	s.want.Reads = append(s.want.Reads, recordKeys(s.t, nodes[0], true, writePadded(s.t, nodes[0], "held", 3)...)...)
	stopAll(s.t, nodes...)
}

// writeMigratedCluster leaves the stopped cluster of 0.2.0 after its migration.
func writeMigratedCluster(s *sample) {
	stopped := sample{t: s.t, release: "0.2.0", kind: "stopped", dir: s.dir}
	stopped.unpack()
	s.want = stopped.want
	nodes := s.startRelease(s.nodes(3, ""))
	s.checkContents(nodes[0], "v")
	stopAll(s.t, nodes...)
}

// writeUnfinishedFirstLoad leaves a new cluster in which the first node has loaded its file, the second has an empty one,
// and the third has yet to read its own. Clients have changed the loaded keys.
func writeUnfinishedFirstLoad(s *sample) {
	t := s.t
	nodes := s.nodes(3, "")
	writeInitialData(t, s.path(initialDataFile), "kept first\nchanged first\ndeleted first\n")
	nodes[0].args = append(nodes[0].args, "--data", s.path(initialDataFile))
	writeInitialData(t, nodes[1].giveInitialData(t), "")
	s.must(syscall.Mkfifo(nodes[2].giveInitialData(t), 0o600))
	for _, n := range nodes { // The third does not join until it has read its file.
		n.program = s.release.program(t)
		n.start()
	}
	nodes[0].awaitLogged("data: loaded")
	for _, n := range nodes[:2] {
		awaitReady(t, n)
	}
	nodes[0].awaitStatusSays("the cluster has only 2 members", "n3 is waiting to join")
	expect(t, 204, http.MethodPut, nodes[0].key("changed"), "client")
	expect(t, 204, http.MethodDelete, nodes[0].key("deleted"), "")
	for _, n := range nodes {
		n.kill()
	}
}

func TestClusterOfEachReleaseKeepsServingWithAnUnfinishedFirstLoad(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		const want = "kept=first changed=client deleted= added="
		nodes := s.nodes(3, "")
		nodes[0].args = append(nodes[0].args, "--data", s.path(initialDataFile))
		s.startAll(nodes)
		awaitPairs(s.t, nodes[1], want)

		file := nodes[2].giveInitialData(s.t)
		writeInitialData(s.t, file, "changed third\ndeleted third\nadded third\n")
		nodes[2].restartAs(binary)
		awaitStatusText(s.t, nodes[2], "thunderdb import "+file, true)
		awaitPairs(s.t, nodes[2], want)
	}, "loading")
}

// writeClosedCluster leaves a single node that was killed during its load.
func writeClosedCluster(s *sample) {
	n := s.nodes(1, "")[0]
	n.program = s.release.program(s.t)
	n.interruptLoad(s.t, syscall.SIGKILL)
}

func TestInterruptedLoadOfEachReleaseKeepsItsClusterClosed(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		n := s.nodes(1, "")[0]
		n.start()
		awaitStatusText(s.t, n, "start n1 with the same --data", true)
		expect(s.t, 503, http.MethodGet, n.key("key-0"), "")

		writeInitialData(s.t, n.giveInitialData(s.t), "edited file\n")
		n.restartAs(binary)
		n.succeed("status", "--wait")
		if got := n.succeed("keys"); got != "edited\n" {
			s.t.Errorf("the keys are %.100q", got)
		}
	}, "closed")
}

// After a purge, only the marks that a release has saved show that a key in an old snapshot was deleted.
func TestMarksOfEachReleaseKeepKeysDeleted(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.nodes(3, "")
		s.startAll(nodes)
		for _, n := range nodes {
			expect(s.t, 404, http.MethodGet, n.key("deleted"), "", "ThunderDB-Consistency", "all")
			expect(s.t, 200, http.MethodGet, n.key("kept"), "", "ThunderDB-Consistency", "all")
		}
	}, "purged")
}

// writePurgedCluster leaves two stores that have purged the tombstone of a key, and a snapshot of the third with that key.
func writePurgedCluster(s *sample) {
	t := s.t
	nodes := s.startRelease(s.nodes(3, ""))
	last := nodes[2]
	for _, key := range []string{"kept", "deleted"} {
		expect(t, 201, http.MethodPut, last.key(key), "v", "ThunderDB-Consistency", "all")
	}
	last.kill()
	s.must(os.CopyFS(s.path("snapshot"), os.DirFS(last.dir)))
	s.startRelease(nodes)
	expect(t, 204, http.MethodDelete, last.key("deleted"), "")
	for _, n := range nodes {
		awaitEvery(t, time.Second, 5*time.Minute, func() error {
			metrics := send(http.MethodGet, n.url("/metrics"), "").body
			if strings.Contains(metrics, "\nthunderdb_purged_tombstones_total 0\n") {
				return fmt.Errorf("%s has purged no tombstone", n.name)
			}
			return mentions(metrics, "\nthunderdb_tombstones 0\n")
		})
	}
	for _, n := range nodes {
		n.kill()
	}
	s.must(os.RemoveAll(last.dir))
	s.must(os.Rename(s.path("snapshot"), last.dir))
}

func TestOpensTheGroupedAndCancelledRingsOfEachRelease(t *testing.T) {
	t.Parallel()
	forEachSample(t, func(s *sample) {
		nodes := s.nodes(4, "")
		startMajority(s.t, nodes[1:])
		checkReads(s.t, nodes[1], s.want.Reads)
		s.startAll(nodes)
		checkReads(s.t, nodes[0], s.want.Reads)
		expect(s.t, 201, http.MethodPut, nodes[0].key("added"), "v")
		if got := strings.TrimSpace(nodes[0].succeed("layout")); got != "grouped" {
			s.t.Errorf("the layout is %s", got)
		}
		if got := nodes[0].placement(); got != s.want.Placement {
			s.t.Errorf("got %s, want %s", got, s.want.Placement)
		}
	}, "cancelled")
}

// writeCancelledJoin leaves a ring whose latest version cancels the one before it. Four nodes are the fewest on which the
// layouts differ.
func writeCancelledJoin(s *sample) {
	t := s.t
	nodes := s.nodes(5, "")
	members, joiner := s.startRelease(nodes[:4]), nodes[4]
	s.want.Reads = recordKeys(t, members[0], true, writePadded(t, members[0], "k", 40)...)
	joiner.program = members[0].program
	joiner.args = append(joiner.args, "--transfer-rate", "1KiB")
	joiner.start()
	awaitMoving(t, members[0])
	members[0].runOwn("cancel")
	joiner.awaitLogged("this node has left the cluster")
	awaitMembers(t, members, len(members))
	s.want.Placement = members[0].placement()
	for _, n := range nodes {
		n.kill()
	}
	s.must(os.RemoveAll(joiner.dir))
}

// placement describes the node's ring: its version, and how many partitions each member owns and holds.
func (n *node) placement() string {
	n.t.Helper()
	state, err := n.status()
	if err != nil {
		n.t.Fatal(err)
	}
	text := fmt.Sprint("ring ", state.RingVersion)
	for _, m := range state.Members {
		text += fmt.Sprintf(", %s %d/%d", m.Name, m.Partitions, m.Held)
	}
	return text
}
