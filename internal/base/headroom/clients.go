package headroom

import "errors"

// ErrForClients is the reason why a rebalance stops although the store still accepts writes.
var ErrForClients = errors.New("the remaining space is kept for clients' writes")

// ForClients returns how many bytes of a store a rebalance leaves free for clients' writes.
func ForClients(total int64) int64 { return min(total/20, 1<<30) }
