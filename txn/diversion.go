package txn

import (
	"context"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/format"
)

// Plain writes bypass the executor, so they could invalidate a transaction on many keys again and again. This file
// diverts them to the executor for a while. That can fail, for example if a key gets another coordinator, so the
// transaction is validated as usual, and the errors of a diversion are ignored.

const (
	// A batch diverts the writes of its keys once they have invalidated maxInvalidated attempts. With up to fewKeys
	// keys, it suffices that the batch claims each one that changes.
	maxInvalidated = 2
	fewKeys        = 4
	// diversionPerKey lengthens the diversion of many keys, whose renewal takes longer.
	diversionPerKey = 100 * time.Microsecond
	// diversionRenewals is how often a diversion is renewed within its duration.
	diversionRenewals = 3
)

// attemptCounter counts distinct attempts.
type attemptCounter struct {
	count int
	last  uint64
}

func (c *attemptCounter) add(attempt uint64) {
	if attempt != c.last {
		c.last = attempt
		c.count++
	}
}

// divertIfStarving diverts the writes of all keys of the attempt if plain writes keep invalidating the batch.
func (b *batch) divertIfStarving(ctx context.Context) {
	if b.invalidated.count < maxInvalidated || len(b.keys) <= fewKeys {
		return
	}
	names := make([]string, len(b.keys))
	for i, k := range b.keys {
		names[i] = k.Name()
		if !b.e.isHome(k.Entry.Key) {
			b.contend(names[i])
		}
	}
	b.l.store.DoAll(ctx, claim.Diversions(names, claim.MinDiversion))
}

// isHome reports whether the diverted writes of a key come to this executor even if it has no claim on the key.
func (e *executor) isHome(key []byte) bool {
	return e.l.homes.Of(format.GroupOfStored(key)) == e.at.number
}

// divert diverts the writes of some keys, and keeps renewing that until ctx ends.
func (g *background) divert(ctx context.Context, names []string) {
	duration := claim.MinDiversion + time.Duration(len(names))*diversionPerKey
	if g.bypassed {
		duration *= 2
	}
	var took time.Duration
	renew := func() {
		duration = min(max(duration, 2*diversionRenewals*took), claim.MaxDiversion)
		began := time.Now()
		g.e.l.store.DoAll(ctx, claim.Diversions(names, duration))
		took = time.Since(began)
	}
	renew()
	if took > duration/diversionRenewals { // The diversion of the first keys could end before its renewal.
		renew()
	}
	g.e.helpers.Go(func() {
		for ctx.Err() == nil && sleep.For(ctx, duration/diversionRenewals-took) {
			renew()
		}
	})
}
