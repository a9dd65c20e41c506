package peer

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A peer whose disk hangs for reads still sends heartbeats, takes writes and transfers cached values. So a read under
// [timelimit.WithPatience] counts only the bytes of a large reply on its own lane as progress.

// patience tracks how long a call may still wait. The zero value has no limit.
type patience struct {
	timelimit.Patience
	lane       *lane
	downloaded int64 // the lane's value at the last check
}

// patienceFor returns the patience of a call that has just been queued.
func patienceFor(ctx context.Context, p *pending) patience {
	if p.lane.id != ReplicaReads {
		return patience{}
	}
	limit := timelimit.PatienceOf(ctx)
	limit.Extend(timelimit.ForTransfer(p.size))
	return patience{Patience: limit, lane: p.lane, downloaded: p.lane.downloaded.Load()}
}

// isOverdueAfter records that the call has waited for another interval, and reports whether it must give up.
func (p *patience) isOverdueAfter(interval time.Duration) bool {
	if !p.IsLimited() {
		return false
	}
	if downloaded := p.lane.downloaded.Load(); downloaded != p.downloaded {
		p.downloaded = downloaded
		p.Restart()
		return false
	}
	return p.Spend(interval)
}
