package node

// Passed returns a time, in Unix milliseconds, that a majority of the members' clocks have reached, or all
// reachable clocks if those are fewer. Data that has expired by then may be removed.
func (s Substrate) Passed() int64 { return s.n.clock.Passed() }
