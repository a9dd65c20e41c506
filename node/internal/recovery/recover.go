package recovery

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/store/validate"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Recovery ends quarantines without deleting entries, in one of two ways:
//
//   - Resume: a node that was running when its store failed knows its exact ring state. It takes
//     its former identity again, so the ring does not change. So does an old copy that has missed no ring,
//     and no step that its node took in a rebalance. It votes after a backfill.
//   - Merge: a node joins under its new identity and then sends its entries to their replicas.
//     Former identities are force-removed if no vote can replace them. This is preferred if a
//     surviving member replicates every key, because that member then serves all reads meanwhile.

const recoverQuestion peer.Question[recoverOrder, recoverReport] = "recover"

type recoverOrder string

const (
	orderReport recoverOrder = "report"
	orderResume recoverOrder = "resume" // or merge, if the node cannot resume
	orderMerge  recoverOrder = "merge"
)

type recoverReport struct {
	Storage    uint64            `json:"storage,string"`
	Quarantine health.Quarantine `json:"quarantine,omitempty"`
	Restarting bool              `json:"restarting,omitempty"`
	Stalled    bool              `json:"stalled,omitempty"`
	Former     []string          `json:"former,omitempty"` // members of the ring that it can resume
	Sees       []uint64          `json:"sees"`             // storage identities that are up, sorted
	Damage     *health.Damage    `json:"damage,omitempty"`
	Recovering bool              `json:"recovering,omitempty"` // see Healer.Recovering
	Failure    string            `json:"failure,omitempty"`    // why the last order has failed
	// Unconfirmed says that no majority has answered the node since it started. Until then it repairs nothing,
	// and no other node can copy from it.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	Backfilling bool `json:"backfilling,omitempty"`
	// Full says that its backfill does not fit.
	Full bool `json:"full,omitempty"`
	// Holders is as in quarantineRecord.
	Holders []string `json:"holders,omitempty"`
}

func recovering(step string) error {
	return validate.Errorf(topology.ErrBusy, "recovery in progress: %s", step)
}

func missingMembers(names []string) error {
	return validate.Errorf(topology.ErrBlocked, "unavailable members may have newer data: start %s, "+
		"or as a last resort run `thunderdb recover --force`, which loses the data that only they hold", strings.Join(names, ", "))
}

// Recover takes the next step of a recovery; see node.Node.Recover.
func (r *Manager) Recover(ctx context.Context, force bool) error {
	if kv.Late(ctx) {
		return peer.Late(r.Self.Name)
	}
	s := r.Self.Keeper.State()
	view := r.Self.Pool.View()
	if s != nil && s.Overtaken != "" {
		return validate.Errorf(topology.ErrBlocked, "%v", r.Self.NotReady())
	}
	reports, err := r.orderAll(ctx, orderReport)
	if err != nil {
		return recovering(err.Error())
	}
	for _, name := range slices.Sorted(maps.Keys(reports)) {
		if failure := reports[name].Failure; failure != "" {
			return validate.Errorf(topology.ErrBlocked, "%s", failure)
		}
	}
	d := assess(s, view, reports)
	partitions, awaited := irreparable(s, reports)
	d.missing = slices.Compact(slices.Sorted(slices.Values(append(d.missing, awaited...))))
	repairing := awaitRepairs(s, reports)
	self, _ := view.Find(r.Self.Name)
	switch {
	case d.unstable:
		return recovering("waiting for the nodes to check their stores")
	case d.backfilling && len(d.missing) > 0 && !force:
		return missingMembers(d.missing)
	case len(d.full) > 0 && !force:
		return validate.Errorf(topology.ErrBlocked, "the newer data does not fit: give %s more space, "+
			"or as a last resort run `thunderdb recover --force`, after which old values can replace newer ones", strings.Join(d.full, ", "))
	case d.backfilling && !d.needsStep():
		r.skipSources(ctx, s, reports, slices.Concat(d.missing, d.full))
		return recovering("copying the newest data to the rolled-back stores")
	case len(partitions) == 0 && repairing != nil && !d.needsRemoval:
		return repairing
	case len(partitions) == 0 && !d.needsStep():
		if d.rejoining {
			return recovering("waiting for the nodes to join")
		}
		_, err = r.Self.State()
		return err
	case len(d.missing) > 0 && !force:
		return missingMembers(d.missing)
	case self.Cluster == "" && len(view.Foreign()) > 0 && !force:
		return validate.Errorf(topology.ErrBlocked, "%s has lost the addresses of its peers: restart it with --join, "+
			"or as a last resort run `thunderdb recover --force`, which starts a separate cluster without their data", r.Self.Name)
	case d.held:
		_, err = r.orderAll(ctx, d.order)
	case len(partitions) > 0:
		// This comes second. A quarantined node would take the recovered members for intact, and discard its keys.
		err = r.acceptAll(ctx, s, partitions)
	case len(d.missing) > 0:
		return validate.Errorf(topology.ErrBlocked, "too few members are left: start %s, "+
			"or as a last resort run `thunderdb forget %s --force`, which loses the data that only they hold",
			strings.Join(d.missing, ", "), d.missing[0])
	default:
		if err := r.CheckWritable(ctx); err != nil {
			return err
		}
		err = r.Self.Keeper.Forget(ctx, d.stuck, true, topology.ChangeOptions{})
	}
	if err != nil {
		return recovering(err.Error())
	}
	return recovering("continuing from the remaining data")
}

// situation is the state of a cluster as far as recovery is concerned.
type situation struct {
	unstable  bool         // a node is restarting, or the nodes disagree on which are up
	held      bool         // a node waits for an operator
	rejoining bool         // a quarantined node is about to be admitted
	order     recoverOrder // for the quarantined nodes
	stuck     string       // a member whose former identity no vote can replace
	missing   []string     // members that are down or cannot reach their store
	// needsRemoval says that a node cannot rejoin or recover its partitions, because too many members are missing or empty.
	needsRemoval bool
	// backfilling says that a node has resumed, and does not vote yet.
	backfilling bool
	full        []string // The backfills of these nodes do not fit.
}

// needsStep reports whether a node waits for an order or for a forced removal.
func (d *situation) needsStep() bool { return d.held || d.stuck != "" || d.needsRemoval }

// assess evaluates the reports of the nodes that are up. s may be nil.
func assess(s *topology.State, view *membership.View, reports map[string]recoverReport) situation {
	d := situation{order: orderResume}
	expected := member.Names(s)
	sees := upStorages(view)
	for name, r := range reports {
		if r.Full {
			d.full = append(d.full, name)
		}
		// A forced removal based on stale gossip would take healthy members with it.
		d.unstable = d.unstable || r.Restarting || r.Quarantine == health.Checking ||
			!slices.Equal(r.Sees, sees) || !slices.Contains(sees, r.Storage)
		d.held = d.held || r.Quarantine == health.Held
		d.rejoining = d.rejoining || r.Quarantine == health.Rejoining
		d.backfilling = d.backfilling || r.Backfilling
		expected = append(expected, r.Former...)
		if s == nil { // Otherwise the ring is more recent.
			expected = append(expected, r.Holders...)
		}
	}
	slices.Sort(d.full)
	slices.Sort(expected)
	d.missing = slices.DeleteFunc(slices.Compact(expected), func(name string) bool {
		seen, known := view.Find(name)
		return known && seen.Status != membership.Down && !reports[name].Stalled
	})
	if s == nil {
		return d
	}
	members := member.Active(s)
	up := health.UpIn(view)
	survivor := slices.ContainsFunc(members, func(m ring.Member) bool { return up(&m) })
	if survivor && len(d.missing) == 0 && s.Settled() && s.Ring.Copies() == len(members) {
		d.order = orderMerge
	}
	if stuck := health.Irreplaceable(s, view); len(stuck) > 0 {
		d.stuck = stuck[0]
	}
	repairWaits := slices.ContainsFunc(members, func(m ring.Member) bool { return repairNeedsMajority(s, &m, reports) })
	if len(d.missing) > 0 {
		d.needsRemoval = (repairWaits || d.rejoining) && !s.Intact(up)
	} else {
		d.needsRemoval = repairWaits && d.stuck != ""
	}
	return d
}

func upStorages(view *membership.View) (storages []uint64) {
	for _, seen := range view.Nodes() {
		if seen.Status != membership.Down {
			storages = append(storages, seen.Storage)
		}
	}
	slices.Sort(storages)
	return storages
}

// orderAll sends an order to every node that is up, including this one.
func (r *Manager) orderAll(ctx context.Context, order recoverOrder) (map[string]recoverReport, error) {
	reports, _, err := member.AskAll(ctx, r.Self, recoverQuestion, order)
	reports[r.Self.Name] = r.obey(order)
	return reports, err
}

// Register makes a server answer the orders of other nodes.
func (r *Manager) Register(answers peer.Answers) {
	recoverQuestion.Register(answers, func(_ context.Context, order recoverOrder) (recoverReport, error) { return r.obey(order), nil })
	acceptQuestion.Register(answers, r.answerAccept)
	skipQuestion.Register(answers, r.answerSkip)
	PurgesQuestion.Register(answers, answerStart)
}

// obey carries out an order, and reports this node's state before it.
func (r *Manager) obey(order recoverOrder) recoverReport {
	report := recoverReport{
		Storage: r.Self.ID, Quarantine: r.State(), Stalled: r.Stall.Stalled() != nil, Sees: upStorages(r.Self.Pool.View()),
		Damage: r.Healer.Report(), Recovering: r.Healer.Recovering(),
	}
	s := r.Self.Keeper.State()
	report.Backfilling = r.Backfilling()
	report.Full = r.backfillLacksSpace.Load()
	report.Restarting = r.isResuming()
	report.Unconfirmed = s == nil || !s.Confirmed
	if report.Quarantine == "" {
		return report
	}
	q := r.quarantine
	q.mu.Lock()
	defer q.mu.Unlock()
	report.Restarting = q.resuming
	report.Failure = q.failure
	q.failure = ""
	if q.resuming || r.Self.Keeper.Leftovers() != topology.HoldLeftovers {
		return report
	}
	report.Holders = q.Holders
	if q.canResume(s) {
		report.Former = q.Former.Members
	}
	switch {
	case order != orderReport && r.hasSetAside():
		r.Self.Logger.Warn("recovering: the keys in the damaged files will be merged into the cluster")
		q.salvaging.Store(true)
	case order == orderResume && report.Former != nil:
		q.resuming = true
	case order == orderResume, order == orderMerge:
		r.Self.Logger.Warn("recovering: the store's remaining keys will be merged into the cluster")
		r.Self.Keeper.SetLeftovers(topology.MergeLeftovers)
	}
	return report
}

// BeforeForce checks that name can be force-removed, and lets quarantined nodes bring their entries
// into the generation that the removal starts.
func (r *Manager) BeforeForce(ctx context.Context, name string) error {
	if err := r.CheckWritable(ctx); err != nil {
		return err
	}
	s := r.Self.Keeper.State()
	view := r.Self.Pool.View()
	if slices.Contains(member.Names(s), name) && len(health.Irreplaceable(s, view)) > 0 {
		_, _ = r.orderAll(ctx, orderMerge) // a node that misses it stays quarantined, and status says so
	}
	return nil
}

// CheckWritable returns ErrBlocked if a forced removal would leave a surviving member behind in the
// old generation, because it cannot save the new one.
func (r *Manager) CheckWritable(ctx context.Context) error {
	s := r.Self.Keeper.State()
	view := r.Self.Pool.View()
	if s.Intact(health.UpIn(view)) {
		return nil // there will be no new generation
	}
	for _, name := range health.Unwritable(r.Stats.All(ctx)) {
		if slices.Contains(member.Names(s), name) {
			return validate.Errorf(topology.ErrBlocked, "%s cannot save a topology change: give its store more space first", name)
		}
	}
	return nil
}
