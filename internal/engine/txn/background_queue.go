package txn

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/base/work"
)

// Runs on many keys make their locked attempts one after another if they have a key in common. Otherwise each step of
// one would wait for the locks of the next, and so would the other writers of those keys. Safety does not depend on
// this queue.

// maxQueuedKeys keeps larger runs out of the queue, because those behind them could time out.
const maxQueuedKeys = 16 * maxKeys

// isQueued reports whether a locked attempt on so many keys waits in the queue.
func isQueued(keys int) bool { return keys > maxKeys && keys <= maxQueuedKeys }

// queuePlace is a run's place in the queue.
type queuePlace struct {
	keys []string
	// left is closed when the run leaves the queue.
	left chan struct{}
}

// awaitEarlierRuns joins the queue, and waits for the runs ahead. A run keeps its place after a conflict.
func (g *background) awaitEarlierRuns(keys []string) error {
	if !isQueued(len(keys)) {
		return nil
	}
	defer g.noteWait(time.Now())
	var ahead []*queuePlace
	if err := g.callIfActive(func() { ahead = g.joinQueue(keys) }); err != nil {
		return err
	}
	for _, earlier := range ahead {
		select {
		case <-earlier.left:
		case <-g.expired:
			return work.ErrDeadline
		}
	}
	return nil
}

// joinQueue returns the places that the run must wait for. It runs on the executor's goroutine.
func (g *background) joinQueue(keys []string) (ahead []*queuePlace) {
	if g.place != nil {
		return nil
	}
	g.place = &queuePlace{keys: keys, left: make(chan struct{})}
	last := g.e.backgrounds.lastInQueue
	seen := map[*queuePlace]bool{}
	for _, key := range keys {
		if earlier := last[key]; earlier != nil && !seen[earlier] {
			seen[earlier] = true
			ahead = append(ahead, earlier)
		}
		last[key] = g.place
	}
	return ahead
}

// leaveQueue gives up the run's place, if it has one. It runs on the executor's goroutine.
func (g *background) leaveQueue() {
	if g.place == nil {
		return
	}
	last := g.e.backgrounds.lastInQueue
	for _, key := range g.place.keys {
		if last[key] == g.place {
			delete(last, key)
		}
	}
	close(g.place.left)
	g.place = nil
}

// overtakesQueue reports whether an attempt on many keys without locks would claim a key that a queued run needs.
func (g *background) overtakesQueue(key []byte) bool {
	return !g.locked && len(g.w.keys) > maxKeys && g.e.backgrounds.lastInQueue[string(key)] != nil
}
