package bulk

import (
	"errors"
	"fmt"
	"time"

	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

// seedProgress belongs to the load that a node is running.
type seedProgress struct {
	load    *Load
	records int64 // in the file
}

// percent returns the share of the records that are done. It is below 100, because the load has not ended.
func (p *seedProgress) percent() int {
	done := p.load.Stored() + p.load.Existing() + p.load.Failed()
	return int(min(99, 100*done/max(1, p.records)))
}

// isAwaited reports whether the node has a file that it may have to load. A member of a cluster that has its initial data
// knows the answer without reading the file or asking others, so its restarts take no longer than without one.
func (s *Seeder) isAwaited() bool {
	return s.File.Awaited() && s.Log.snapshot().mayLoad(s.Self.Name)
}

// Awaited implements node.Node.AwaitedData.
func (s *Seeder) Awaited() error {
	if !s.isAwaited() {
		return nil
	}
	reason := errors.New("its initial data is not loaded yet")
	if progress := s.progress.Load(); progress != nil {
		reason = fmt.Errorf("it is loading its initial data (%d%%)", progress.percent())
	}
	return member.NotReadyBecause(reason)
}

// HasData reports whether the node knows that the cluster has initial data, or may be about to.
func (s *Seeder) HasData() bool { return s.isAwaited() || s.Log.snapshot().hasData() }

// Annotate adds the state of the initial data to the node's report.
func (s *Seeder) Annotate(stats *health.Stats) {
	stats.InitialData = s.HasData()
	if report := s.File.Report(); report != nil {
		stats.DataFile = &health.DataFile{Path: report.Path, Outcome: string(report.Outcome)}
	}
	if started := s.Log.snapshot().partialSince(); started != 0 {
		stats.PartialData = time.UnixMilli(started)
	}
	if !s.isAwaited() {
		return
	}
	stats.DataLoad = &health.DataLoad{Undecided: s.Self.Keeper.State() == nil && !s.joinsToLoad.Load()}
	if stats.DataLoad.Undecided && s.joining.Load() != nil {
		stats.Waits = "it is checking its initial data"
	}
	if progress := s.progress.Load(); progress != nil {
		stats.DataLoad.Running = true
		stats.DataLoad.Percent = progress.percent()
	}
	if err := s.File.Failure(); err != nil {
		stats.DataLoad.Error = taskreport.Redact(err.Error())
	}
}
