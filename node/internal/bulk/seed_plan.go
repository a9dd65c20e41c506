package bulk

import (
	"context"
	"slices"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/node/internal/member"
	"github.com/thunderdb/thunderdb/node/topology"
)

// A node says by gossip that it has a file. No cluster is created beside it until it has checked that file, so a
// refused one leaves no closed cluster behind.

// seedOffer describes a file that has passed its check.
type seedOffer struct {
	ID      string `json:"id"`
	Records int64  `json:"records"`
}

// Announce tells the other nodes if this one has a file.
func (s *Seeder) Announce() error {
	if !s.File.Awaited() {
		return nil
	}
	return s.Self.Pool.Update(func(own *membership.NodeMeta) { own.HasData = true })
}

// CheckCreate is a topology.Config.CheckCreate. It saves the plan of the new cluster.
func (s *Seeder) CheckCreate(ctx context.Context) error {
	s.wouldCreate.Store(true)
	if s.Self.Keeper.Leftovers() != topology.NoLeftovers {
		return nil // A recovery keeps the marks of the cluster that it recovers.
	}
	var owners []string // This node is first, so that it loads a file which others have too.
	if s.File.Awaited() {
		owners = append(owners, s.Self.Name)
	}
	for _, seen := range s.Self.Pool.View().Nodes() {
		if seen.HasData && seen.Status != membership.Down && seen.Name != s.Self.Name {
			owners = append(owners, seen.Name)
		}
	}
	offers := s.askForOffers(ctx, owners)
	var turns []nodeFile
	for _, name := range owners {
		offer := offers[name]
		if offer == nil {
			return topology.ErrPostponed
		}
		isPlanned := slices.ContainsFunc(turns, func(turn nodeFile) bool { return turn.file == offer.ID })
		if offer.Records > 0 && !isPlanned {
			turns = append(turns, nodeFile{name, offer.ID})
		}
	}
	return s.Log.setPlan(ctx, newPlan(turns))
}

// askForOffers returns the offers of the nodes that have checked their files and answer, by name.
func (s *Seeder) askForOffers(ctx context.Context, owners []string) map[string]*seedOffer {
	offers := map[string]*seedOffer{s.Self.Name: s.offer.Load()}
	if !slices.ContainsFunc(owners, func(name string) bool { return name != s.Self.Name }) {
		return offers
	}
	answers, _, _ := member.AskAll(ctx, s.Self, seedQuestion, seedMarks{}) // A failure shows as a missing offer.
	for name, answer := range answers {
		offers[name] = answer.Offer
	}
	return offers
}

// checkForNewCluster makes this node's offer if it may become part of a new cluster. It returns the error of the seed's
// check only if the node is about to. One that is alone may still be called by a cluster that has loaded the file with an
// earlier release, and so does not need it to pass.
func (s *Seeder) checkForNewCluster(seed Seed) error {
	hasCluster := func(n membership.Node) bool { return n.Cluster != "" && n.Status != membership.Down }
	mayJoinOthers := !s.Self.Pool.Joined() || slices.ContainsFunc(s.Self.Pool.View().Nodes(), hasCluster)
	if mayJoinOthers && !s.wouldCreate.Load() {
		return nil
	}
	records, err := seed.Check()
	if err == nil {
		s.offer.Store(&seedOffer{ID: seed.ID, Records: records})
		return nil
	}
	nodes := s.Self.Pool.View().Nodes() // The check may have taken long.
	isInNewGroup := len(nodes) > 1 && !slices.ContainsFunc(nodes, hasCluster)
	if isInNewGroup || s.wouldCreate.Load() {
		return err
	}
	return nil
}

// mayPlanAlone reports whether this node is the only member of a cluster without initial data.
func (s *Seeder) mayPlanAlone() bool {
	if !s.isOnlyMember() {
		return false
	}
	marks := s.Log.snapshot()
	return !marks.isClosed() && !marks.hasFiles() && !marks[unrecordedKey].Done
}

func (s *Seeder) isOnlyMember() bool {
	return slices.Equal(member.Names(s.Self.Keeper.State()), []string{s.Self.Name})
}

// planAlone treats a single node that has never stored a key like a new cluster. That is a node which was first started
// without its file, or an embedded one that has created its cluster just before it was given a seed.
func (s *Seeder) planAlone(ctx context.Context, seed Seed) error {
	if !s.mayPlanAlone() {
		return nil
	}
	isUnused, err := s.IsUnused(ctx)
	if err != nil || !isUnused {
		return err
	}
	records, err := seed.Check()
	if err != nil || records == 0 || !s.isOnlyMember() { // A node may have joined during the check.
		return err
	}
	return s.Log.setPlan(ctx, newPlan([]nodeFile{{s.Self.Name, seed.ID}}))
}
