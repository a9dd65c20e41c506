package txn

import (
	"context"
)

// The executor's pool bounds every transaction. One above a base limit, which is that of release 85f0f7e,
// must also fit the other members, because any of them may have to receive it again or replay it.
const (
	baseArgBytes, baseWriteBytes, baseKeys = 32 << 20, 64 << 20, 100_000

	// maxArgBytes leaves space for other requests in a frame of the peer protocol, which has 64 MiB.
	maxArgBytes = 60 << 20
	// argCopies is how often arguments are in memory while a frame is received.
	argCopies = 4
	// keyCost is about the memory that a key takes in a background run, its merge and its write-back.
	keyCost = 2 << 10
)

// clusterLimit is what all members can take.
type clusterLimit struct {
	capacity int    // the least work memory for one request
	reason   string // for errors
}

func (l *Layer) clusterLimit(ctx context.Context) *clusterLimit {
	if !l.cfg.Upgraded() {
		return legacyLimit
	}
	least := l.cfg.Memory.Capacity()
	for _, answer := range l.tellAll(ctx, []byte{capacityMessage}) {
		if answer.More() {
			least = min(least, answer.Int())
		}
	}
	return &clusterLimit{least, "the limit for the member with the least memory"}
}

// checkArgs returns an error if a request's arguments are too large to send.
func (l *Layer) checkArgs(ctx context.Context, size int) error {
	if size <= baseArgBytes {
		return nil
	}
	if size > maxArgBytes {
		return tooLarge("its arguments exceed the limit of %d MiB for a message between nodes", maxArgBytes>>20)
	}
	if all := l.clusterLimit(ctx); size > all.capacity/argCopies {
		return tooLarge("its arguments exceed the limit of %d MiB, %s", max(baseArgBytes, all.capacity/argCopies)>>20, all.reason)
	}
	return nil
}

// checkSize aborts a run that uses too many keys or writes too much.
func (tx *Tx) checkSize() {
	u := &tx.used
	if u.keys <= baseKeys && u.written <= baseWriteBytes || tx.err != nil || tx.merges != nil {
		return
	}
	if tx.limit == nil {
		tx.limit = tx.w.l.clusterLimit(tx.ctx)
	}
	switch keys, bytes := max(baseKeys, tx.limit.capacity/keyCost), max(baseWriteBytes, tx.limit.capacity); {
	case u.keys > keys:
		tx.Abort(tooLarge("it uses more than %d keys, %s", keys, tx.limit.reason))
	case u.written > bytes:
		tx.Abort(tooLarge("it writes more than %d MiB, %s", bytes>>20, tx.limit.reason))
	}
}
