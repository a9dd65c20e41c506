package coordinator

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
)

// This file lets a read use a quorum without an entry that full stores keep on a minority.

// errUnrepairable marks the failure of a read repair that full stores have refused.
var errUnrepairable = errors.New("read repair refused by full stores")

// repairLacksSpace reports whether a read repair has failed because of full stores. They may have refused
// it, or be unable to take the write that would end a promise in its way.
func (n *Coordinator) repairLacksSpace(to *topology.ReplicaPlan, err error) bool {
	if !errors.Is(err, errPromised) {
		return errors.Is(err, errUnrepairable)
	}
	var full quorum.Mask
	for bit, m := range to.Members {
		if n.Space.MayRefuse(m.Storage, 0) {
			full = full.With(bit)
		}
	}
	return to.Write.Lost(full)
}

// findWithout reads a key from a quorum that excludes the holders of an entry that cannot be repaired.
// Any quorum gives a linearizable result: no read has returned that entry, or a quorum would hold it.
func (n *Coordinator) findWithout(
	ctx context.Context, s *topology.State, to topology.ReplicaPlan, op *kv.Op, dst []byte, holders quorum.Mask,
) (kv.Entry, kv.Receipt, error) {
	to.Read.Of &^= holders
	return n.findAmong(ctx, s, &to, op, dst)
}
