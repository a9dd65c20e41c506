// Package stripe maps keys to the locks that they share at a coordinator. Batches of writes run concurrently only if
// they have no stripe in common. Only speed depends on nodes agreeing about the mapping.
package stripe

import "github.com/cespare/xxhash/v2"

// Count is the number of stripes.
const Count = 4096

// Of returns a stored key's stripe. It uses the upper bits of the key's hash, because the lower ones choose its partition.
func Of(key []byte) uint16 { return uint16(xxhash.Sum64(key) >> 32 % Count) }
