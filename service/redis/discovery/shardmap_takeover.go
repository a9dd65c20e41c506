package discovery

import (
	"time"
)

const (
	// A node gets its shard back when it has been healthy for minHold. That time doubles, up to maxHold, whenever
	// the node fails within stableAfter of getting it back.
	minHold     = 2 * time.Second
	maxHold     = time.Minute
	stableAfter = 5 * time.Minute
)

// takeover applies rule 2. Its zero value has not seen the previous node serve: a node that is still
// starting has had no clients, and gets its shard when it is ready.
type takeover struct {
	node string
	boot uint64

	active    bool          // This node has the shard.
	hold      time.Duration // The other must be healthy for this long.
	unhealthy time.Time     // It was last seen failed or slow at this time.
	returned  time.Time     // It last got the shard back at this time.
}

// observe returns the name of the previous node if this one keeps its shard, and otherwise "".
func (t *takeover) observe(previous *ClusterNode, selfSlow bool, now time.Time) string {
	if previous.Name != t.node {
		*t = takeover{}
		if previous.Serving {
			*t = takeover{node: previous.Name, boot: previous.Boot}
		}
		return ""
	}
	switch {
	case !previous.Serving, previous.Boot != t.boot:
		t.boot = previous.Boot
		t.fail(now)
	case previous.Slow && !selfSlow:
		t.unhealthy = now
	case t.active && previous.Heard.Sub(t.unhealthy) >= t.hold:
		t.active = false
		t.returned = now
	}
	if t.active {
		return t.node
	}
	return ""
}

func (t *takeover) fail(now time.Time) {
	t.unhealthy = now
	if t.active {
		return
	}
	t.active = true
	if now.Sub(t.returned) < stableAfter {
		t.hold = min(2*t.hold, maxHold)
	} else {
		t.hold = minHold
	}
}
