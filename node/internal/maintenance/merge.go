package maintenance

import (
	"context"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/node/internal/antientropy"
	"github.com/thunderdb/thunderdb/node/topology"
)

// merge reconciles those of partitions that this node holds with their other replicas after a
// recovery, in both directions and without the pacing of anti-entropy.
func (m *Maintenance) merge(ctx context.Context, s *topology.State, partitions []int) error {
	peers := map[uint64]*source{}
	for _, p := range partitions {
		for _, at := range s.Ring.Replicas(p) {
			if at != s.Self && s.Ring.Holds(p, s.Self) {
				add(peers, &s.Ring.Members()[at], p)
			}
		}
	}
	var errs []error
	for _, with := range peers {
		local := m.newTarget(forMerge, m.Replica.Local(false), nil)
		remote := m.handoffTarget(s, with.member)
		for _, way := range [][2]antientropy.Replica{{local, remote}, {remote, local}} {
			moved, err := antientropy.Pull(ctx, way[0], way[1], with.partitions, m.options)
			m.spread(ctx, moved.Refused, true)
			if err == nil && len(moved.Done) < len(with.partitions) {
				err = fmt.Errorf("merged %d of %d partitions with %s", len(moved.Done), len(with.partitions), with.member.Name)
			}
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
