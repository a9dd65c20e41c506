package origin

import (
	"time"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/quorum"
)

// A read from fewer than a majority of the replicas may be stale, and should work while the others are down. An
// executor needs a majority. So if it does not answer, such a read returns the value that the key's claim holds.

// staleAfter is how long those reads wait for the executor.
const staleAfter = time.Second

// mayBeStale reports whether an operation is a read from fewer than a majority.
func (d *Diverter) mayBeStale(op *kv.Op) bool {
	if op.Verb != kv.Get || op.Need <= 0 || op.Need == kv.All || op.If != nil {
		return false
	}
	r := d.cfg.Node.Ring()
	return r != nil && op.Need < quorum.Majority(r.Copies())
}

// claimsSuffice reports whether the claims that a key's operations have found can answer them all.
func (d *Diverter) claimsSuffice(ops []kv.Op, results []kv.Result, k *keyOps) bool {
	for _, i := range k.indexes {
		if !d.mayBeStale(&ops[i]) || results[i].Err != nil {
			return false
		}
		found, isClaim := claim.Parse(&results[i].Entry)
		if !isClaim || collection.TreeOf(&found.Entry) != 0 {
			return false
		}
	}
	return true
}

// answerFromClaims replaces the claims in a key's results with the entries that they hold.
func (d *Diverter) answerFromClaims(results []kv.Result, k *keyOps) {
	for _, i := range k.indexes {
		r := &results[i]
		found, _ := claim.Parse(&r.Entry)
		if found.Entry.Live(d.cfg.Node.Now()) {
			r.Entry = found.Entry
		} else {
			*r = kv.Result{Receipt: r.Receipt, Err: kv.ErrNotFound}
		}
	}
	k.err = nil
}
