package txn

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/engine/txn/format"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// A shortcut is a sequence that only saves round trips between distant nodes. Its commands could run without an
// executor, so they must not depend on more than their keys do:
//
//  1. The journal has the same replicas as every key, all of them are healthy, and no store evicts or is low on space.
//  2. The executor has just answered, and this node has few requests in progress; see [Layer.Spare].
//  3. A shortcut is withdrawn if no executor has received it by the time its commands could have run separately.
//  4. After one that was refused, incomplete or as slow as that, the node takes none for a while.
//  5. The executor releases the claims that it takes for a shortcut before it replies; see [Tx.Borrow].
//  6. No client of any node has lately written with W below a majority. A write of a claimed key needs a majority.

const (
	minShortcutPatience = 50 * time.Millisecond
	// The pause of rule 4 is shortcutPauseFactor times as long as the time that was lost, up to maxShortcutPause.
	shortcutPauseFactor = 20
	maxShortcutPause    = 2 * time.Second
	// For minorityMemory after a minority write, a node sends a notice once per minorityNoticeEvery. Each starts a minorityPause.
	minorityMemory      = 25 * time.Hour // It covers daily jobs.
	minorityNoticeEvery = 10 * time.Second
	minorityPause       = 10 * time.Minute
)

// shortcuts is what a node knows about rules 1, 4 and 6.
type shortcuts struct {
	allowed     func() bool
	pausedUntil atomic.Pointer[time.Time]
	// minorityWrite holds a value while a write has yet to be announced.
	minorityWrite chan struct{}
}

// pause starts a pause, unless a longer one is in effect.
func (s *shortcuts) pause(length time.Duration) {
	until := time.Now().Add(length)
	for {
		current := s.pausedUntil.Load()
		if current != nil && current.After(until) {
			return
		}
		if s.pausedUntil.CompareAndSwap(current, &until) {
			return
		}
	}
}

// AllowShortcutsWhile gives the layer the check for rule 1. node.Node.Attach calls it.
func (l *Layer) AllowShortcutsWhile(allowed func() bool) { l.shortcuts.allowed = allowed }

// TakesShortcuts reports whether the nodes are distant, and rules 1, 4 and 6 allow a shortcut. l may be nil.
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
	l.shortcuts.pause(min(shortcutPauseFactor*lost, maxShortcutPause))
}

// noteConsistency applies rule 6 to a client's operation.
func (l *Layer) noteConsistency(op *kv.Op) {
	if op.Need <= 0 || !op.Verb.IsWrite() {
		return
	}
	r := l.node.Ring()
	if r == nil || op.Need >= quorum.Majority(r.Copies()) {
		return
	}
	if len(r.Members()) > r.Copies() { // Rule 1 already forbids shortcuts.
		return
	}
	select {
	case l.shortcuts.minorityWrite <- struct{}{}:
	default:
	}
}

// announceMinorityWrites sends the notices of rule 6 to all members, until ctx ends.
func (l *Layer) announceMinorityWrites(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.shortcuts.minorityWrite:
		}
		if l.Distant() {
			l.cfg.Logger.Info("a client has written with W below a majority, so short pipelines take more round trips until such writes stop",
				"for", minorityMemory)
		}
		l.repeatMinorityNotice(ctx)
	}
}

// repeatMinorityNotice returns minorityMemory after the last write. Members may miss a notice, or restart.
func (l *Layer) repeatMinorityNotice(ctx context.Context) {
	for lastWrite := time.Now(); time.Since(lastWrite) < minorityMemory; {
		if r := l.node.Ring(); l.RunsSequences() && r != nil && len(r.Members()) <= r.Copies() {
			l.members.AskAll(ctx, []byte{format.MinorityWriteMessage})
		}
		if !sleep.For(ctx, minorityNoticeEvery) {
			return
		}
		select {
		case <-l.shortcuts.minorityWrite:
			lastWrite = time.Now()
		default:
		}
	}
}
