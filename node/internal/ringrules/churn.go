package ringrules

// This file tells the routine failures of a large cluster from an outage. Some members of such a
// cluster are always down, so nothing may wait for all of them to be up at the same time.

// IsRoutineChurn reports whether at most 2 % of the members are down. Below 50 members, that means none.
func IsRoutineChurn(down, members int) bool { return 50*down <= members }
