package netdiag

import "fmt"

// Split is evidence that one cluster has become two: a node without seeds has restarted empty, and has
// created a cluster before a call from its former cluster reached it.
type Split struct {
	// FirstNode is the name of the node that both clusters claim.
	FirstNode string `json:"first_node"`
	// Node and Addr are the name and gossip address of a node in the other cluster.
	Node string `json:"node"`
	Addr string `json:"addr"`
	// Cluster is the ID of the other cluster.
	Cluster string `json:"cluster"`
}

// Describe returns the problem and its remedy.
func (s Split) Describe() (what, do string) {
	what = fmt.Sprintf("the cluster is split: %s restarted empty and did not rejoin, so %s (%s) belongs to another cluster, %s, with separate keys and locks",
		s.FirstNode, s.Node, s.Addr, s.Cluster)
	do = fmt.Sprintf("Send all clients to one cluster, and copy the keys that it lacks with `thunderdb export` and `thunderdb import`. "+
		"Then restart the other cluster's nodes with empty stores of the same kind (--store) and --join. "+
		"If the clusters are meant to be separate, give %s another --gossip address.", s.FirstNode)
	return what, do
}
