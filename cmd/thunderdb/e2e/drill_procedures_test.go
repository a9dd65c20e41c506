package e2e

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/thunderdb/thunderdb/internal/vocab/problemkind"
	"github.com/thunderdb/thunderdb/test/testkit/testenv"
)

// procedure is a row of the drill.
type procedure struct {
	name string
	// prepare may change the machines before they first start.
	prepare func(*drill)
	run     func(*drill)
	// warning is the kind of warning that status must show afterwards, or "".
	warning string
	// incremental says that the next backup must continue the chain.
	incremental bool
	// quick selects the row for TestDrill.
	quick bool
}

func procedures() []procedure {
	return []procedure{
		{name: "add, restart and remove a node", run: (*drill).addRestartAndRemove, incremental: true, quick: true},
		{name: "replace a disk and a machine", run: (*drill).replaceDiskAndMachine, incremental: true, quick: true},
		{name: "forget a member that returns", run: (*drill).forgetMember, incremental: true},
		{name: "stop the whole cluster", run: (*drill).stopAndStart, incremental: true},
		{name: "stop a memory cluster", prepare: (*drill).useMemory, run: (*drill).stopMemoryCluster},
		{name: "move from memory to disk", prepare: (*drill).useMemory, run: (*drill).moveToDisk},
		{name: "upgrade", prepare: (*drill).useLastRelease, run: (*drill).upgrade},
		{name: "hold the level, upgrade and roll back", prepare: (*drill).useLastRelease, run: (*drill).upgradeWithHold, warning: problemkind.LevelHeld},

		{name: "recover emptied nodes", run: (*drill).recoverEmptied},
		{name: "force the removal of lost nodes", run: (*drill).forceRemoval, quick: true},
		{name: "recover damaged disks", run: (*drill).recoverDamaged, warning: problemkind.RecentDamage},
		{name: "rebuild an old copy", run: (*drill).rebuildOldCopy, warning: problemkind.OldCopy},
		{name: "recover a majority of old copies", run: (*drill).recoverOldCopies, warning: problemkind.OldCopy},
		{name: "recover Redis stores from RDB files", prepare: (*drill).useRedis, run: (*drill).recoverRedis},
		{name: "restore snapshots of a stopped cluster", run: (*drill).restoreColdSnapshots, quick: true},
		{name: "restore snapshots of different ages", run: (*drill).restoreUnevenSnapshots, warning: problemkind.OldCopy},

		{name: "undo a deletion", run: (*drill).undoDeletion, incremental: true},
		{name: "restore into a new cluster", run: (*drill).recoverFromDisaster, incremental: true},
		{name: "make a test copy", run: (*drill).makeTestCopy, incremental: true, quick: true},
		{name: "erase data", run: (*drill).eraseValues, incremental: true},
	}
}

const (
	changeGuide = "change-the-cluster.md"
	// witnessedAge is the age from which the members recognize an old copy of any store.
	witnessedAge = 10 * time.Second
	// writtenBackAge is the time after which the stores have the changed pages of large collections.
	writtenBackAge = 38 * time.Second
)

func (d *drill) addRestartAndRemove() {
	d.follow(changeGuide, "Add a node")
	d.follow(changeGuide, "Rolling restart")
	d.change()
	d.follow(changeGuide, "Remove a node")
	d.node(4).endsWell(d.t)
	if !d.node(4).disabled {
		d.t.Error("the removed node would join again at the next boot")
	}
}

func (d *drill) replaceDiskAndMachine() {
	d.destroy(d.node(2))
	d.follow(changeGuide, "Replace a disk")
	d.destroy(d.node(3))
	d.follow(changeGuide, "Replace a machine")
	d.members[2] = d.node(5)
	d.change()
}

func (d *drill) forgetMember() {
	d.node(3).kill()
	d.awaitStatus("n3 has been down")
	d.open(changeGuide, "Replace a machine")
	d.typed("thunderdb forget n3")
	d.change()
	d.node(3).start()
	d.node(3).awaitLogged("emptying its store and rejoining")
}

func (d *drill) stopAndStart() {
	d.change()
	d.open(changeGuide, "Stop the whole cluster")
	d.stop(d.members...)
	d.start(d.members...)
	d.typed("thunderdb status --wait")
}

func (d *drill) useMemory() {
	for _, m := range d.members {
		m.set("STORE", "memory")
	}
}

// stopTogether stops all members at the same time.
func (d *drill) stopTogether() {
	for _, m := range d.members {
		m.sendSignal(syscall.SIGTERM)
	}
	for _, m := range d.members {
		m.endsWell(d.t)
	}
}

func (d *drill) stopMemoryCluster() {
	d.change()
	d.open(changeGuide, "With the memory store")
	dir := d.t.TempDir()
	began := time.Now()
	d.typed("thunderdb backup DIR", "DIR", dir)
	d.stopTogether()
	d.clients.mayLoseSince(began)
	d.start(d.members...)
	d.typed("thunderdb status --wait")
	d.typed("thunderdb restore DIR", "DIR", dir)
	d.typed("thunderdb backup TARGET --whole", "TARGET", d.backups)
}

func (d *drill) moveToDisk() {
	for _, m := range d.members {
		d.stop(m)
		m.set("STORE", "disk:"+m.disk)
		m.start()
		d.awaitOK()
	}
	d.stopAndStart()
}

func (d *drill) useLastRelease() {
	for _, m := range d.members {
		m.program = lastRelease(d.t).program(d.t)
	}
}

func (d *drill) upgradeWithHold() {
	for _, m := range d.members {
		m.set("HOLD_FEATURE_LEVEL", "true")
	}
	d.switchTo(binary, d.members[0].program)
}

func (d *drill) upgrade() { d.switchTo(binary) }

// switchTo follows the steps of an upgrade for each program in turn.
func (d *drill) switchTo(programs ...string) {
	d.open("upgrade.md", "Upgrade")
	for _, program := range programs {
		for _, m := range d.members {
			m.restartAs(program)
			d.typed("set -a; . /etc/thunderdb/thunderdb.env; set +a")
			d.typed("thunderdb status --wait --timeout 10m")
		}
		d.backUp()
		d.change()
	}
}

// loseTwo destroys n2 and n3, which may be the only replicas of any recent write.
func (d *drill) loseTwo() {
	d.destroy(d.node(2), d.node(3))
	d.clients.mayLoseSince(time.Now().Add(-witnessedAge))
	d.open("recover.md", "Several lost nodes")
}

func (d *drill) recoverEmptied() {
	d.clients.runFor(witnessedAge)
	d.loseTwo()
	d.start(d.node(2), d.node(3))
	d.awaitStatus("DOWN", "n2 and n3 lost data", "thunderdb recover")
	d.typed("thunderdb recover")
}

func (d *drill) forceRemoval() {
	d.loseTwo()
	d.awaitStatus("DOWN", "n2 has been down", "n3 has been down", "--force")
	if len(d.members) == 3 { // The manual shows the output for this size.
		d.follow("recover.md", "Several lost nodes")
	} else {
		d.typed("thunderdb forget n2 --force --yes")
	}
	d.members[1] = d.node(4)
	d.members[2] = d.node(5)
	d.start(d.node(4), d.node(5))
	d.restoreLostKeys()
}

func (d *drill) recoverDamaged() {
	marker := make([]byte, 64<<10) // It cannot be compressed, so the tables contain it as it is.
	_, _ = rand.NewChaCha8([32]byte{}).Read(marker)
	c := d.members[0].redis(0)
	defer c.Close()
	doRedis(d.t, c, "SET", clientPrefix+"marker", marker)
	d.stop(d.members...)
	d.start(d.members...) // Opening writes the log into tables.
	d.awaitOK()
	d.stopTogether()
	damaged := 0
	for _, m := range d.members {
		m.dir = m.disk
		if damaged < 2 && m.damageText(marker[1000:1100]) {
			damaged++
		}
	}
	d.start(d.members...)
	d.awaitStatus("DOWN", "thunderdb recover")
	d.open("recover.md", "When too few copies are left")
	d.typed("thunderdb recover")
}

// snapshot copies the stores of some nodes at one instant. They may be running.
func (d *drill) snapshot(machines ...*machine) {
	for _, m := range machines {
		m.sendSignal(sigStop)
	}
	for _, m := range machines {
		d.sh("cp -a " + m.disk + " " + m.disk + ".snapshot")
	}
	for _, m := range machines {
		m.sendSignal(sigCont)
	}
}

// revert kills nodes, and replaces their stores with their snapshots.
func (d *drill) revert(machines ...*machine) {
	d.destroy(machines...)
	for _, m := range machines {
		if err := os.Rename(m.disk+".snapshot", m.disk); err != nil {
			d.t.Fatal(err)
		}
	}
}

// advance makes earlier snapshots old by some time, and extends the chain of backups.
func (d *drill) advance(age time.Duration) {
	d.awaitOK()
	d.change()
	d.backUp()
	d.clients.runFor(age)
}

func (d *drill) rebuildOldCopy() {
	d.snapshot(d.node(2))
	d.advance(witnessedAge)
	d.revert(d.node(2))
	d.start(d.node(2))
	d.awaitStatus("n2 started on an old copy")
}

// expectNewest is for a recovery after which only one store is current. Among three, that has all keys.
func (d *drill) expectNewest() {
	if len(d.members) == 3 {
		return
	}
	d.restoreLostKeys()
	large := []string{"hash300", "set300", "sorted300", "stream300"}
	for i := range drillLists {
		large = append(large, drillList(i))
	}
	for _, key := range large {
		d.typed("thunderdb restore /mnt/backups --overwrite --key KEY", "KEY", "'"+key+"'")
	}
}

func (d *drill) recoverOldCopies() {
	old := d.members[1:]
	began := time.Now()
	d.snapshot(old...)
	d.advance(writtenBackAge)
	d.revert(old...)
	d.clients.mayLoseSince(began)
	d.start(old...)
	d.awaitStatus("DOWN", "Run `thunderdb recover`")
	d.open("recover.md", "A rolled-back store")
	d.typed("thunderdb recover")
	d.expectNewest()
}

func (d *drill) useRedis() {
	for _, m := range d.members {
		m.server = testenv.Redis("--dir", m.disk).Start(d.t)
		m.set("STORE", "redis://"+m.server.Addr)
	}
}

func (d *drill) recoverRedis() {
	save := func(machines ...*machine) {
		for _, m := range machines {
			c := redis.NewClient(&redis.Options{Addr: m.server.Addr})
			doRedis(d.t, c, "SAVE")
			c.Close()
		}
	}
	began := time.Now()
	save(d.members[1:]...)
	d.advance(writtenBackAge)
	save(d.members[0])
	d.clients.runFor(witnessedAge)
	for _, m := range d.members {
		m.server.Kill()
	}
	d.clients.mayLoseSince(began)
	for _, m := range d.members {
		m.server.Restart(d.t)
	}
	d.awaitStatus("DOWN", "Run `thunderdb recover`")
	d.open("recover.md", "A rolled-back store")
	d.typed("thunderdb recover")
	d.sh("thunderdb delete only1") // The manual says that keys which were deleted after a snapshot can reappear.
	d.expectNewest()
}

func (d *drill) restoreColdSnapshots() {
	d.stopTogether()
	began := time.Now()
	d.snapshot(d.members...)
	saved := d.promised
	d.start(d.members...)
	d.advance(0)

	d.open("recover.md", "Restore all nodes from snapshots")
	d.revert(d.members...)
	d.clients.mayLoseSince(began)
	d.start(d.members...)
	d.typed("thunderdb status --wait")
	d.promised = saved
}

func (d *drill) restoreUnevenSnapshots() {
	began := time.Now()
	d.snapshot(d.members[1:]...)
	d.advance(writtenBackAge)
	d.snapshot(d.members[0])

	d.open("recover.md", "Restore all nodes from snapshots")
	d.revert(d.members...)
	d.clients.mayLoseSince(began)
	d.start(d.members...)
	d.awaitStatus("continued on old copies")
	d.expectNewest()
	d.open("recover.md", "Restore all nodes from snapshots")
	d.typed("thunderdb status --wait")
}

func (d *drill) undoDeletion() {
	d.clients.runFor(time.Second) // The time below has whole seconds.
	before := time.Now().UTC().Format(time.RFC3339)
	d.sh("thunderdb delete --prefix session/")
	d.backUp()
	d.open("backup.md", "Restore")
	d.typed("thunderdb restore /mnt/backups --prefix session/ --at 2026-12-19T14:10:00Z", "2026-12-19T14:10:00Z", before)
	d.typed("thunderdb restore /mnt/backups --key user/1 --key user/7 --overwrite --dry-run", "user/1", "hash300", "user/7", "set300")
}

func (d *drill) recoverFromDisaster() {
	d.change()
	began := time.Now()
	d.backUp()
	d.destroy(d.members...)
	d.clients.mayLoseSince(began)
	d.start(d.members...)
	d.open("backup.md", "Restore")
	d.typed("thunderdb status --wait")
	if out, err := d.asService("thunderdb backup /mnt/backups"); err == nil || !strings.Contains(out, "another cluster") {
		d.t.Fatalf("the backup of the empty cluster was not refused: %s", out)
	}
	d.typed("thunderdb restore /mnt/backups")
	d.typed("thunderdb backup /mnt/backups --whole")
}

var indentedLine = regexp.MustCompile(`(?m)^    (.+)$`)

// makeTestCopy also empties the copy, which must not affect the cluster.
func (d *drill) makeTestCopy() {
	d.open("backup.md", "Make a test copy")
	testCopy := newNodes(d.t, 1)[0]
	testCopy.base = "http://" + testCopy.ip + ":9080"
	local := strings.NewReplacer("127.0.0.1", testCopy.ip, "./test", filepath.Join(d.t.TempDir(), "test"))
	for _, match := range indentedLine.FindAllStringSubmatch(d.section, -1) {
		line, inBackground := strings.CutSuffix(local.Replace(match[1]), "&")
		if inBackground {
			startUntilCleanup(d.t, d.members[0].shell("exec "+line))
		} else {
			d.sh(line)
		}
	}
	awaitMembers(d.t, []*node{testCopy}, 1)
	if keys := strings.Fields(testCopy.succeed("keys")); !slices.Contains(keys, "session/0") {
		d.t.Fatalf("the copy has the keys %.10q", keys)
	}
	testCopy.succeed("delete", "--prefix", "session/")
}
