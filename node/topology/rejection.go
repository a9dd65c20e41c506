package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/forecast"
	"github.com/thunderdb/thunderdb/node/internal/planner"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/ring"
)

// A member that rejects a change for lack of space tells all nodes. So each can report it, and the other members do
// not repeat the check. Rejections are not saved. They expire unless the next check renews them.

const askRejected peer.Question[rejectionNotice, struct{}] = "ring-rejected"

const (
	// recheckAfter is how long a rejected change waits for its next check.
	recheckAfter = 5 * time.Second
	rejectionAge = 3 * recheckAfter
)

// RejectionKind is the kind of change that was rejected.
type RejectionKind string

// These are the kinds of automatic change that can be rejected: a join, a removal, or a new weight or zone.
const (
	RejectedJoin     = RejectionKind(planner.RejectedJoin)
	RejectedRemoval  = RejectionKind(planner.RejectedRemoval)
	RejectedSettings = RejectionKind(planner.RejectedSettings)
)

// Rejection is a topology change that has not begun because the members lack space for it.
type Rejection struct {
	Kind RejectionKind `json:"kind"`
	// Member is the node that would join, change or be removed.
	Member   ring.Member       `json:"member"`
	Shortage forecast.Shortage `json:"shortage"`

	version  uint64 // the ring version that the change would have replaced
	received time.Time
}

// applies reports whether the rejected change is still wanted.
func (r *Rejection) applies(view *membership.View) bool {
	n, _ := view.Find(r.Member.Name)
	if r.Kind == RejectedRemoval {
		return !planner.Up(n) || n.Storage != r.Member.Storage
	}
	return planner.Up(n) && planner.AsMember(&n) == r.Member
}

// rejectionNotice is the message that tells other nodes about changes rejected for lack of space.
type rejectionNotice struct {
	Version    uint64      `json:"version"`
	Rejections []Rejection `json:"rejections"`
	// Wanted is the fingerprint of an automatic change that was rejected entirely. It is "" for a change that
	// an operator requested.
	Wanted string `json:"wanted,omitempty"`
}

// newRejectionNotice returns a notice of the changes that the planner rejected while planning the version after
// s.
func newRejectionNotice(s *State, p *planner.Proposal) rejectionNotice {
	notice := rejectionNotice{Version: s.Version()}
	for _, r := range p.Rejections {
		notice.Rejections = append(notice.Rejections, Rejection{Kind: RejectionKind(r.Kind), Member: r.Member, Shortage: *r.Shortage})
	}
	return notice
}

// fingerprint returns a string that identifies an automatic change to the current ring version.
func fingerprint(s *State, c *planner.Reconcile) string {
	return fmt.Sprint(s.Version(), c.Join, c.Forget, c.Alter)
}

// rejections holds the notices that a node has received. It is safe for concurrent use.
type rejections struct {
	mu      sync.Mutex // guards the fields below
	known   []Rejection
	wanted  string
	checked time.Time // when wanted was rejected
}

func (rs *rejections) add(notice *rejectionNotice) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	now := time.Now()
	for _, r := range notice.Rejections {
		r.version = notice.Version
		r.received = now
		rs.known = slices.DeleteFunc(rs.known, func(old Rejection) bool {
			return old.Member.Storage == r.Member.Storage || now.Sub(old.received) > rejectionAge
		})
		rs.known = append(rs.known, r)
	}
	if notice.Wanted != "" {
		rs.wanted = notice.Wanted
		rs.checked = now
	}
}

// defers reports whether a change was rejected too recently to check it again.
func (rs *rejections) defers(s *State, c *planner.Reconcile) bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	return time.Since(rs.checked) < recheckAfter && rs.wanted == fingerprint(s, c)
}

// Rejections returns the joins, automatic removals, and weight or zone changes that are blocked by a lack of
// space.
func (k *Keeper) Rejections() []Rejection {
	version := k.hardState().hi()
	view := k.pool.View()
	k.rejected.mu.Lock()
	defer k.rejected.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(k.rejected.known), func(r Rejection) bool {
		return r.version != version || time.Since(r.received) > rejectionAge || !r.applies(view)
	})
}

// publishRejections logs a notice and sends it to all nodes that are up.
func (k *Keeper) publishRejections(ctx context.Context, notice rejectionNotice) {
	if len(notice.Rejections) == 0 {
		return
	}
	k.rejected.add(&notice)
	for _, r := range notice.Rejections {
		k.logRejection(&r)
	}
	errs := each(ctx, k.pool.View().Nodes(), func(ctx context.Context, n membership.Node) error {
		if n.Name == k.cfg.Name || !planner.Up(n) {
			return nil
		}
		_, err := askNode(ctx, k, n.Name, askRejected, notice)
		return err
	})
	k.complain("cannot tell all nodes of a refused topology change", errors.Join(errs...))
}

func (k *Keeper) answerRejected(_ context.Context, notice rejectionNotice) (struct{}, error) {
	k.rejected.add(&notice)
	for _, r := range notice.Rejections {
		if r.Member.Storage == k.cfg.Storage {
			k.logRejection(&r)
		}
	}
	return struct{}{}, nil
}

// logRejection logs a rejection at most once a minute.
func (k *Keeper) logRejection(r *Rejection) {
	if k.complaints.Allow(string(askRejected) + r.Member.Name) {
		k.logger.Warn("a topology change is refused for lack of space; thunderdb status has advice",
			"change", string(r.Kind), "node", r.Member.Name, "reason", r.Shortage.Figures)
	}
}
