package keyhash

import "github.com/cespare/xxhash/v2"

// This file maps keys to the locks that they share at a coordinator. Batches of writes run concurrently only if
// they have no stripe in common. Only speed depends on nodes agreeing about the mapping.

// Stripes is the number of stripes.
const Stripes = 4096

// Classes is the number of classes of keys. A key's class is its hash modulo Classes, and so also its partition modulo
// Classes, if that divides the number of partitions. Keys of different classes share no stripe.
const Classes = 4

// Stripe returns a stored key's stripe. Except for the key's class, it uses the upper bits of the key's hash, because the
// lower ones choose its partition.
func Stripe(key []byte) uint16 {
	hash := xxhash.Sum64(key)
	spread := hash >> 32 % Stripes
	return uint16(spread - spread%Classes + hash%Classes)
}
