package migrate

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// uptimePrecision is the error of Server.Started.
const uptimePrecision = 2 * time.Second

// origin says which master a shard's copy came from, and how much of that master's stream it has. Unlike the
// checkpoint, it is kept until the copy is deleted. It is zero if the shard has no complete copy.
type origin struct {
	Position
	Addr, RunID string
	Seen        time.Time // The master was running at this time.
}

func originField(shard int) string { return "origin:" + itoa(shard) }

func (o origin) save(shard int) op {
	return setState(originField(shard), fmt.Sprintf("%q %d %q %q %d", o.ID, o.Offset, o.Addr, o.RunID, o.Seen.Unix()))
}

// dropOrigin marks a shard's copy as replaceable.
func dropOrigin(shard int) op { return dropState(originField(shard), checkpointField(shard)) }

func (s state) origin(shard int) (o origin) {
	var seen int64
	if _, err := fmt.Sscanf(s[originField(shard)], "%q %d %q %q %d", &o.ID, &o.Offset, &o.Addr, &o.RunID, &seen); err != nil {
		return origin{Position: s.checkpoint(shard).Position} // Release d0a25a59 stores only the checkpoint.
	}
	o.Seen = time.Unix(seen, 0)
	return o
}

// origins returns the origins of the shards that have a complete copy.
func (s state) origins() (all []origin) {
	for shard := range int(s.number(fieldShards)) {
		if o := s.origin(shard); o.ID != "" {
			all = append(all, o)
		}
	}
	return all
}

// copied reports whether all shards have loaded their snapshots, so that clients could use the cluster.
func (s state) copied() bool {
	shards := int(s.number(fieldShards))
	return shards > 0 && len(s.origins()) == shards
}

// continuedBy reports whether a server's data descends from the copied data, so that its snapshot may replace
// the copy. That includes a promoted replica that has missed its master's last writes, because the application
// has gone on without them.
func (o origin) continuedBy(s Server) bool {
	switch o.ID {
	case s.Head.ID:
		return true
	case s.Previous.ID:
		// A master that restarts from an old RDB file reports the same IDs as a promoted replica.
		promoted := s.Addr != o.Addr && s.Started.Before(o.Seen.Add(uptimePrecision))
		return promoted || s.Previous.Offset >= o.Offset
	}
	// A master changes its replication ID when it frees its backlog.
	return s.RunID != "" && s.RunID == o.RunID && s.Head.Offset >= o.Offset
}

// continuedBy reports whether the masters of a layout still have the data of all copied shards.
func (s state) continuedBy(layout string, masters []Server) bool {
	origins := s.origins()
	continued := 0
	for _, o := range origins {
		stillMaster := slices.ContainsFunc(masters, func(m Server) bool { return m.Addr == o.Addr })
		if slices.ContainsFunc(masters, o.continuedBy) {
			continued++
		} else if stillMaster || layout == s[fieldLayout] { // Otherwise, resharding has removed the shard.
			return false
		}
	}
	return continued > 0 || len(origins) == 0
}

// identify describes the master of each shard.
func (f *Follower) identify(ctx context.Context, topology Topology) (masters []Server, err error) {
	for _, addr := range topology.Masters {
		master, err := f.source.Identify(ctx, addr)
		if err != nil {
			return nil, err
		}
		masters = append(masters, master)
	}
	return masters, nil
}
