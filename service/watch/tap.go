package watch

import (
	"context"

	"github.com/thunderdb/thunderdb/kv"
)

// Tap receives the hints of a scope as they arrive: with repetitions, possibly ahead of their commit, and
// without the expiries of keys. Its methods run under the hub's lock, so they must neither block nor call the hub.
type Tap interface {
	// Hinted reports that a stored key may have got a version, which is zero if it is unknown. The hint
	// stands for no value newer than lastValue.
	Hinted(key []byte, version, lastValue kv.Version)
	// Lost reports that hints may be missing. If ended is set, no more will follow.
	Lost(ended bool)
}

// Tap subscribes to the hints of a scope, and returns once all reachable members send them. They end with ctx.
func (h *Hub) Tap(ctx context.Context, scope Scope, tap Tap) error {
	w, err := h.Watch(ctx, Options{Scope: scope, tap: tap})
	if err == nil {
		context.AfterFunc(ctx, w.Close)
	}
	return err
}

// passToTaps gives a hint to the taps of its key, and reports whether a watcher needs the key read.
func (s *session) passToTaps(h *hint) (watched bool) {
	if s.taps == 0 {
		return s.watchers.contains(h.Key)
	}
	for same := range s.watchers.match(h.Key) {
		for w := range same {
			switch {
			case w.tap == nil:
				watched = true
			case h.FieldExpired:
				w.tap.Hinted(h.Key, kv.Version{}, anyValue)
			case !h.Unchanged || !h.Version.IsZero():
				w.tap.Hinted(h.Key, h.Version, h.lastValue())
			}
		}
	}
	return watched
}

// loseIf records that hints may have been lost.
func (s *session) loseIf(lost bool) {
	if !lost {
		return
	}
	s.behind = true
	s.each(func(w *Watcher) {
		if w.tap != nil {
			w.tap.Lost(false)
		}
	})
}

func onlyTaps(watchers map[*Watcher]struct{}) bool {
	for w := range watchers {
		if w.tap == nil {
			return false
		}
	}
	return true
}
