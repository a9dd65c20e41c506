package maintenance

import (
	"sync"
	"time"
)

// HintStall describes a member that is up but does not accept its hints.
type HintStall struct {
	Member string
	Since  time.Time // time of the first attempt that has not succeeded
	Err    error     // error of the last attempt; nil while the first is in progress
}

// hintStalls tracks the deliveries that have not succeeded. It is safe for concurrent use.
type hintStalls struct {
	mu       sync.Mutex // guards byTarget
	byTarget map[uint64]HintStall
}

// pending records a delivery that starts, or that has failed with err.
func (h *hintStalls) pending(target uint64, name string, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	stall, known := h.byTarget[target]
	if !known {
		stall = HintStall{Member: name, Since: time.Now()}
	}
	if err != nil {
		stall.Err = err
	}
	if h.byTarget == nil {
		h.byTarget = map[uint64]HintStall{}
	}
	h.byTarget[target] = stall
}

// clear records that a target has accepted hints, or is not expected to.
func (h *hintStalls) clear(target uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	delete(h.byTarget, target)
}

// HintStall returns the delivery that has been unsuccessful for longest, if there is one.
func (m *Maintenance) HintStall() (longest HintStall, ok bool) {
	m.stalls.mu.Lock()
	defer m.stalls.mu.Unlock()
	for _, target := range m.hints.Targets() {
		stall, known := m.stalls.byTarget[target]
		if known && (!ok || stall.Since.Before(longest.Since)) {
			longest = stall
			ok = true
		}
	}
	return longest, ok
}
