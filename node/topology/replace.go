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

// A change of the ring cannot end while a member is down. So no node joins while one is: it may
// be back at once, as after a restart. A member that is down for [Config.ReplaceAfter] loses
// its place to a new node on two conditions:
//
//   - the members that are up have every acknowledged write;
//   - as many nodes have come as are given up. If one node comes while a zone is down, the
//     copies of the whole zone should not be made elsewhere.
//
// Otherwise the new node goes on waiting, and people have to decide. The same holds for a
// change that takes in a node, and waits for a member that has died since.
//
// In a large cluster some members are always down (ringrules.IsRoutineChurn). Nodes join regardless, and the
// change completes once each member has been up for its steps. Only members that have been down for
// [Config.ReplaceAfter] count as ones to replace.

// Queue is new nodes that cannot join, and a change of the ring that cannot end, because
// members are down.
type Queue struct {
	New  []string // who waits to join, by name; none if only a change waits
	Down []string // whom they wait for, by name
	// Ends is when those lose their places. It is zero if they do not; Why says the reason.
	Ends time.Time
	Why  error
}

// errFewCome is why a member keeps its place though it is down and a node waits.
var errFewCome = errors.New("more members are down than there are replacement nodes")

// Queue returns who waits for members that are down, nil if nobody does or this node is no
// member.
func (k *Keeper) Queue() *Queue { return k.queue.Load() }

// line finds out who waits for members that are down, and when those lose their places.
func (d *driver) line(s *State, v *survey, absent map[uint64]Absence) {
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
	if d.cfg.ReplaceAfter == 0 || len(away) == 0 || s.Settled() && len(q.New) == 0 {
		d.queue.Store(nil)
		return
	}
	for _, m := range away {
		q.Down = append(q.Down, m.Name)
		q.Ends = latest(q.Ends, latest(absent[m.Storage].Since, d.counted).Add(d.cfg.ReplaceAfter))
	}
	q.Why = keepsPlaces(s, v, away, len(q.New))
	if q.Why != nil {
		q.Ends = time.Time{}
	}
	for _, m := range away {
		if a := absent[m.Storage]; q.Why == nil && (a.Forgotten.IsZero() || q.Ends.Before(a.Forgotten)) {
			a.late, a.replaced, a.Forgotten = a.Forgotten, true, q.Ends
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

// keepsPlaces returns why members that are down keep their places, nil if they do not.
func keepsPlaces(s *State, v *survey, away []ring.Member, come int) error {
	for _, m := range s.Ring.Members() { // those that a change under way takes in
		if s.Read.IndexOf(m.Storage) < 0 {
			come++
		}
	}
	for _, m := range s.Read.Members() { // but for those who have replaced somebody
		if s.Ring.IndexOf(m.Storage) < 0 && s.Forgotten(m.Storage) {
			come--
		}
	}
	switch {
	case !v.Majority():
		return planner.ErrNoMajority
	case slices.ContainsFunc(away, func(m ring.Member) bool { return !v.Removable(m.Storage) }):
		return fmt.Errorf("%w: the members that are up may lack acknowledged writes", ErrTooFew)
	case come < len(away):
		return errFewCome
	}
	return nil
}

// away returns the members that are down, by name, without those that are back with another
// store.
func (v *survey) away() []ring.Member {
	out := slices.DeleteFunc(slices.Clone(v.Down), func(m ring.Member) bool {
		n, _ := v.view.Find(m.Name)
		return planner.Up(n) && n.Storage != 0
	})
	planner.SortMembers(out)
	return out
}

// opens reports whether new nodes may join now: no change is under way, and the next one
// would have to wait for nobody but members that it forgets, or whose absence is routine.
func (d *driver) opens(s *State, v *survey, forget []uint64) bool {
	return s.Settled() && (d.cfg.ReplaceAfter == 0 || v.Routine() || !slices.ContainsFunc(v.away(), func(m ring.Member) bool {
		return !slices.Contains(forget, m.Storage)
	}))
}

// A node can be told whose place to take, see [Config.Replace]. It does not wait then, and
// joins in the change that forgets that member.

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

// takePlace asks for a member's place until this node has it, or cannot have it.
func (k *Keeper) takePlace(ctx context.Context, name string) {
	for failures := 0; ctx.Err() == nil; k.pause(ctx, &failures) {
		s := k.State()
		err := k.request(ctx, k.firstUp(), changeQuestion{Forget: name, Heir: k.cfg.Storage})
		switch {
		case err == nil:
			k.logger.Info("replacing a member that is down", "member", name)
			return
		case errors.Is(err, ErrNoMember), errors.Is(err, ErrMemberUp) && s.Self >= 0 && s.Settled():
			k.logger.Warn("ignoring --replace: joining as an additional member", "member", name, "reason", err)
			return
		case errors.Is(err, kv.ErrFull):
			k.complain("cannot replace "+name, err)
		case !errors.Is(err, ErrMemberUp) && ctx.Err() == nil: // that one may have died just now
			k.complain("cannot replace "+name, fmt.Errorf("%w; thunderdb forget %s --force removes it anyway, and may lose writes", err, name))
		}
	}
}
