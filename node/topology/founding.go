package topology

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/membership"
	"github.com/thunderdb/thunderdb/ring"
)

// A cluster must be founded only once. But the founder may lose its store, and still have
// the setting that lets it found one. So its seeds decide. For Config.FoundingWait, a majority
// of them and of itself has to be up, in no cluster, and to have this node for a seed. A
// living cluster has a majority that knows it, and a node that does not answer may know one.
// If several nodes are about to found a cluster, the first by name does. If one of them falls
// silent, it may have done so, and the others wait for it; see membership/candidates.go.
//
// A majority of the seeds means little if they come from a DNS name that does not list all nodes
// yet: each node would be a majority of what it sees. So the founder also waits until it sees
// Config.Expect nodes. Without that setting, it waits much longer for a name with few addresses.

// noticeAfter is how much longer than FoundingWait a node looks for a cluster before it says
// why it has none.
const noticeAfter = 2 * time.Second

// prepare finds out whether this node is about to found a cluster, and tells the pool. If it
// stays without a cluster, it logs why.
func (d *driver) prepare(view *membership.View) {
	self, _ := view.Find(d.cfg.Name)
	if d.State() != nil || self.Cluster != "" {
		d.founding = time.Time{}
		return
	}
	d.noteListing(view)
	err := d.unfounded(&self, view)
	switch {
	case err != nil:
		d.founding = time.Time{}
		if time.Since(d.began) >= d.cfg.FoundingWait+noticeAfter && d.complaints.Allow("unfounded") {
			d.logger.Warn("this node has not joined a cluster yet", "reason", err)
		}
	case d.founding.IsZero():
		d.founding = time.Now()
	}
	d.complain("cannot announce the bootstrap", d.pool.Update(func(f *membership.NodeMeta) {
		f.Founding = err == nil && f.Cluster == ""
	}))
}

// found writes version 1 if it is this node's turn.
func (d *driver) found(ctx context.Context, view *membership.View) {
	if d.founding.IsZero() || time.Since(d.founding) < d.cfg.FoundingWait {
		return
	}
	self, _ := view.Find(d.cfg.Name)
	if !majorityConfirms(&self, view) {
		return
	}
	for _, n := range view.Nodes() {
		if n.Founding && n.Name < d.cfg.Name && up(n) {
			return
		}
	}
	record := ring.Record{
		Version:    1,
		Cluster:    draw(8),
		Partitions: d.cfg.Partitions,
		Replicas:   d.cfg.Replicas,
		Layout:     firstLayout(view),
		Members:    []ring.Member{{Name: d.cfg.Name, Storage: d.cfg.Storage, Weight: max(1, self.Weight), Zone: self.Zone}},
		Cache:      d.cfg.Cache,
	}
	d.logger.Info("bootstrapping a cluster", "cluster", record.Cluster, "layout", record.Layout)
	err := d.update(ctx, func(h *hardState) error {
		if h.hi() > 0 {
			return nil // it has learned of a ring meanwhile
		}
		h.Records, h.Read = []ring.Record{record}, 1
		h.raise(Progress{Ack: 1, Sync: 1, Done: 1})
		return nil
	})
	if err != nil {
		d.logger.Error("cannot bootstrap a cluster", "error", err)
	}
}

// majorityConfirms reports whether a majority of the seeds knows that this node is about to found a cluster.
func majorityConfirms(self *membership.Node, view *membership.View) bool {
	seeds := slices.Clone(view.Seeds())
	for i := range seeds {
		if slices.Contains(view.Network().Unconfirmed, seeds[i].Addr) {
			seeds[i].Boot = 0 // The census counts it as silent.
		}
	}
	confirmed, others := census(self, view.WithSeeds(seeds))
	return confirmed > len(others)
}

// forsaken returns ErrForsaken if this node holds nothing, and has met no member for long. It
// has to forget what it was told of the ring then. If all members have lost their stores, it
// would keep the others from founding a new cluster. If they were given up by force, it
// belongs to those who go on.
func (d *driver) forsaken(view *membership.View) error {
	if d.cfg.FoundingWait == 0 || d.leaving.Load() || d.meetsMember(view) {
		d.lonely = time.Time{}
		return nil
	}
	if d.lonely.IsZero() {
		d.lonely = time.Now()
	}
	if time.Since(d.lonely) < 2*d.cfg.FoundingWait {
		return nil
	}
	return ErrForsaken
}

// meetsMember reports whether this node is a member, or sees one that is up and not
// Overtaken. A node that knows no cluster misses none.
func (d *driver) meetsMember(view *membership.View) bool {
	s := d.State()
	if s == nil {
		self, _ := view.Find(d.cfg.Name)
		return self.Cluster == "" || len(d.survey(nil, view).ahead) > 0
	}
	return s.holds() || s.Overtaken == "" && len(d.survey(s, view).others) > 0
}
