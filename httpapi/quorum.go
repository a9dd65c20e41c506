package httpapi

import "github.com/thunderdb/thunderdb/kv"

// checkQuorum returns an error if gossip shows that no operation can get the replicas that it needs, counted as in
// kv.Op.Need. A request calls it if it would otherwise fail only after a wait, or after status 200. The client can then
// safely send it to another node.
func (s *Server) checkQuorum(need int) error {
	current := s.node.Ring()
	exceedsHalf := current != nil && 2*need > current.Copies()
	needsMajority := need == 0 || need == kv.All || exceedsHalf
	if !needsMajority {
		return nil
	}
	return s.node.Reaches()
}
