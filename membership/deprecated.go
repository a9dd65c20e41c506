package membership

// Facts is the former name of [NodeMeta].
//
// Deprecated: Use [NodeMeta].
type Facts = NodeMeta

// Keepsake is the former name of [PeerStore].
//
// Deprecated: Use [PeerStore].
type Keepsake = PeerStore

// mirrorFacts makes Facts and NodeMeta equal in each node. NodeMeta wins if both are set.
func mirrorFacts(nodes []Node) {
	for i := range nodes {
		n := &nodes[i]
		if n.NodeMeta == (NodeMeta{}) {
			n.NodeMeta = n.Facts
		}
		n.Facts = n.NodeMeta
	}
}
