package main

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/backup"
	"github.com/thunderdb/thunderdb/client"
)

// chooseBackup returns the backup that --cluster and --at select, and all backups of its cluster.
func chooseBackup(ctx context.Context, c *client.Client, all []*backup.Backup, cluster string, at time.Time) (*backup.Backup, []*backup.Backup, error) {
	if _, err := backup.Choose(all, at); err != nil && cluster == "" {
		return nil, nil, err // no choice of cluster would help
	}
	if cluster == "" && len(backup.Clusters(all)) > 1 {
		ring, err := c.Ring(ctx)
		if err != nil {
			return nil, nil, fmt.Errorf("identify this cluster: %w\n%w", err, ambiguousSource(all))
		}
		cluster = defaultSource(all, ring.Cluster, at)
		if cluster == "" {
			return nil, nil, fmt.Errorf("this cluster (%s) has no backup that qualifies, and %w", ring.Cluster, ambiguousSource(all))
		}
	}
	if cluster != "" {
		all = backup.OfCluster(all, cluster)
		if len(backup.Clusters(all)) == 0 {
			return nil, nil, fmt.Errorf("no backups of cluster %q; `thunderdb backups` lists the IDs%s", cluster, unreadableNote(all))
		}
	}
	b, err := backup.Choose(all, at)
	return b, all, err
}

// backupName matches the name of a backup. Unlike a time, it tells apart backups of the same second.
var backupName = regexp.MustCompile(`^\d{8}T\d{6}\.\d{6}Z$`)

// findBackup returns the backup with a name, and the backups up to it. If cluster is not "", only its backups count.
func findBackup(all []*backup.Backup, cluster, name string) (*backup.Backup, []*backup.Backup, error) {
	if cluster != "" {
		all = backup.OfCluster(all, cluster)
	}
	i := slices.IndexFunc(all, func(b *backup.Backup) bool { return b.Name == name })
	if i < 0 {
		return nil, nil, fmt.Errorf("found no backup %s; `thunderdb backups` lists the names and clusters", name)
	}
	if all[i].Fault != "" {
		return nil, nil, fmt.Errorf("backup %s cannot be restored: %s", name, all[i].Fault)
	}
	return all[i], all[:i+1], nil
}

// defaultSource returns the cluster to restore from when several share a target: the connected one,
// self, if it had a backup by the time at. Otherwise it returns "", and the user has to choose.
func defaultSource(all []*backup.Backup, self string, at time.Time) string {
	for _, b := range backup.OfCluster(all, self) {
		if b.Cluster != "" && (at.IsZero() || !b.Ended.After(at)) {
			return self
		}
	}
	return ""
}

// originWarning returns a line of warning unless the backup is of the connected cluster.
func originWarning(ctx context.Context, c *client.Client, b *backup.Backup) string {
	ring, err := c.Ring(ctx)
	switch {
	case err != nil:
		return "warning: this cluster could not be identified, so the backup may be of another cluster\n"
	case len(backup.OfCluster([]*backup.Backup{b}, ring.Cluster)) == 0:
		return fmt.Sprintf("warning: the backup is of another cluster; this one is %s\n", ring.Cluster)
	}
	return ""
}

// checkNoOtherHasRecords returns an error for an empty backup if the user may expect another of the target's.
func checkNoOtherHasRecords(all []*backup.Backup, empty *backup.Backup) error {
	mayHaveRecords := func(b *backup.Backup) bool {
		return b.Name != empty.Name && !b.Unfinished() && (b.Records() > 0 || b.Fault != "")
	}
	if !slices.ContainsFunc(all, mayHaveRecords) {
		return nil
	}
	choices := ""
	if len(backup.Clusters(all)) > 1 {
		choices = "\nSelect another cluster's with --cluster:" + clusterChoices(all)
	}
	return fmt.Errorf("the newest backup has nothing to restore, but the target has others; `thunderdb backups` lists them. "+
		"If the empty one is right, pass --at %s%s%s", empty.Name, choices, unreadableNote(all))
}

// unreadableNote returns a further line about the newest backup whose cluster is unknown, or "".
func unreadableNote(all []*backup.Backup) string {
	for _, b := range slices.Backward(all) {
		if b.Cluster == "" && !b.Unfinished() {
			return fmt.Sprintf("\nBackup %s cannot be read: %s", b.Name, b.Fault)
		}
	}
	return ""
}

func ambiguousSource(all []*backup.Backup) error {
	return fmt.Errorf("the target holds backups of several clusters; select one with --cluster:%s%s", clusterChoices(all), unreadableNote(all))
}

// clusterChoices returns a further line for each cluster.
func clusterChoices(all []*backup.Backup) string {
	newest := map[string]string{}
	for _, b := range all {
		newest[b.ClusterID()] = b.Name
	}
	var choices strings.Builder
	for _, id := range backup.Clusters(all) {
		fmt.Fprintf(&choices, "\n  %s (newest backup %s)", id, newest[id])
	}
	return choices.String()
}
