package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// Recovery ends quarantines without deleting entries, in one of two ways:
//
//   - Resume: a node that was running when its store failed knows its exact ring state. It takes
//     its former identity again, so the ring does not change.
//   - Merge: a node joins under its new identity and then sends its entries to their replicas.
//     Former identities are force-removed if no vote can replace them. This is preferred if a
//     surviving member replicates every key, because reads then never return rolled-back values.

// ErrResume is returned by Run when the node has to restart under its former storage identity.
// See [Node.Handoff].
var ErrResume = errors.New("resuming from the recovered store")

// recoverQuestion takes a recoverOrder and returns a recoverReport.
const recoverQuestion = "recover"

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
}

// recoveryError is ErrBusy or ErrBlocked with a message about recovery.
type recoveryError struct {
	kind error
	text string
}

func (e *recoveryError) Error() string { return e.text }
func (e *recoveryError) Unwrap() error { return e.kind }

func recovering(step string) error { return &recoveryError{ErrBusy, "recovery in progress: " + step} }

// Recover takes the next step toward serving the keys that are left after too many stores lost
// data for an automatic rebuild. It deletes nothing. It returns nil if there is nothing left to
// do, ErrBusy if it has to be called again, and ErrBlocked if members are unavailable, because
// they may have newer data. With force it continues without them.
func (n *Node) Recover(ctx context.Context, force bool) error {
	if kv.Late(ctx) {
		return peer.Late(n.cfg.Name)
	}
	s, view := n.keeper.State(), n.pool.View()
	if s != nil && s.Overtaken != "" {
		return &recoveryError{ErrBlocked, n.notReady().Error()}
	}
	reports, err := n.orderAll(ctx, orderReport)
	if err != nil {
		return recovering(err.Error())
	}
	d := assess(s, view, reports)
	self, _ := view.Find(n.cfg.Name)
	switch {
	case d.unstable:
		return recovering("waiting for the nodes to check their stores")
	case !d.held && d.stuck == "":
		if d.rejoining {
			return recovering("waiting for the nodes to join")
		}
		_, err = n.state()
		return err
	case len(d.missing) > 0 && !force:
		return &recoveryError{ErrBlocked, fmt.Sprintf("unavailable members may have newer data: start %s, "+
			"or run `thunderdb recover --force` to continue without them", strings.Join(d.missing, ", "))}
	case self.Cluster == "" && len(view.Foreign()) > 0 && !force:
		return &recoveryError{ErrBlocked, n.cfg.Name + " has lost the addresses of its peers: restart it with --join, " +
			"or run `thunderdb recover --force` to start a separate cluster"}
	case d.held:
		_, err = n.orderAll(ctx, d.order)
	case len(d.missing) > 0:
		return &recoveryError{ErrBlocked, fmt.Sprintf("too few members are left: start %s, or run `thunderdb forget %s --force`",
			strings.Join(d.missing, ", "), d.missing[0])}
	default:
		err = n.keeper.Forget(ctx, d.stuck, true)
	}
	if err != nil {
		return recovering(err.Error())
	}
	return recovering("continuing from the remaining data")
}

// damage is the state of a cluster as far as recovery is concerned.
type damage struct {
	unstable  bool         // a node is restarting, or the nodes disagree on which are up
	held      bool         // a node waits for an operator
	rejoining bool         // a quarantined node is about to be admitted
	order     recoverOrder // for the quarantined nodes
	stuck     string       // a member whose former identity no vote can replace
	missing   []string     // members that are down or cannot reach their store
}

// assess evaluates the reports of the nodes that are up. s may be nil.
func assess(s *topology.State, view *membership.View, reports map[string]recoverReport) damage {
	d, expected, sees := damage{order: orderResume}, memberNames(s), upStorages(view)
	for _, r := range reports {
		// A forced removal based on stale gossip would take healthy members with it.
		d.unstable = d.unstable || r.Restarting || r.Quarantine == health.Checking ||
			!slices.Equal(r.Sees, sees) || !slices.Contains(sees, r.Storage)
		d.held = d.held || r.Quarantine == health.Held
		d.rejoining = d.rejoining || r.Quarantine == health.Rejoining
		expected = append(expected, r.Former...)
	}
	slices.Sort(expected)
	d.missing = slices.DeleteFunc(slices.Compact(expected), func(name string) bool {
		seen, known := view.Find(name)
		return known && seen.Status != membership.Down && !reports[name].Stalled
	})
	if s == nil {
		return d
	}
	members, up := activeMembers(s), health.UpIn(view)
	survivor := slices.ContainsFunc(members, func(m ring.Member) bool { return up(&m) })
	if survivor && len(d.missing) == 0 && s.Settled() && s.Ring.Copies() == len(members) {
		d.order = orderMerge
	}
	if stuck := health.Irreplaceable(s, view); len(stuck) > 0 {
		d.stuck = stuck[0]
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

// orderAll sends an order to every node that is up, including this one. Nodes of a release that
// has no quarantine are missing from the reports.
func (n *Node) orderAll(ctx context.Context, order recoverOrder) (map[string]recoverReport, error) {
	reports, _, err := askPeers[recoverReport](ctx, n, recoverQuestion, order)
	reports[n.cfg.Name] = n.obey(order)
	return reports, err
}

// askPeers asks all other nodes that are up in parallel. It returns their answers by name, the
// nodes that rejected the question, as older releases do, and the error of an unreachable node.
func askPeers[T any](ctx context.Context, n *Node, question string, in any) (answers map[string]T, rejected []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*statsTimeout)
	defer cancel()
	answers = map[string]T{}
	var mu sync.Mutex // guards the results
	var asking sync.WaitGroup
	for _, seen := range n.pool.View().Nodes() {
		if seen.Name == n.cfg.Name || seen.Status == membership.Down {
			continue
		}
		asking.Go(func() {
			var answer T
			failed := n.peers.Ask(ctx, seen.Name, question, in, &answer)
			mu.Lock()
			defer mu.Unlock()
			switch {
			case failed == nil:
				answers[seen.Name] = answer
			case ctx.Err() != nil, errors.Is(failed, peer.ErrUnavailable), errors.Is(failed, peer.ErrForeign), errors.Is(failed, peer.ErrOverloaded):
				err = failed
			default:
				rejected = append(rejected, seen.Name)
			}
		})
	}
	asking.Wait()
	return answers, rejected, err
}

func (n *Node) answerRecover(_ context.Context, raw json.RawMessage) (any, error) {
	var order recoverOrder
	if err := json.Unmarshal(raw, &order); err != nil {
		return nil, fmt.Errorf("decode a recovery request: %w", err)
	}
	return n.obey(order), nil
}

// obey carries out an order, and reports this node's state before it.
func (n *Node) obey(order recoverOrder) recoverReport {
	report := recoverReport{
		Storage: n.id, Quarantine: n.quarantineState(), Stalled: n.stall.Stalled() != nil, Sees: upStorages(n.pool.View()),
	}
	if report.Quarantine == "" {
		return report
	}
	q, s := n.quarantine, n.keeper.State()
	q.mu.Lock()
	defer q.mu.Unlock()
	report.Restarting = q.resuming
	if q.resuming || n.keeper.Leftovers() != topology.HoldLeftovers {
		return report
	}
	if q.Former != nil && (s == nil || s.Cluster() == q.Cluster && s.Member(q.Former.Storage) != nil) {
		report.Former = q.Former.Members
	}
	switch {
	case order == orderResume && report.Former != nil:
		q.resuming = true
	case order == orderResume, order == orderMerge:
		n.logger.Warn("recovering: the store's remaining keys will be merged into the cluster")
		n.keeper.SetLeftovers(topology.MergeLeftovers)
	}
	return report
}

// mergeBeforeForce lets quarantined nodes bring their entries into the generation that a forced
// removal of name is about to start.
func (n *Node) mergeBeforeForce(ctx context.Context, name string) {
	s, view := n.keeper.State(), n.pool.View()
	if slices.Contains(memberNames(s), name) && len(health.Irreplaceable(s, view)) > 0 {
		_, _ = n.orderAll(ctx, orderMerge) // a node that misses it stays quarantined, and status says so
	}
}
