package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/ring"
)

// A rebalance cannot finish while a member is down. New nodes therefore wait to join, because the member may
// only be restarting. Once it has been down for [Config.ReplaceAfter], a new node replaces it if both
// conditions hold:
//
//   - The members that are up have every acknowledged write.
//   - There are at least as many new nodes as members to replace. Adding one node during a zone outage should
//     not cause the whole zone's replicas to be rebuilt elsewhere.
//
// Otherwise the new node keeps waiting until an operator intervenes. The same rules apply if a member fails
// during a rebalance that adds a node.
//
// In a large cluster some members are always down (ringrules.IsRoutineChurn). Nodes join regardless, and the
// change completes once each member has been up for its steps. Only members that have been down for
// [Config.ReplaceAfter] count as ones to replace.

// Queue describes the joins and the rebalance that are blocked because members are down.
type Queue struct {
	New  []string // names of the nodes waiting to join; empty if only a rebalance is blocked
	Down []string // names of the members that are down and cause the wait
	// Ends is when the members in Down will be replaced. If they cannot be, it is zero and Why gives the
	// reason.
	Ends time.Time
	Why  error
}

// errFewReplacements is the Queue.Why for a replacement that needs more new nodes.
var errFewReplacements = errors.New("more members are down than there are replacement nodes")

// Queue describes what is waiting for members that are down, or returns nil if nothing is. It also returns nil
// unless this node is a member that may propose changes.
func (k *Keeper) Queue() *Queue { return k.queue.Load() }

// updateQueue recomputes the result of Keeper.Queue. If the members that are down can be replaced, it schedules
// their removal in absent.
func (d *driver) updateQueue(s *State, v *survey, absent map[uint64]Absence) {
	q := &Queue{}
	for _, n := range v.Candidates {
		if s.Ring.Index(n.Name) < 0 {
			q.New = append(q.New, n.Name)
		}
	}
	away := v.away()
	if v.Routine() {
		away = slices.DeleteFunc(away, func(m ring.Member) bool { return time.Since(absent[m.Storage].Since) < d.cfg.ReplaceAfter })
	}
	noReplacement := s.Settled() && len(q.New) == 0
	if d.cfg.ReplaceAfter == 0 || len(away) == 0 || noReplacement {
		d.queue.Store(nil)
		return
	}
	for _, m := range away {
		q.Down = append(q.Down, m.Name)
		q.Ends = latest(q.Ends, latest(absent[m.Storage].Since, d.counted).Add(d.cfg.ReplaceAfter))
	}
	q.Why = checkReplaceable(s, v, away, len(q.New))
	if q.Why != nil {
		q.Ends = time.Time{}
	}
	for _, m := range away {
		if a := absent[m.Storage]; q.Why == nil && (a.Forgotten.IsZero() || q.Ends.Before(a.Forgotten)) {
			a.late = a.Forgotten
			a.replaced = true
			a.Forgotten = q.Ends
			absent[m.Storage] = a
		}
	}
	if d.queue.Swap(q) != nil {
		return
	}
	what := []any{"down", q.Down, "to_join", q.New, "replaced_in", time.Until(q.Ends).Round(time.Second)}
	if q.Why != nil {
		what = append(what[:4], "not_replaced_because", q.Why)
	}
	d.logger.Info("a topology change is waiting for members that are down", what...)
}

// onlyReplaced reports whether a member is forgotten only because a node takes its place.
func (d *driver) onlyReplaced(storage uint64) bool {
	a := d.Absent()[storage]
	return a.replaced && (a.late.IsZero() || time.Now().Before(a.late))
}

// checkReplaceable returns an error if the members in away cannot be replaced automatically. newNodes is the
// number of nodes waiting to join.
func checkReplaceable(s *State, v *survey, away []ring.Member, newNodes int) error {
	for _, m := range s.Ring.Members() { // Also count the nodes that the current rebalance adds.
		if s.Read.IndexOf(m.Storage) < 0 {
			newNodes++
		}
	}
	for _, m := range s.Read.Members() { // Subtract those that have already replaced a member.
		if s.Ring.IndexOf(m.Storage) < 0 && s.Forgotten(m.Storage) {
			newNodes--
		}
	}
	switch {
	case !v.Majority():
		return planner.ErrNoMajority
	case slices.ContainsFunc(away, func(m ring.Member) bool { return !v.Removable(m.Storage) }):
		return fmt.Errorf("%w: the members that are up may lack acknowledged writes", ErrTooFew)
	case newNodes < len(away):
		return errFewReplacements
	}
	return nil
}

// away returns the members that are down, sorted by name. It omits those whose node has restarted with a
// different store.
func (v *survey) away() []ring.Member {
	out := slices.DeleteFunc(slices.Clone(v.Down), func(m ring.Member) bool {
		n, _ := v.view.Find(m.Name)
		return planner.Up(n) && n.Storage != 0
	})
	planner.SortMembers(out)
	return out
}

// allowsJoins reports whether new nodes may join now. No rebalance may be in progress. If Config.ReplaceAfter
// is set, all members that are down must also be in forget, unless their number is routine for the cluster's
// size.
func (d *driver) allowsJoins(s *State, v *survey, forget []uint64) bool {
	return s.Settled() && (d.cfg.ReplaceAfter == 0 || v.Routine() || !slices.ContainsFunc(v.away(), func(m ring.Member) bool {
		return !slices.Contains(forget, m.Storage)
	}))
}

// With [Config.Replace], an operator names the member that a new node replaces. The node then does not wait,
// and joins in the same ring version that removes that member.

// takePlaces replaces the members in [Config.Replace], until ctx ends. This node may already have
// been admitted, if their failure has not been detected yet. A node that returns under a member's
// name with another store replaces only itself.
func (k *Keeper) takePlaces(ctx context.Context) {
	if len(k.cfg.Replace) == 0 {
		return
	}
	s, err := k.Wait(ctx, func(s *State) bool { return s.Confirmed })
	switch {
	case err != nil:
		return
	case slices.ContainsFunc(slices.Collect(s.members()), func(m ring.Member) bool {
		return m.Name == k.cfg.Name && m.Storage != k.cfg.Storage
	}):
		k.logger.Info("ignoring --replace: this node is already a member", "members", k.cfg.Replace)
		return
	}
	for _, name := range k.cfg.Replace {
		k.takePlace(ctx, name)
	}
}

// takePlace requests that this node replace the named member. It retries until that succeeds or proves
// impossible.
func (k *Keeper) takePlace(ctx context.Context, name string) {
	for failures := 0; ctx.Err() == nil; k.pause(ctx, &failures) {
		s := k.State()
		err := k.request(ctx, k.firstUp(), changeQuestion{Forget: name, Heir: k.cfg.Storage}, ChangeOptions{})
		switch {
		case err == nil:
			k.logger.Info("replacing a member that is down", "member", name)
			return
		case errors.Is(err, ErrNoMember), errors.Is(err, ErrMemberUp) && s.Self >= 0 && s.Settled():
			k.logger.Warn("ignoring --replace: joining as an additional member", "member", name, "reason", err)
			return
		case errors.Is(err, kv.ErrFull):
			k.complain("cannot replace "+name, err)
		case !errors.Is(err, ErrMemberUp) && ctx.Err() == nil: // A member that seems up may have only just failed.
			k.complain("cannot replace "+name, fmt.Errorf("%w; thunderdb forget %s --force removes it anyway, and may lose writes", err, name))
		}
	}
}
