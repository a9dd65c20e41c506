package txn

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/node"
)

// CorrectCounts implements [node.TransactionLayer]. Stores count each claim as a key without a TTL.
// The correction is exact if the executors report the same before and after the count.
func (l *Layer) CorrectCounts(ctx context.Context, count func() ([]node.KeyCount, error)) ([]node.KeyCount, error) {
	if l.node.Enabled(false) != nil {
		return count()
	}
	before, known := l.corrections(ctx)
	counts, err := count()
	if err != nil || known && before == nil {
		return counts, err
	}
	var after []byte
	if known {
		after, known = l.corrections(ctx)
	}
	if known && !bytes.Equal(before, after) { // on a quiet cluster, a write-back has overlapped the count
		if again, err := count(); err == nil {
			counts, before = again, after
			after, known = l.corrections(ctx)
		}
	}
	exact := known && bytes.Equal(before, after)
	for d := Decode(after); d.More(); {
		exact = d.Bool() && exact
		for db := range namespace.Databases {
			if missing, expiring := int64(d.Uint()), int64(d.Uint()); db < len(counts) {
				counts[db].Keys, counts[db].Expiring = max(0, counts[db].Keys-missing), counts[db].Expiring+expiring
			}
		}
	}
	for db := range counts {
		counts[db].Agreed = counts[db].Agreed && exact
	}
	return counts, nil
}

// corrections returns the answers of countClaims, one after another, or nil if there are no claims.
func (l *Layer) corrections(ctx context.Context) (answer []byte, known bool) {
	running, err := l.runningJournals(ctx, 0)
	answers, errs := make([][]byte, len(running)), make([]error, len(running))
	each(running, func(i int, at *endpoint) { answers[i], errs[i] = at.do(ctx, Request{Program: countProgram}) })
	return slices.Concat(answers...), err == nil && errors.Join(errs...) == nil
}

// countClaims answers whether it knows all claims, and for each database how many stand for a missing
// key and for one with a TTL.
func countClaims(tx *Tx, _ [][]byte) ([]byte, error) {
	const maxChecked = 10_000 // beyond that the cluster is not quiet, and estimates suffice
	e := tx.b.e
	var keys [][]byte
	for _, s := range e.cache.keys {
		if s.held() && (s.current().Deleted || s.current().Expires != 0) {
			keys = append(keys, s.entry.Key)
		}
	}
	exact := len(keys) <= maxChecked
	for i := 0; i < len(keys) && exact; i++ {
		tx.Prefetch(keys[i])
	}
	var missing, expiring [namespace.Internal + 1]int
	for _, key := range keys {
		if exact && !e.backgrounds.frozen(key, nil) {
			tx.localKey(key) // validates the claim, or completes its release
		}
		if s := e.cache.keys[string(key)]; s == nil || !s.held() {
			continue
		} else if !s.current().Live(tx.Now()) {
			missing[namespace.Of(key)]++
		} else {
			expiring[namespace.Of(key)]++
		}
	}
	var answer Encoder
	answer.Bool(e.leftovers.none() && len(e.migration.pulls) == 0 && exact)
	for db := range namespace.Databases {
		answer.Int(missing[db])
		answer.Int(expiring[db])
	}
	return answer, nil
}
