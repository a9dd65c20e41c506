package tracking

import (
	"container/heap"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

// expiring is a heap of the tracked keys that have a TTL, by their expiry. One timer serves all of them.
type expiring []*entry

func (h expiring) Len() int           { return len(h) }
func (h expiring) Less(i, j int) bool { return h[i].expires < h[j].expires }

func (h expiring) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].position = int32(i)
	h[j].position = int32(j)
}

func (h *expiring) Push(x any) {
	e := x.(*entry)
	e.position = int32(len(*h))
	*h = append(*h, e)
}

func (h *expiring) Pop() any {
	last := len(*h) - 1
	e := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return e
}

// expireAt invalidates a key once a time has passed.
func (t *Tracker) expireAt(e *entry, at int64) {
	e.expires = at
	heap.Push(&t.expiring, e)
	if e.position == 0 {
		t.setTimer()
	}
}

func (t *Tracker) cancelExpiry(e *entry) {
	if e.expires == 0 {
		return
	}
	heap.Remove(&t.expiring, int(e.position))
	if len(t.expiring) == 0 {
		t.expiring = nil
		t.timer.Stop()
	}
}

// setTimer makes the timer fire after the first expiry.
func (t *Tracker) setTimer() {
	wait := time.Duration(min(t.expiring[0].expires-t.cfg.Now()+1, time.Hour.Milliseconds())) * time.Millisecond
	if t.timer == nil {
		t.timer = time.AfterFunc(wait, t.expire)
		return
	}
	t.timer.Reset(wait)
}

func (t *Tracker) expire() {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.cfg.Now()
	for len(t.expiring) > 0 && t.expiring[0].expires < now {
		t.invalidate(t.expiring[0], kv.Version{})
	}
	if len(t.expiring) > 0 {
		t.setTimer()
	}
}
