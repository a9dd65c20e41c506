package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
)

// chooseBackup returns the backup that --cluster and --at select, and all backups of its cluster.
func chooseBackup(ctx context.Context, c *client.Client, from backup.Target, cluster string, at time.Time) (*backup.Backup, []*backup.Backup, error) {
	all, err := backup.List(ctx, from)
	if err != nil {
		return nil, nil, err
	}
	if _, err := backup.Choose(all, at); err != nil && cluster == "" {
		return nil, nil, err // no choice of cluster would help
	}
	if cluster == "" && len(backup.Clusters(all)) > 1 {
		ring, err := c.Ring(ctx)
		if err != nil {
			return nil, nil, fmt.Errorf("identify this cluster: %w\n%w", err, ambiguousSource(all))
		}
		if cluster = defaultSource(all, ring.Cluster, at); cluster == "" {
			return nil, nil, ambiguousSource(all)
		}
	}
	if cluster != "" {
		if all = backup.OfCluster(all, cluster); len(backup.Clusters(all)) == 0 {
			return nil, nil, fmt.Errorf("no backups of cluster %q; `thunderdb backups` lists the IDs", cluster)
		}
	}
	b, err := backup.Choose(all, at)
	return b, all, err
}

// defaultSource returns the cluster to restore from when several share a target, or "" if the user
// has to choose. It is the connected cluster, self, if that had a backup by the time at. Otherwise
// it is the only cluster that had one, provided that its backups stopped before any other's began:
// that is a lost predecessor, not a neighbor.
func defaultSource(all []*backup.Backup, self string, at time.Time) string {
	known := slices.DeleteFunc(slices.Clone(all), func(b *backup.Backup) bool { return b.Cluster == "" })
	early := slices.DeleteFunc(slices.Clone(known), func(b *backup.Backup) bool { return !at.IsZero() && b.Ended.After(at) })
	if len(backup.OfCluster(early, self)) > 0 {
		return self
	}
	if ids := backup.Clusters(early); len(ids) == 1 {
		if theirs := backup.OfCluster(known, ids[0]); slices.Equal(theirs, known[:len(theirs)]) {
			return ids[0]
		}
	}
	return ""
}

func ambiguousSource(all []*backup.Backup) error {
	newest := map[string]string{}
	for _, b := range all {
		newest[b.ClusterID()] = b.Name
	}
	var choices strings.Builder
	for _, id := range backup.Clusters(all) {
		fmt.Fprintf(&choices, "\n  %s (newest backup %s)", id, newest[id])
	}
	return fmt.Errorf("the target holds backups of several clusters; select one with --cluster:%s", &choices)
}
