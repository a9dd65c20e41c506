package sizing

import "errors"

// ErrKeptForClients is the reason why a rebalance stops although the store still accepts writes.
var ErrKeptForClients = errors.New("the remaining space is kept for clients' writes")

// KeptForClients returns how many bytes of a store a rebalance leaves free for clients' writes.
func KeptForClients(total int64) int64 { return min(total/20, 1<<30) }
