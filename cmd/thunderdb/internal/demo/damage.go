package demo

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/cmd/thunderdb/internal/demo/chaos"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/launch"
	"github.com/thunderdb/thunderdb/internal/network/nodehttp"
)

// Damage cannot be undone, and the replicas can repair only so much of it. So a store is damaged only if
//
//  1. every node reports a healthy cluster without damage, and
//  2. the previous damage is known to be repaired or harmless. Rule 1 does not imply that: nobody may have noticed it yet.

// errUnsafe is returned for damage that these rules forbid.
var errUnsafe = errors.New("cannot damage a store now")

const (
	// damagePoll is how often the nodes are asked about outstanding damage.
	damagePoll = time.Second
	// healthyLooks is how many polls in a row must find all well. A node's report can be 2 s old.
	healthyLooks = 3
	// restartLimit is how long the cluster may take to be healthy after a plain restart.
	restartLimit = 20 * time.Second
)

// outstanding is damage that is not yet known to be repaired or harmless.
type outstanding struct {
	node        string
	description string
	foundBefore int64 // It is the node's count of damaged files before the fault.

	// Only the goroutine that waits for the repair uses the remaining fields.
	lastScrub  time.Time
	scrubsLeft int // The file is verified once so many more scrubs have completed.
}

// newOutstanding returns the record of a fault, given its node's report from before it.
func newOutstanding(before client.Member, file chaos.FileType, restarted bool) *outstanding {
	o := &outstanding{node: before.Name, foundBefore: before.DamageFound, lastScrub: before.LastScrub}
	if file != chaos.TableFile {
		return o // The restart verifies it.
	}
	if restarted {
		o.scrubsLeft = 1
	} else {
		o.scrubsLeft = 2 // The first may have passed the file already.
	}
	return o
}

// observe takes the node's latest report, and returns whether it has found the damage or verified the file.
func (o *outstanding) observe(m client.Member) (examined bool) {
	if m.LastScrub.After(o.lastScrub) {
		o.lastScrub = m.LastScrub
		o.scrubsLeft--
	}
	return m.DamageFound > o.foundBefore || o.scrubsLeft <= 0
}

// damage damages a random file in the store of a node.
func (f *fleet) damage(n *node) error {
	f.damaging.Lock()
	defer f.damaging.Unlock()
	if o := f.outstanding.Load(); o != nil {
		return fmt.Errorf("%w: %s has yet to find and repair its damage", errUnsafe, o.node)
	}
	before, err := f.healthyReport(n)
	if err != nil {
		return fmt.Errorf("%w: %w", errUnsafe, err)
	}
	kinds := chaos.DamageKinds()
	kind := kinds[rand.IntN(len(kinds))]
	if kind.File == chaos.TableFile && !chaos.HasFile(n.dir, chaos.TableFile) {
		if before, err = f.createTable(n); err != nil {
			return fmt.Errorf("%w: %w", errUnsafe, err)
		}
	}
	return f.inflict(n, kind, before)
}

// createTable restarts a node, which writes its log into a table; the demo's few writes would take minutes to fill one.
// It returns the node's report once the cluster is healthy again.
func (f *fleet) createTable(n *node) (client.Member, error) {
	f.say("%s has no table to damage yet; a restart creates one", n.cfg.Name)
	for _, act := range []string{"kill", "heal"} {
		if err := f.act(act, n.cfg.Name); err != nil {
			return client.Member{}, err
		}
	}
	deadline := time.Now().Add(restartLimit)
	for {
		report, err := f.healthyReport(n)
		if err == nil || time.Now().After(deadline) || !sleep.For(f.open, damagePoll) {
			return report, err
		}
	}
}

// inflict damages the store of a node, either while it runs or between a kill and a restart. before is its latest report.
func (f *fleet) inflict(n *node, kind chaos.DamageKind, before client.Member) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.state != nodeUp {
		return fmt.Errorf("%w: %s is %s", errUnsafe, n.cfg.Name, n.state)
	}
	stopped := rand.IntN(2) == 0
	if stopped {
		n.kill()
	}
	done, err := chaos.DamageFile(n.dir, rand.New(rand.NewPCG(rand.Uint64(), 0)), kind)
	if err != nil {
		if stopped {
			err = errors.Join(err, f.heal(n))
		}
		return err
	}
	restart := stopped || done.File != chaos.TableFile // A node reads its log and MANIFEST only when it starts.
	o := newOutstanding(before, done.File, restart)
	done.Path = strings.TrimPrefix(done.Path, filepath.Dir(n.dir)+string(filepath.Separator))
	o.description = done.String()
	f.outstanding.Store(o)
	f.running.Go(func() { f.awaitRepair(n, o) })
	switch {
	case stopped:
		f.say("%s is damaged: killed it, %s, and restarted it", o.node, done)
	case restart:
		f.say("%s is damaged: %s while it ran, and restarted it", o.node, done)
		n.kill()
	default:
		f.say("%s is damaged: %s while it runs; a read or the next scrub will find that", o.node, done)
		return nil
	}
	return f.heal(n)
}

// awaitRepair clears the outstanding damage once it is repaired or harmless, unless the fleet is closed first.
func (f *fleet) awaitRepair(n *node, o *outstanding) {
	var report client.Member
	for looks := 0; looks < healthyLooks; {
		if !sleep.For(f.open, damagePoll) {
			return
		}
		if o.scrubsLeft > 0 { // Damage to an obsolete or new table starts no scrub.
			chaos.RequestScrub(n.dir)
		}
		var err error
		report, err = f.healthyReport(n)
		looks++
		if err != nil || !o.observe(report) {
			looks = 0
		}
	}
	f.outstanding.Store(nil)
	if report.DamageFound > o.foundBefore {
		f.say("%s has found the damage and is repaired", o.node)
	} else {
		f.say("%s has verified its files: the damage hit nothing that it still needs", o.node)
	}
}

// healthyReport returns what a node reports about itself, or an error unless all nodes find the cluster healthy.
func (f *fleet) healthyReport(of *node) (report client.Member, err error) {
	for _, n := range f.nodes {
		state, err := n.cluster(f.open)
		if err != nil {
			return report, err
		}
		if err := checkHealthy(state); err != nil {
			return report, err
		}
		for _, m := range state.Members {
			if n == of && m.Name == of.cfg.Name {
				report = m
			}
		}
	}
	return report, nil
}

// cluster returns the state of the cluster as a node sees it.
func (n *node) cluster(ctx context.Context) (*client.Cluster, error) {
	if state := n.status(); state != nodeUp {
		return nil, fmt.Errorf("%s is %s", n.cfg.Name, state)
	}
	c, err := client.Options{Timeout: 5 * time.Second, HTTP: nodehttp.Direct(nil)}.New(n.cfg.Listen.HTTP)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Cluster(ctx)
}

// checkHealthy returns an error unless all keys are fully replicated and no member has damage.
func checkHealthy(state *client.Cluster) error {
	if !launch.OKOrSlow(state) {
		return fmt.Errorf("the cluster is %s", state.State)
	}
	if !state.Settled {
		return errors.New("a rebalance or repair is in progress")
	}
	for _, m := range state.Members {
		if m.DamagedFile != "" {
			return fmt.Errorf("%s is repairing a damaged file", m.Name)
		}
	}
	return nil
}
