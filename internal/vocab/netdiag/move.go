package netdiag

// Move says that a member has started with its store at another gossip address than before.
type Move struct {
	From string `json:"from"`
	To   string `json:"to"`
}

// The advice for a store that may be a copy. Neither ends with a period.
const (
	CopyAdvice = "For a test copy, use `thunderdb backup` and restore it into a new node"
	MoveAdvice = "No action is needed if the node was moved or got a new IP address. " +
		"If it runs on a copy of the data directory, stop it: it is a member of the original cluster, and its clients change that cluster's data. " +
		CopyAdvice
)
