package txn

import (
	"context"
	"sync/atomic"
	"time"
)

// A shortcut is a sequence that only saves round trips between distant nodes. Its commands could run without an
// executor, so they must not depend on more than their keys do:
//
//  1. The journal has the same replicas as every key, all of them are healthy, and no store evicts or is low on space.
//  2. The executor has just answered, and this node has few requests in progress; see [Layer.Spare].
//  3. A shortcut is withdrawn if no executor has received it by the time its commands could have run separately.
//  4. After one that was refused, incomplete or as slow as that, the node takes none for a while.

const (
	minShortcutPatience = 50 * time.Millisecond
	// The pause of rule 4 is shortcutPauseFactor times as long as the time that was lost, up to maxShortcutPause.
	shortcutPauseFactor = 20
	maxShortcutPause    = 2 * time.Second
)

// shortcuts is what a node knows about rules 1 and 4.
type shortcuts struct {
	allowed     func() bool
	pausedUntil atomic.Pointer[time.Time]
}

// AllowShortcutsWhile gives the layer the check for rule 1. node.Node.Attach calls it.
func (l *Layer) AllowShortcutsWhile(allowed func() bool) { l.shortcuts.allowed = allowed }

// TakesShortcuts reports whether the nodes are distant, and rules 1 and 4 allow a shortcut. l may be nil.
func (l *Layer) TakesShortcuts() bool {
	if !l.Distant() || l.cfg.Lossy || l.shortcuts.allowed == nil {
		return false
	}
	if until := l.shortcuts.pausedUntil.Load(); until != nil && time.Now().Before(*until) {
		return false
	}
	return l.RunsSequences() && l.shortcuts.allowed()
}

// ReadyForShortcut applies rule 2 to a group's executor, which it may ask.
func (l *Layer) ReadyForShortcut(ctx context.Context, g Group) bool {
	began := time.Now()
	ready := l.Spare(ctx, g)
	if !ready {
		l.PauseShortcuts(time.Since(began))
	}
	return ready
}

// ShortcutPatience returns a generous estimate of how long some round trips of plain commands take.
func (l *Layer) ShortcutPatience(roundTrips int) time.Duration {
	each := l.node.Distance()
	if store, ok := l.node.Substrate.(interface{ WriteLatency() time.Duration }); ok {
		each += store.WriteLatency()
	}
	return max(minShortcutPatience, 2*time.Duration(roundTrips)*each)
}

// PauseShortcuts applies rule 4 after a shortcut has lost some time.
func (l *Layer) PauseShortcuts(lost time.Duration) {
	until := time.Now().Add(min(shortcutPauseFactor*lost, maxShortcutPause))
	if earlier := l.shortcuts.pausedUntil.Load(); earlier == nil || earlier.Before(until) {
		l.shortcuts.pausedUntil.Store(&until)
	}
}
