package node

// Passed returns up to when a majority of the clocks allows expired data to be removed, in Unix milliseconds.
func (s Substrate) Passed() int64 { return s.n.clock.Passed() }
