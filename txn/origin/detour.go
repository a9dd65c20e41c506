package origin

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A journal can be down while the keys of its requests are available. An origin then follows these rules:
//
//  1. The journal is down if its frames fail and a partial outage explains that. The origin keeps sending frames, and
//     the first answer ends that state.
//  2. A call takes a detour only if it cannot have committed. Package txnmodel/journals checks this rule.
//  3. The substitute is the lowest home that is available, so that nodes agree on it.
//  4. Once gossip confirms that the journal is down, a call without a detour fails, if rule 2 allows that.
//  5. A call that may have committed fails instead, with an unknown outcome, once frames have failed for stalledAfter.
//     Only its own journal could tell that outcome.
//
// In a total outage no detour can help, and frames would be sent until their calls time out. A call that times out
// during a frame has an unknown outcome. So new calls are refused before they are queued; see [Origin.checkQuorum].

// stalledAfter is how long frames fail before a journal counts as down although its head is available. A takeover also
// needs the journal's segments and the keys of its last commits, and the origin does not know those.
const stalledAfter = 2 * time.Second

// Detour says what a request does while its journal is down.
type Detour uint8

const (
	// Wait waits until the deadline, or fails like Fail by rule 4. A request that can block has no other choice.
	// Once it has blocked, it keeps waiting.
	Wait Detour = iota
	// Fail returns format.ErrJournalDown.
	Fail
	// Substitute tries another journal once, and otherwise returns format.ErrJournalDown.
	Substitute
	// SubstituteOrWait tries another journal once, and otherwise waits until the deadline.
	SubstituteOrWait
)

// checkQuorum returns an error if a new call should be refused because of a total outage. As for a plain write,
// gossip only decides whether to ask the replicas.
func (o *Origin) checkQuorum(ctx context.Context) error {
	outages := o.client.Outages
	if !outages.KnownDown(o.journal) || outages.Known().Partial() {
		return nil
	}
	if err := o.readStartKeys(ctx); err != nil {
		return format.NotApplied(fmt.Errorf("%w: %w", format.ErrNoQuorum, err))
	}
	return nil
}

// Down reports whether the journal is down by rule 1.
func (o *Origin) Down() bool { return o.down.Load() != nil }

// diagnose applies rule 1 after a frame has failed, and starts the detours.
func (o *Origin) diagnose(ctx context.Context) {
	view := o.findOutage(ctx)
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	o.down.Store(view)
	o.queue = slices.DeleteFunc(o.queue, o.detour)
	if view != nil && o.route.stalled() {
		o.queue = slices.DeleteFunc(o.queue, o.giveUp)
	}
}

// stalled reports whether frames have been failing for stalledAfter.
func (r *route) stalled() bool { return time.Since(r.failingSince) > timelimit.Of(stalledAfter) }

// giveUp applies rule 5, and reports whether the call has ended. The caller holds the mutex.
func (o *Origin) giveUp(c *Call) (ended bool) {
	waits := o.waitsForJournal(c) || c.detour == SubstituteOrWait
	if waits || !c.mayHaveCommitted() || o.calls[c.request.ID] != c {
		return false
	}
	o.fail(c, format.ErrNoQuorum)
	return true
}

func (c *Call) mayHaveCommitted() bool { return c.sends > 0 && !c.readOnly }

// findOutage returns the outage that keeps the journal down, or nil.
func (o *Origin) findOutage(ctx context.Context) *storage.OutageView {
	outages := o.client.Outages
	if needed := outages.MinFailures(); needed == 0 || o.route.failures < needed {
		return nil
	}
	stalled := o.route.stalled()
	if !stalled && o.readStartKeys(ctx) == nil { // Waiting for a probe would delay an ordinary takeover.
		return nil
	}
	view := outages.Probe(ctx)
	if view.Partial() && (stalled || !view.CanStart(o.journal)) {
		return &view
	}
	return nil
}

// readStartKeys returns an error unless the keys that an executor needs to start can be read, through any of their replicas.
func (o *Origin) readStartKeys(ctx context.Context) error {
	const timeout = 500 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(timeout))
	defer cancel()
	var reads []kv.Op
	for _, key := range storage.StartKeys(o.journal) {
		reads = append(reads, storage.GetOp(key))
	}
	for _, r := range o.client.Homes.Node.DoAll(ctx, reads) { // A Store would retry.
		if err := storage.ReadError(&r); err != nil {
			return err
		}
	}
	return nil
}

// detour moves a call to the substitute or fails it, if the journal is down and the call allows that. It reports
// whether the call has left. The caller holds the mutex.
func (o *Origin) detour(c *Call) (left bool) {
	view := o.down.Load()
	if view == nil || o.waitsForJournal(c) {
		return false
	}
	if c.mayHaveCommitted() || o.calls[c.request.ID] != c {
		return false
	}
	var next *Origin
	if c.detour == Substitute || c.detour == SubstituteOrWait {
		next = o.client.substitute(view)
	}
	fallback := Fail
	if c.detour == SubstituteOrWait {
		fallback = Wait
	}
	if next == nil && fallback == Wait {
		return false
	}
	if c.sends > 0 {
		o.abandoned = append(o.abandoned, c.request.ID)
	}
	if next == nil {
		c.err = &DownError{View: *view}
		o.end(c, format.Result{})
		return true
	}
	o.endDownload(c)
	delete(o.calls, c.request.ID)
	c.detour = fallback
	next.enqueue(c)
	return true
}

// waitsForJournal reports whether a call has no detour, and rule 4 does not end it. The caller holds the mutex.
func (o *Origin) waitsForJournal(c *Call) bool {
	return c.detour == Wait && (c.blocked || !o.client.Outages.KnownDown(o.journal))
}

// substitute applies rule 3, and returns nil if there is none. The caller holds the mutex.
func (c *Client) substitute(view *storage.OutageView) *Origin {
	if !c.Homes.Several {
		return nil
	}
	for _, j := range c.Homes.Placement().Homes {
		if !view.CanStart(j) {
			continue
		}
		if o := c.At(j); !o.Down() && !o.closed {
			return o
		}
	}
	return nil
}

// DownError is format.ErrJournalDown with the outage that has caused it.
type DownError struct{ View storage.OutageView }

func (*DownError) Error() string { return format.ErrJournalDown.Error() }
func (*DownError) Unwrap() error { return format.ErrJournalDown }
