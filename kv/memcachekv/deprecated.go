package memcachekv

import "context"

// Forget is the former name of [Store.Truncate].
//
// Deprecated: Use [Store.Truncate].
func (st *Store) Forget(ctx context.Context) error { return st.Truncate(ctx) }
