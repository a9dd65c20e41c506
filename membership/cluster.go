package membership

import "strings"

// A cluster ID is a random string chosen at bootstrap. After a forced removal of members, it is followed by a
// dot and the cluster's generation.

// anyGeneration is the suffix in the cluster ID of a joining node, which has no generation yet.
const anyGeneration = ".*"

// Newcomer returns the cluster ID that a node announces while it is joining the given cluster. The result
// matches every generation of that cluster; see [SameCluster].
func Newcomer(cluster string) string { return family(cluster) + anyGeneration }

func family(cluster string) string {
	base, _, _ := strings.Cut(cluster, ".")
	return base
}

// SameCluster reports whether nodes with the cluster IDs a and b may gossip with each other. Members need equal
// IDs, including the generation, a suffix that changes with each forced removal. A joining node (see
// [Newcomer]) matches any generation of its cluster. The empty ID of a node without a cluster matches only
// itself.
func SameCluster(a, b string) bool {
	if a == b {
		return true
	}
	eitherIsJoining := strings.HasSuffix(a, anyGeneration) || strings.HasSuffix(b, anyGeneration)
	return eitherIsJoining && family(a) == family(b)
}

// isAdmitted reports whether a node with this identity has been admitted to its cluster.
func isAdmitted(cluster string) bool {
	return cluster != "" && !strings.HasSuffix(cluster, anyGeneration)
}
