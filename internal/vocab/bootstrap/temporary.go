package bootstrap

import "strings"

// TemporaryPrefix starts the ID of a cluster that discards its data when it stops, as the demo does. A joining node
// learns the ID from its seed before it is admitted.
const TemporaryPrefix = "temporary-"

// IsTemporary reports whether the cluster with the given ID discards its data when it stops.
func IsTemporary(cluster string) bool { return strings.HasPrefix(cluster, TemporaryPrefix) }
