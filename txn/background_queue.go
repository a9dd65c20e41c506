package txn

import (
	"cmp"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
)

// Runs on many keys make their locked attempts one after another if they have a key in common. Otherwise each step of
// one would wait for the locks of the next, and so would the other writers of those keys. Safety does not depend on
// this queue.

const (
	// maxQueuedKeys keeps larger runs out of the queue, because those behind them could time out.
	maxQueuedKeys = 16 * maxKeys
	// runOverhead is how many keys take as long as the round trips that every queued run makes.
	runOverhead = 3 * maxKeys
	// maxBacklog limits the keys of other runs for which a run asks for more time.
	maxBacklog = 32 * maxKeys
)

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
	if !isQueued(len(keys)) || g.locksRanges {
		return nil
	}
	defer g.noteWait(time.Now())
	var ahead []*queuePlace
	var needsTime error
	stopped := g.callIfActive(func() {
		if g.place != nil {
			return
		}
		needsTime = g.checkTime(len(keys) + g.backlog())
		if needsTime == nil {
			ahead = g.joinQueue(keys)
		}
	})
	if err := cmp.Or(stopped, needsTime); err != nil {
		return err
	}
	for _, earlier := range ahead {
		select {
		case <-earlier.left:
		case <-g.expired:
			return work.ErrDeadline
		}
	}
	g.task.SetUrgent(true) // The runs behind it are waiting.
	return nil
}

// backlog returns how much work is in the queue, as a number of keys. Any goroutine may call it.
func (g *background) backlog() int { return min(int(g.e.backgrounds.backlog.Load()), maxBacklog) }

// joinQueue returns the places that the run must wait for. It runs on the executor's goroutine.
func (g *background) joinQueue(keys []string) (ahead []*queuePlace) {
	g.e.backgrounds.backlog.Add(int64(len(keys) + runOverhead))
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
	g.e.backgrounds.backlog.Add(-int64(len(g.place.keys) + runOverhead))
	close(g.place.left)
	g.place = nil
}

// overtakesQueue reports whether an attempt on many keys without locks would claim a key that a queued run needs.
func (g *background) overtakesQueue(key []byte) bool {
	return !g.locked && len(g.w.keys) > maxKeys && g.e.backgrounds.lastInQueue[string(key)] != nil
}
