package opkind

import "github.com/thunderdb/thunderdb/kv"

// Offer is what a proposer's own replica has answered to its promise. An Apply that carries one needs no prepare round; see
// node/internal/caspaxos. It travels as the operation's condition, which is part of the peer protocol.
type Offer struct {
	// Base is the version from which the entry was computed. It is zero for a key without an entry.
	Base kv.Version
	// BaseIsDead says that the base was deleted or had expired.
	BaseIsDead bool
	// PurgedBelow is the Version.Time below which the proposer knew that tombstones may have been purged.
	PurgedBelow uint64
}

// MakeOffer turns an Apply into an offer.
func MakeOffer(op *kv.Op, o Offer) {
	op.If = &kv.Condition{Match: []kv.Version{o.Base}, Tombstones: o.BaseIsDead, Since: int64(o.PurgedBelow)}
}

// IsOffer reports whether an operation is from [MakeOffer].
func IsOffer(op *kv.Op) bool { return op.Verb == kv.Apply && op.If != nil && len(op.If.Match) == 1 }

// OfferOf returns what was passed to [MakeOffer].
func OfferOf(op *kv.Op) Offer {
	return Offer{Base: op.If.Match[0], BaseIsDead: op.If.Tombstones, PurgedBelow: uint64(op.If.Since)}
}
