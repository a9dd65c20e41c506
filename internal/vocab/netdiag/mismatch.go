package netdiag

// Mismatch is a known node that counts as down, although something answers at its gossip address: a node that
// cannot share a cluster with the observer. Such an answer is not authenticated, so it may be another node's.
type Mismatch struct {
	Node string `json:"node"`
	// Outcome is OtherKey or OtherVersion.
	Outcome Outcome `json:"outcome"`
}
