package backup

import (
	"slices"
	"strings"
)

// ClusterID returns the ID of the cluster that the backup was taken from, or "" if its manifest
// cannot be read. Unlike the name in the manifest, it does not change when members are force-removed.
func (b *Backup) ClusterID() string { return clusterIDOf(b.Cluster) }

// clusterIDOf returns a cluster's name without the suffix that force-removing members adds.
func clusterIDOf(cluster string) string {
	name, _, _ := strings.Cut(cluster, ".")
	return name
}

// Clusters returns the IDs of the clusters that the backups were taken from.
func Clusters(all []*Backup) (ids []string) {
	for _, b := range all {
		if id := b.ClusterID(); id != "" && !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids
}

// OfCluster returns the backups of the cluster with the given name or ID, and those whose cluster
// is unknown because their manifest cannot be read.
func OfCluster(all []*Backup, cluster string) []*Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b *Backup) bool {
		return b.Cluster != "" && b.ClusterID() != clusterIDOf(cluster)
	})
}
