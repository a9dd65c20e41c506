package opkind

import (
	"encoding/binary"

	"github.com/thunderdb/thunderdb/kv"
)

// Invite lets the replica with a storage ID answer a Promise or Withdraw although the key's partition is damaged there.
// The IDs travel as the operation's value.
func Invite(op *kv.Op, storage uint64) { op.Value = binary.BigEndian.AppendUint64(op.Value, storage) }

// Invited returns the storage IDs that were passed to [Invite].
func Invited(op *kv.Op) (storages []uint64) {
	const size = 8
	for rest := op.Value; len(rest) >= size; rest = rest[size:] {
		storages = append(storages, binary.BigEndian.Uint64(rest))
	}
	return storages
}
