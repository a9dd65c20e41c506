package maintenance

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/admission"
	"github.com/thunderdb/thunderdb/node/internal/antientropy"
)

// holder is a local or remote replica in a comparison.
type holder interface {
	antientropy.Replica
	// ActiveMark returns a partition's active mark. A remote one is as of the last call of Digests.
	ActiveMark(partition int) uint64
	Offer(ctx context.Context, entries []kv.Entry) []kv.Result
	Versions(ctx context.Context, refs []kv.Ref) []kv.Result
	Discard(ctx context.Context, refs []kv.Ref) error
}

// target is the receiving side of a copy. It offers entries to a replica, and performs the actions of actions.go.
// An exchange must see its Deliver method, so other wrappers go around its Replica field, never around the target.
type target struct {
	antientropy.Replica // It serves the digests, listings and reads of to.

	m       *Maintenance
	purpose purpose
	to      holder

	// The remaining fields are optional.

	from      holder                     // Obsolete entries are discarded there; see screen.go.
	threshold func(partition int) uint64 // Entries below it are old.
	rewrites  *atomic.Int64              // It counts down the rewrites that are still allowed.
	exempt    *target                    // It ignores the GC threshold. rewriteOrStore needs it.
	reserve   *clientReserve
	onStored  func(*kv.Entry)
	yield     func(began time.Time, page []kv.Entry) // See pace.go.
}

var _ admission.Deliverer = (*target)(nil)

// newTarget returns a replica as the target of a copy. If from is nil, no entry is discarded as obsolete.
func (m *Maintenance) newTarget(p purpose, to, from holder) *target {
	return &target{Replica: to, m: m, purpose: p, to: to, from: from}
}

// offer is one entry on its way to a target.
type offer struct {
	entry   *kv.Entry
	outcome admission.Outcome
	floor   kv.Version // It is the target's eviction floor if the outcome is Evicted.
	action  action
	state   admission.Delivery
}

// Deliver offers entries to the replica, acts on its answers, and returns the state of each entry.
func (t *target) Deliver(ctx context.Context, entries []kv.Entry) ([]admission.Delivery, error) {
	if t.yield != nil {
		defer t.yield(time.Now(), entries)
	}
	if t.reserve != nil {
		release, err := t.reserve.acquire(entries)
		if err != nil {
			return nil, err
		}
		defer release()
	}
	offers := make([]offer, len(entries))
	for i := range entries {
		offers[i].entry = &entries[i]
	}
	if err := t.screen(ctx, offers); err != nil {
		return nil, err
	}
	var pending []*offer
	for i := range offers {
		if offers[i].state == admission.Pending {
			pending = append(pending, &offers[i])
		}
	}
	err := t.resolve(ctx, pending)
	states := make([]admission.Delivery, len(offers))
	for i := range offers {
		states[i] = offers[i].state
	}
	return states, err
}

// resolve gets the outcome of each offer, and performs its action.
func (t *target) resolve(ctx context.Context, offers []*offer) error {
	if len(offers) == 0 {
		return nil
	}
	ask := t.send
	if t.purpose == forVerification {
		ask = t.predict
	}
	askErr := ask(ctx, offers)
	var toKeep, toTry, toRewrite []*offer
	for _, o := range offers {
		o.action = actionFor(t.purpose, o.outcome, t.traitsOf(o))
		switch o.action {
		case retry:
		case count:
			o.state = admission.Delivered
			if t.onStored != nil {
				t.onStored(o.entry)
			}
		case skip:
			o.state = admission.Resolved
		case evictHere:
			if err := t.m.Replica.Evict(ctx, kv.Ref{Key: o.entry.Key, Version: o.entry.Version}); err != nil {
				return err
			}
			o.state = admission.Resolved
		case keep:
			toKeep = append(toKeep, o)
		case tryRewrite:
			o.state = admission.Resolved
			toTry = append(toTry, o)
		case rewrite, rewriteOrStore, rewriteOrSkip:
			toRewrite = append(toRewrite, o)
		}
	}
	t.m.tryRestamps(ctx, entriesOf(toTry))
	if err := t.m.keepAll(ctx, toKeep); err != nil {
		return err
	}
	if askErr != nil { // The replica is unlikely to take rewritten entries either.
		return askErr
	}
	t.rewriteAll(ctx, toRewrite)
	return nil
}

// send gives the entries to the replica, and records their outcomes. All from the first failure on count as Failed.
func (t *target) send(ctx context.Context, offers []*offer) error {
	results := t.to.Offer(ctx, entriesOf(offers))
	for i, o := range offers {
		o.outcome = admission.Decode(o.entry.Version, &results[i])
		o.floor = results[i].Entry.Version
		if o.outcome == admission.Failed {
			return results[i].Err
		}
	}
	return nil
}

// predict records what the replica's GC threshold would do with the entries, without changing the replica.
func (t *target) predict(ctx context.Context, offers []*offer) error {
	var asked []*offer
	for _, o := range offers {
		if t.isOld(o.entry) {
			asked = append(asked, o)
		} else {
			o.outcome = admission.Admitted
		}
	}
	if len(asked) == 0 {
		return nil
	}
	reads := t.to.Versions(ctx, refsOf(asked))
	for i, o := range asked {
		o.outcome = admission.Predict(o.entry.Version, &reads[i])
		o.floor = reads[i].Entry.Version
	}
	return failure(reads)
}

func (t *target) isOld(e *kv.Entry) bool {
	return t.threshold != nil && e.Version.Time < t.threshold(t.m.partitionOf(e.Key))
}

func (t *target) traitsOf(o *offer) traits {
	var has traits
	if t.isOld(o.entry) {
		has |= old
	}
	if o.outcome == admission.Evicted && t.m.expendable(&rejection{*o.entry, o.floor}) {
		has |= expendable
	}
	return has
}

// rewriteAll performs rewrite and its variants, as far as the target's limit allows.
func (t *target) rewriteAll(ctx context.Context, offers []*offer) {
	var rounds errgroup.Group
	rounds.SetLimit(restampsAtOnce)
	for _, o := range offers {
		if t.rewrites != nil && t.rewrites.Add(-1) < 0 {
			break
		}
		rounds.Go(func() error {
			if t.rewrite(ctx, o) {
				o.state = admission.Resolved
			}
			return nil
		})
	}
	_ = rounds.Wait()
}

// rewrite reports whether it has resolved the offer.
func (t *target) rewrite(ctx context.Context, o *offer) bool {
	unverifiable, err := t.m.restamp(ctx, o.entry.Key)
	if !unverifiable {
		return err == nil
	}
	if o.action == rewriteOrStore {
		states, err := t.exempt.Deliver(ctx, []kv.Entry{*o.entry})
		return err == nil && states[0] != admission.Pending
	}
	return o.action == rewriteOrSkip
}

func entriesOf(offers []*offer) []kv.Entry {
	entries := make([]kv.Entry, len(offers))
	for i, o := range offers {
		entries[i] = *o.entry
	}
	return entries
}

func refsOf(offers []*offer) []kv.Ref {
	refs := make([]kv.Ref, len(offers))
	for i, o := range offers {
		refs[i] = kv.Ref{Key: o.entry.Key, Version: o.entry.Version}
	}
	return refs
}
