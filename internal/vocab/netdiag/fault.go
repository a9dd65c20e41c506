package netdiag

// Kind is the way in which a link between two running nodes fails. Its values travel between nodes.
type Kind string

// The kinds of fault.
const (
	PeerAddress   Kind = "peer"          // From cannot use the peer address of To
	GossipAddress Kind = "gossip"        // From reaches the peer address of To, but not its gossip address
	OneWay        Kind = "one-way"       // From gets the UDP packets of To, but reaches none of its addresses
	LargePackets  Kind = "large-packets" // small messages from From reach To, but large ones do not
	NoUDP         Kind = "udp"           // TCP works, but no UDP packet from From reaches To
)

// Fault is a link between two running nodes that does not work.
type Fault struct {
	Kind Kind   `json:"kind"`
	From string `json:"from"`
	To   string `json:"to"`
	// Addr is the address that To announces, and Outcome what happens there.
	Addr    string  `json:"addr,omitempty"`
	Outcome Outcome `json:"outcome,omitempty"`
	// Reverse says that the packets of To reach From.
	Reverse bool `json:"reverse,omitempty"`
	// Loopback says that the peer listener of To is bound to a loopback address.
	Loopback bool `json:"loopback,omitempty"`
}

// Report is what one node has found wrong with the network.
type Report struct {
	Faults     []Fault    `json:"faults,omitempty"`
	Mismatches []Mismatch `json:"mismatches,omitempty"`
	// Seeds are those that answer for another cluster or with another token, or that are not gossip addresses.
	Seeds  []Seed  `json:"seeds,omitempty"`
	Splits []Split `json:"splits,omitempty"`
	Move   Move    `json:"move,omitzero"`
}

// IsEmpty reports whether there is nothing to report.
func (r *Report) IsEmpty() bool {
	return len(r.Faults)+len(r.Mismatches)+len(r.Seeds)+len(r.Splits) == 0 && r.Move == Move{}
}

// OtherClusters returns the seeds that answer for another cluster. r may be nil.
func (r *Report) OtherClusters() (seeds []Seed) {
	if r == nil {
		return nil
	}
	for _, seed := range r.Seeds {
		if seed.Cluster != "" {
			seeds = append(seeds, seed)
		}
	}
	return seeds
}
