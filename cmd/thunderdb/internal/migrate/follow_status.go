package migrate

import (
	"cmp"
	"time"
)

// Phase is what an import is doing. With several shards, it is the earliest phase of any.
type Phase int

// The phases, from earliest to latest.
const (
	Connecting Phase = iota // waiting for the source, or receiving its snapshot
	Loading                 // storing a snapshot
	Following               // applying writes
	Stopping                // restoring expiries
)

// FollowStatus describes the progress of an import.
type FollowStatus struct {
	Phase      Phase
	Keys       int64         // This many keys were loaded from snapshots.
	Writes     int64         // This process has applied this many commands.
	LagBytes   int64         // This much of the stream is not yet applied.
	Lag        time.Duration // The oldest command that is not yet applied has waited this long.
	LagUnknown error         // If it is set, the lag behind a master may be larger.
	Skipped    int64         // A finished import has left out this many keys and function libraries.
}

// Status returns the progress. It may be called at any time.
func (f *Follower) Status() FollowStatus {
	shards := *f.shards.Load()
	status := FollowStatus{Phase: Following, Writes: f.writes.Load(), Skipped: f.target.skipped.Load()}
	if len(shards) == 0 {
		status.Phase = Connecting
	}
	for _, s := range shards {
		status.Keys += s.loaded.Load()
		if !s.connected.Load() {
			status.Phase = Connecting
		}
		feed := s.latest.Load()
		p := s.progress.Load()
		switch {
		case feed == nil:
		case feed != p.feed:
			status.Phase = min(status.Phase, Loading)
			status.LagBytes += feed.end().Offset - feed.start.Offset
		default:
			received := feed.end().Offset
			unreceived, delay, unknown := s.head.Load().lag(received, time.Now())
			status.LagBytes += unreceived + max(0, received-p.applied.Offset)
			status.Lag = max(status.Lag, delay)
			status.LagUnknown = cmp.Or(status.LagUnknown, unknown)
		}
		if !p.oldest.IsZero() {
			status.Lag = max(status.Lag, time.Since(p.oldest))
		}
	}
	if f.stopping.Load() {
		status.Phase = Stopping
	}
	return status
}
