package bulk

import (
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/node/health"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/internal/taskreport"
)

// seedProgress belongs to the load that a node is running.
type seedProgress struct {
	load    *Load
	records int64 // in the file
}

// percent returns the share of the records that are stored. It is below 100, because the load has not ended.
func (p *seedProgress) percent() int { return int(min(99, 100*p.load.Stored()/max(1, p.records))) }

// awaitsData reports whether the node knows of initial data that may be incomplete. A member of an open cluster
// knows the answer without reading its file or asking others, so its restarts take no longer than without one.
func (s *Seeder) awaitsData() bool {
	if s.Self.Keeper.State() == nil {
		return s.File.Awaited()
	}
	return (s.File.Awaited() && s.mayPlanAlone()) || s.Log.snapshot().isClosed() // In this order, a new plan leaves no gap.
}

// Awaited implements node.Node.AwaitedData.
func (s *Seeder) Awaited() error {
	if s.Self.Keeper.State() == nil && !s.File.Awaited() {
		// A request that waits for a ring must not be admitted to that of a closed cluster.
		if err := s.Self.Serves(); err != nil {
			return err
		}
	}
	if !s.awaitsData() {
		return nil
	}
	reason := errors.New("the cluster's initial data is not loaded yet; thunderdb status has details")
	if progress := s.progress.Load(); progress != nil {
		reason = fmt.Errorf("it is loading the cluster's initial data (%d%%)", progress.percent())
	}
	return member.NotReadyBecause(reason)
}

// HasData reports whether the node knows that the cluster has initial data, or may be about to.
func (s *Seeder) HasData() bool { return s.awaitsData() || s.Log.snapshot().hasFiles() }

// Annotate adds the state of the initial data to the node's report.
func (s *Seeder) Annotate(stats *health.Stats) {
	stats.InitialData = s.HasData()
	if path, isMissing := s.File.Missing(); isMissing {
		stats.DataFile = &health.DataFile{Path: path}
	}
	if !s.awaitsData() {
		return
	}
	load := &health.DataLoad{HasFile: s.File.Awaited(), Undecided: s.Self.Keeper.State() == nil, CanClear: s.canClear()}
	load.Checking = load.Undecided && s.offer.Load() == nil && !s.mayJoin.Load()
	stats.DataLoad = load
	if load.Undecided && s.joining.Load() != nil && !s.mayJoin.Load() {
		stats.Waits = "it is checking its initial data"
	}
	for _, turn := range s.Log.snapshot().turnsLeft() {
		load.Loaders = append(load.Loaders, turn.node)
	}
	if progress := s.progress.Load(); progress != nil {
		load.Running = true
		load.Percent = progress.percent()
	}
	if err := s.File.Failure(); err != nil {
		load.Error = taskreport.Redact(err.Error())
	}
}
