package membership

import "strings"

// A cluster goes by an identity: what its founder drew, and behind a dot, once
// members were given up by force, its generation.

// anyGeneration stands behind the dot for a node that is on its way into a cluster:
// it has no generation of its own yet.
const anyGeneration = ".*"

// Newcomer returns what a node goes by that is to join a cluster, in whichever
// generation that is.
func Newcomer(cluster string) string { return family(cluster) + anyGeneration }

func family(cluster string) string {
	base, _, _ := strings.Cut(cluster, ".")
	return base
}

// SameCluster reports whether nodes that go by these identities may know of each
// other: members of one generation of a cluster, and those who are to join it. Nodes
// that know no cluster yet, "", are among themselves.
func SameCluster(a, b string) bool {
	return a == b || family(a) == family(b) && (strings.HasSuffix(a, anyGeneration) || strings.HasSuffix(b, anyGeneration))
}

// isAdmitted reports whether a node with this identity has been admitted to its cluster.
func isAdmitted(cluster string) bool {
	return cluster != "" && !strings.HasSuffix(cluster, anyGeneration)
}
