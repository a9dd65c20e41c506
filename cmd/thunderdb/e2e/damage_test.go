package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
)

// moment is when a file is damaged.
type moment string

const (
	afterStop    moment = "after a clean stop"
	afterCrash   moment = "after a crash"
	whileRunning moment = "while running"
)

// damageTrial is one damaged file on a node whose writes a second node has missed.
type damageTrial struct {
	kind   chaos.DamageKind
	moment moment
}

func (d damageTrial) String() string {
	return fmt.Sprintf("%s, %s, %s", d.kind.File, d.kind.Fault, d.moment)
}

func TestDamagedFiles(t *testing.T) {
	t.Parallel()
	c := newDamagedCluster(t, 1)
	for _, trial := range []damageTrial{
		{chaos.DamageKind{File: chaos.TableFile, Fault: chaos.Flip}, afterStop},
		{chaos.DamageKind{File: chaos.LogFile, Fault: chaos.Cut}, afterCrash},
		{chaos.DamageKind{File: chaos.ManifestFile, Fault: chaos.Flip}, whileRunning},
	} {
		c.runUntilNoticed(trial)
	}
}

// runUntilNoticed repeats a trial whose damage has hit bytes that the store no longer needs, such as a table that
// a compaction has replaced.
func (c *damagedCluster) runUntilNoticed(trial damageTrial) {
	const attempts = 10
	for range attempts {
		if c.run(trial) != harmless {
			return
		}
	}
	c.t.Errorf("%v: the node has noticed no damage in %d attempts", trial, attempts)
}

// damagedCluster is three disk nodes that go through one trial after the other.
type damagedCluster struct {
	t      *testing.T
	random *rand.Rand
	nodes  []*node
	keys   *acknowledgedKeys
}

func newDamagedCluster(t *testing.T, seed uint64) *damagedCluster {
	c := &damagedCluster{t: t, random: rand.New(rand.NewPCG(seed, 62)), nodes: newNodes(t, 3)}
	for i, n := range c.nodes {
		n.dir = filepath.Join(t.TempDir(), "data")
		n.args = append(n.args, "--store", "disk:"+n.dir, "--log-level", "info")
		if i > 0 {
			n.args = append(n.args, "--join", c.nodes[0].ip+":7946")
		}
		n.start()
	}
	c.awaitOK()
	for _, n := range c.nodes {
		awaitReplicationRecord(t, n)
	}
	c.keys = newAcknowledgedKeys(t, c.random, c.nodes[0])
	return c
}

// awaitReplicationRecord waits until a new member's store has recorded that other nodes can rebuild it. Until
// then, the node refuses to start with a damaged log or MANIFEST.
func awaitReplicationRecord(t *testing.T, n *node) {
	t.Helper()
	awaitEvery(t, statusInterval, time.Minute, func() error {
		record, err := os.ReadFile(filepath.Join(n.dir, "DAMAGE"))
		if err == nil && !strings.Contains(string(record), `"replication":"replicated"`) {
			return fmt.Errorf("the store of %s has not recorded that it is replicated: %s", n.name, record)
		}
		return err
	})
}

// outcome is what a node has done about a damaged file.
type outcome string

const (
	harmless    outcome = "not needed, or written again"
	repaired    outcome = "repaired in place"
	rebuilt     outcome = "quarantined and rebuilt"
	laterFormat outcome = "refused as a later format"
)

// run damages a file of the victim. For a while only the victim has the latest writes, because the witness, which
// has acknowledged them too, is down. No answer may be wrong, and the cluster must return to OK by itself.
func (c *damagedCluster) run(trial damageTrial) outcome {
	order := c.random.Perm(len(c.nodes))
	victim, witness, behind := c.nodes[order[0]], c.nodes[order[1]], c.nodes[order[2]]
	logged := len(victim.logText())

	c.halt(behind, c.random.IntN(2) == 0)
	c.keys.change(victim)
	if trial.kind.File == chaos.TableFile || c.random.IntN(3) == 0 { // Opening writes the log into tables.
		c.halt(victim, c.random.IntN(2) == 0)
		victim.start()
		c.awaitReady(victim)
		c.keys.changeFew(victim)
	}
	if trial.moment != whileRunning {
		c.halt(victim, trial.moment == afterCrash)
	}
	format := read(c.t, filepath.Join(victim.dir, "FORMAT"))
	damage := c.inflict(victim, trial.kind)
	c.t.Logf("%v: %v; %s is behind", trial, damage, behind.name)
	// Once the victim has found a damaged table or missed a file, some of these writes would rightly lack a quorum.
	if trial.moment == whileRunning && trial.kind.File != chaos.TableFile && trial.kind.Fault != chaos.Remove {
		c.keys.changeFew(witness)
	}
	c.halt(witness, true)
	behind.start()
	// A running node finds only the damage to its tables. It is left to do so now and then.
	staysUp := trial.moment == whileRunning && trial.kind.File == chaos.TableFile && c.random.IntN(2) == 0
	if trial.moment == whileRunning && !staysUp {
		c.awaitReady(behind)
		c.keys.checkUnlessUnavailable(behind)
		c.halt(victim, c.random.IntN(2) == 0)
	}
	if !staysUp {
		victim.start()
	}
	if c.awaitServing(victim, behind, logged) == laterFormat {
		victim.kill()
		if err := os.WriteFile(filepath.Join(victim.dir, "FORMAT"), []byte(format), 0o600); err != nil {
			c.t.Fatal(err)
		}
		victim.start()
	}
	c.keys.checkUnlessUnavailable(behind)
	c.keys.checkUnlessUnavailable(victim)

	witness.start()
	if trial.kind.File == chaos.TableFile {
		c.awaitScrub(victim, staysUp)
	}
	c.awaitOK()
	c.keys.check(c.nodes[c.random.IntN(len(c.nodes))])
	c.keys.awaitOwnCopy(victim)
	return outcomeIn(victim.logText()[logged:])
}

func outcomeIn(log string) outcome {
	switch {
	case strings.Contains(log, "use the version that wrote it"): // One bit can turn FORMAT's 1 into a 3, 5 or 9.
		return laterFormat
	case strings.Contains(log, "setting all files aside"):
		return rebuilt
	case strings.Contains(log, "its partitions are unavailable on this node"):
		return repaired
	}
	return harmless
}

func (c *damagedCluster) halt(n *node, crash bool) {
	if crash {
		n.kill()
	} else if err := n.stop(); err != nil {
		c.t.Fatalf("stop %s: %v", n.name, err)
	}
}

func (c *damagedCluster) inflict(n *node, kind chaos.DamageKind) (damage chaos.FileDamage) {
	await(c.t, time.Minute, func() (err error) { // A running node may delete the file first.
		if kind.File == chaos.OtherFile {
			damage, err = chaos.DamageOtherFile(n.dir, c.random, kind.Fault)
		} else {
			damage, err = chaos.DamageFile(n.dir, c.random, kind)
		}
		return err
	})
	return damage
}

func readiness(n *node) error {
	if r := send(http.MethodGet, n.url("/readyz"), ""); r.status != http.StatusOK {
		return fmt.Errorf("%s is not ready: %s", n.name, r.body)
	}
	return nil
}

func (c *damagedCluster) awaitReady(n *node) {
	c.t.Helper()
	awaitEvery(c.t, statusInterval, 2*time.Minute, func() error { return readiness(n) })
}

// awaitServing waits until two nodes form a majority, or the victim has refused to be part of one.
func (c *damagedCluster) awaitServing(victim, other *node, logged int) (sofar outcome) {
	c.t.Helper()
	awaitEvery(c.t, statusInterval, 2*time.Minute, func() error {
		sofar = outcomeIn(victim.logText()[logged:])
		if sofar == laterFormat || sofar == rebuilt {
			return nil
		}
		return errors.Join(readiness(victim), readiness(other))
	})
	return sofar
}

// awaitScrub waits for a pass over the node's tables that has begun after the damage, so that none outlasts its trial.
func (c *damagedCluster) awaitScrub(n *node, wasRunning bool) {
	c.t.Helper()
	var after time.Time
	if wasRunning {
		after = time.Now()
	}
	awaitEvery(c.t, time.Second, 3*time.Minute, func() error {
		if wasRunning { // Damage to an obsolete or new table starts no scrub.
			chaos.RequestScrub(n.dir)
		}
		st, err := n.status()
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(st.Members, func(m client.Member) bool { return m.Name == n.name && m.LastScrub.After(after) }) {
			return fmt.Errorf("%s has not finished a scrub: %+v", n.name, st.Members)
		}
		return nil
	})
}

func (c *damagedCluster) awaitOK() {
	c.t.Helper()
	awaitEvery(c.t, 2*statusInterval, 4*time.Minute, func() error {
		for _, n := range c.nodes {
			st, err := n.status()
			if err != nil {
				return err
			}
			if st.State != client.StateOK || !st.Settled || len(st.Members) != len(c.nodes) {
				return fmt.Errorf("%s reports %s: %+v", n.name, st.State, st.Problems)
			}
		}
		return nil
	})
}
