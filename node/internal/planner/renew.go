package planner

// Renew asks for a version above After. If there is none yet, it repeats the newest one. That moves no data, so it
// needs no space and may overlap a rebalance.
type Renew struct{ After uint64 }

func (in Renew) plan(c *cluster) (Proposal, error) {
	if c.newest.Version() > in.After {
		return Proposal{}, nil
	}
	record, err := Next(c.Live, Change{})
	return Proposal{Record: record}, err
}
