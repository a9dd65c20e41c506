package nodetest

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/test/testkit/simnet"
	"github.com/thunderdb/thunderdb/txn"
	"github.com/thunderdb/thunderdb/txn/format"
)

// search is one run of the search.
type search struct {
	*txnCluster
	operator *operator
	plan     searchPlan
	quorums  *quorumAudit
	// hashTags have different homes, as far as the cluster has enough of them.
	hashTags []string
	// destroyed has the storage IDs of the stores that faults have destroyed.
	destroyed map[uint64]bool
	// damagedNonMember says that a node was damaged before it joined. After a restart it cannot tell that its store
	// was empty, so it asks for a recovery.
	damagedNonMember bool
	// lossy has the partitions that may have lost writes; see search_loss_test.go. It is empty while clients run.
	lossy []int
}

// TestSearch draws a cluster, workloads and faults from its seed. The clients must see only what the
// guarantees allow. After the faults, the cluster must reach OK by the advice of its status, agree on every
// key, and free all space once the keys are deleted.
func TestSearch(t *testing.T) {
	t.Parallel()
	needSlowStores(t)
	var workloads []workload
	Bubble(t, func(t *testing.T) {
		s := newSearch(t, drawPlan(NextSeed(t)))
		faults := newNemesis(s)
		faults.copyStoresBeforeLoad()
		faults.slowNodeBeforeLoad()
		for _, name := range s.plan.workloads {
			w := searchWorkloads[name](s)
			defer w.stop()
			workloads = append(workloads, w)
		}
		audit := s.quorums.start(s)
		defer audit.stop()
		workloads = append(workloads, audit)
		s.saveTime.Store(int64(s.plan.saveTime))
		faults.run(s.plan.duration)

		s.event("the load stops")
		s.countPurges("under load")
		for _, w := range workloads {
			w.cancel()
		}
		lastWrite := time.Now()
		faults.finish(s.plan.outage)
		if len(s.exposedWithout("")) > 0 { // The manual says to keep clients away from a recovery.
			for _, w := range workloads {
				w.stop()
			}
		}
		s.operator.acted = time.Now()
		s.repairCluster()
		s.speedUpSaves()
		for _, w := range workloads {
			w.stop()
		}

		s.event("the cluster is OK")
		s.countDistance()
		s.countPurges("before the cluster was OK again")
		s.operator.addSpace(s.Live()) // a full store that has missed no write is no problem yet
		s.awaitPromisesEnded(lastWrite)
		s.awaitAgreement()
		for _, w := range workloads {
			if w.verifyRemains != nil && s.mayHaveLostTransactions() {
				w.verifyRemains()
			} else {
				w.verify()
			}
		}
		s.event("all keys are deleted")
		s.deleteAll()
		if s.operator.removed || s.mayHaveLostTransactions() {
			s.scanForLeftovers()
		}
		s.awaitEmptyStores()
	})
	for _, w := range workloads {
		if w.check != nil {
			w.check(t)
		}
	}
}

// countPurges adds to the summary of `make sim` whether a node that is running has purged tombstones.
func (c *Cluster) countPurges(when string) {
	if slices.ContainsFunc(c.Live(), func(name string) bool { return c.Node(name).Upkeep().Purged > 0 }) {
		simnet.Count("purged tombstones " + when)
	}
}

// speedUpSaves ends the plan's slow saves. They have lasted through the repair, so ring changes had to succeed despite them.
func (s *search) speedUpSaves() {
	if s.plan.saveTime > 0 {
		s.event("metadata saves are fast again")
		s.saveTime.Store(0)
		s.operator.acted = time.Now()
	}
}

// needSlowStores skips a test on the standard runtime. Replicas hold a mutex while their store syncs, and there
// the fake clock stops when another goroutine waits for it.
func needSlowStores(t *testing.T) {
	t.Helper()
	if os.Getenv(simnet.ModeVariable) == "" {
		t.Skip("it needs the runtime of make sim")
	}
}

func newSearch(t *testing.T, plan searchPlan) *search {
	t.Helper()
	t.Log(&plan)
	plan.count()
	quorums := newQuorumAudit()
	plan.options.applied = quorums.noteApplied
	o := prepareOperator(t, plan.options)
	c := o.c
	c.journalAudit = newJournalAudit(t)
	c.mayFill = slices.ContainsFunc(plan.faults, fillsStore) || plan.runs("eviction")
	c.memory.Store(plan.workMemory)
	c.event("%v", &plan)
	probe := c.probeReadiness()
	defer probe.stop()
	o.found(plan.nodes)
	for _, name := range c.Live() {
		c.Await("transactions on "+name, c.process(name).layer.Enabled)
	}
	if plan.layout != c.Node(c.Live()[0]).Ring().Record().Layout {
		c.Await("the layout", func() error { return c.Node(c.Live()[0]).SetLayout(t.Context(), plan.layout, node.ChangeOptions{}) })
		c.AwaitSettled()
	}
	s := &search{txnCluster: c, operator: o, plan: plan, quorums: quorums, destroyed: map[uint64]bool{}}
	s.hashTags = s.spreadTags()
	c.longEvery.Store(plan.longEvery)
	return s
}

// probeReadiness polls the nodes of a new cluster as a load balancer would. One that is ready must support all commands.
func (c *txnCluster) probeReadiness() *clients {
	cs := c.newClients(nil, 4*time.Millisecond)
	cs.repeat(0, func(_ *rand.Rand, name string) {
		if p := c.process(name); p.Node.Ready() == nil {
			if err := p.Substrate.Enabled(); err != nil {
				c.t.Errorf("%s is ready, but: %v", name, err)
			}
		}
	})
	return cs
}

// spreadTags returns two hash tags, with different homes if possible.
func (s *search) spreadTags() []string {
	first := "{t0}"
	for i := 1; i < 50; i++ {
		if second := fmt.Sprintf("{t%d}", i); s.home(second) != s.home(first) {
			return []string{first, second}
		}
	}
	return []string{first, "{t1}"}
}

const (
	// promiseLife is how long an interrupted conditional write may block the repair of its key.
	promiseLife = 30 * time.Second
	// recoveryTime allows for a rebalance, and for two rounds of anti-entropy.
	recoveryTime = 20 * time.Second
	// rescanTime allows for the next scan for leftovers. A deposed executor asks for one at once, unless it crashes first.
	rescanTime = 6 * time.Minute
)

// awaitAgreement fails the test unless the cluster has become OK in time, and its replicas come to hold the
// same entries without any read. Promises may have been given, or loaded, up to the last repair.
func (s *search) awaitAgreement() {
	s.t.Helper()
	deadline := s.operator.acted.Add(promiseLife + recoveryTime)
	if time.Now().After(deadline) {
		s.t.Fatalf("the cluster became OK only %v after the last repair", time.Since(s.operator.acted))
	}
	s.awaitUntil(deadline, s.CheckSame)
}

// awaitPromisesEnded checks that the promises which fell due during a long outage end soon after it. Executors
// and full stores would renew them.
func (s *search) awaitPromisesEnded(lastWrite time.Time) {
	s.t.Helper()
	if s.plan.outage < promiseLife || s.plan.usesExecutors() || slices.ContainsFunc(s.plan.faults, fillsStore) {
		return
	}
	s.awaitUntil(s.operator.acted.Add(recoveryTime), func() error {
		for _, name := range s.Live() {
			if opened := s.Node(name).Upkeep().OldestPromise; !opened.IsZero() && opened.Before(lastWrite) {
				return fmt.Errorf("%s has had a promise for %v", name, time.Since(opened))
			}
		}
		return nil
	})
}

func (s *search) awaitUntil(deadline time.Time, holds func() error) {
	s.t.Helper()
	for err := holds(); err != nil; err = holds() {
		if time.Now().After(deadline) {
			s.t.Fatalf("%v after the last repair: %v", time.Since(s.operator.acted), err)
		}
		s.operator.pass(time.Second)
	}
}

// deleteAll deletes the scripts, and reads and deletes each key.
func (s *search) deleteAll() {
	s.t.Helper()
	s.mustAnswer("SCRIPT", "FLUSH")
	for db := range searchDatabases {
		conn := s.dial(oneOf(s.operator.dice, s.Live()...))
		defer conn.close()
		replies := conn.pipeline([]string{"SELECT", fmt.Sprint(db)}, []string{"KEYS", "*"})
		if keys := elements(replies[1]); len(keys) > 0 && !failed(replies[1]) {
			replies = conn.pipeline(append([]string{"EXISTS"}, keys...), append([]string{"DEL"}, keys...))
		}
		if i := slices.IndexFunc(replies, failed); i >= 0 {
			s.t.Fatalf("the cluster is OK, but deleting database %d fails: %s", db, replies[i])
		}
	}
}

// scanForLeftovers starts the executors' periodic scan, which may be hours away. A deposed executor asks for
// the scan after its last writes, but not if it exits because it has been removed. The loss of a journal's
// head also loses the request for a scan.
func (s *search) scanForLeftovers() {
	s.t.Helper()
	groups := []txn.Group{0}
	for db := range namespace.ID(searchDatabases) {
		for _, tag := range append([]string{"untagged"}, s.hashTags...) {
			groups = append(groups, txn.GroupOf(db, []byte(tag)))
		}
	}
	for _, group := range groups {
		_, err := s.process(s.Live()[0]).layer.Do(s.t.Context(), txn.Request{Program: "scan", Group: group})
		must(s.t, err)
	}
}

// permanent reports whether an entry is one that an empty cluster keeps: a journal's head, or the registry.
func permanent(e *kv.Entry) bool {
	return !e.Deleted && bytes.HasPrefix(e.Key, namespace.Internal.Key([]byte(claim.HeadName)))
}

// awaitStagedTreesExpired waits for the expiry of the large collections that undone imports have staged. Their pages
// are in use until then, which is later than the search would otherwise wait.
func (s *search) awaitStagedTreesExpired() {
	s.t.Helper()
	var latest int64
	for _, name := range s.Live() {
		for _, e := range s.entries(name) {
			isStaged := bytes.HasPrefix(e.Key, format.StagingPrefix) && s.mayBeOrphaned(&e)
			claim.Unwrap(&e)
			if isStaged && collection.TreeOf(&e) != 0 {
				latest = max(latest, e.Expires)
			}
		}
	}
	for time.Now().UnixMilli() < latest {
		s.operator.pass(time.Second)
	}
}

// awaitEmptyStores fails the test unless all values, tombstones, claims, pages and segments disappear.
func (s *search) awaitEmptyStores() {
	s.t.Helper()
	s.awaitStagedTreesExpired()
	err := s.await(time.Second, func() error {
		s.operator.handleExits() // a node that has left keeps its entries, and may exit just after the cluster is OK
		var errs []error
		for _, name := range s.Live() {
			left := slices.DeleteFunc(s.entries(name), func(e kv.Entry) bool { return permanent(&e) || s.recordsRecovery(&e) || s.mayBeOrphaned(&e) })
			if len(left) > 0 {
				e := left[0]
				errs = append(errs, fmt.Errorf("%s has %d entries, such as %q (%q, version %v, deleted=%t)", name, len(left), e.Key, e.ContentType, e.Version, e.Deleted))
			}
		}
		return errors.Join(errs...)
	})
	if err != nil {
		s.t.Fatalf("space is still in use %v after all keys were deleted: %v", s.opts.Patience, err)
	}
}
