package headroom

// ForClients returns how many bytes of a store a rebalance leaves free for clients' writes.
func ForClients(total int64) int64 { return min(total/20, 1<<30) }
