package netdiag

import "slices"

// Gossip is what a node's gossip pool has observed of the network. The node lists are sorted by name.
type Gossip struct {
	// Seeds has an element for each address of each seed, in the order of --join.
	Seeds []Seed
	// NoUDP names the nodes that answer probes over TCP, while none of their UDP packets arrive.
	NoUDP []string
	// OneWay names the nodes that answer no probe, although their UDP packets keep arriving.
	OneWay []string
	// Failed lists the nodes whose gossip address has failed the latest connection.
	Failed []FailedDial
	// Splits lists the nodes that were recently met on the other side of a split, sorted by address.
	Splits []Split
	// Move is zero unless this node's store has recently moved.
	Move Move
}

// FailedDial is a connection to a node's gossip address that has failed.
type FailedDial struct {
	Node    string
	Outcome Outcome
}

// Equal reports whether two observations are the same.
func (g *Gossip) Equal(o *Gossip) bool {
	return slices.Equal(g.Seeds, o.Seeds) && slices.Equal(g.NoUDP, o.NoUDP) &&
		slices.Equal(g.OneWay, o.OneWay) && slices.Equal(g.Failed, o.Failed) &&
		slices.Equal(g.Splits, o.Splits) && g.Move == o.Move
}
