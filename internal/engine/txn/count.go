package txn

import (
	"bytes"
	"context"

	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/node"
)

// CorrectCounts implements [node.TransactionLayer]. Stores count each claim as a key without a TTL.
// The correction is exact if the executor reports the same before and after the count.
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
	d := Decode(after)
	exact := d.Bool() && known && bytes.Equal(before, after)
	for db := range counts {
		c := &counts[db]
		c.Keys, c.Expiring, c.Agreed = max(0, c.Keys-int64(d.Uint())), c.Expiring+int64(d.Uint()), c.Agreed && exact
	}
	return counts, nil
}

// corrections returns the answer of countClaims, or nil if there are no claims.
func (l *Layer) corrections(ctx context.Context) (answer []byte, known bool) {
	h, err := l.readHead(ctx)
	if err == nil && h.unclean {
		answer, err = l.Do(ctx, Request{Program: countProgram})
	}
	return answer, err == nil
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
			tx.Entry(key) // validates the claim, or completes its release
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
	answer.Bool(e.leftovers.none() && exact)
	for db := range namespace.Databases {
		answer.Int(missing[db])
		answer.Int(expiring[db])
	}
	return answer, nil
}
