package feature

// summaries lists what users gain with each level.
var summaries = [Supported + 1][]string{
	1: {"transactions", "collections", "scripts", "watches", "databases other than 0", "eviction"},
	2: {"field TTLs", "geo commands", "client-side caching", "large values and transactions"},
	3: {"atomic MSET/MGET/DEL", "the grouped layout", "cancelling a rebalance", "bypassing slow nodes"},
}

// Above names the main features of this build that need more than the given level.
func Above(level Level) []string {
	var names []string
	for l := level + 1; l <= Supported; l++ {
		names = append(names, summaries[l]...)
	}
	return names
}
