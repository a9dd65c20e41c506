package keyhash

import "github.com/cespare/xxhash/v2"

// This file maps keys to the locks that they share at a coordinator. Batches of writes run concurrently only if
// they have no stripe in common. Only speed depends on nodes agreeing about the mapping.

// Stripes is the number of stripes.
const Stripes = 4096

// Stripe returns a stored key's stripe. It uses the upper bits of the key's hash, because the lower ones choose its partition.
func Stripe(key []byte) uint16 { return uint16(xxhash.Sum64(key) >> 32 % Stripes) }
