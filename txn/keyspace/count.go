// Package keyspace makes operations on all keys agree with transactions: it corrects the stores' counts for claims, and
// pauses the journals other than 0.
package keyspace

import (
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/origin"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// manyClaims is the number of claims of missing keys that spoils an estimate. They are made and released while the
// stores count.
const manyClaims = 10_000

// Claims is an executor's answer to format.CountProgram.
type Claims struct {
	// Exact is set if the executor knows all claims of its journal.
	Exact bool
	// Missing and Expiring count, by database, the claims that stand for a missing key and for one with a TTL.
	Missing, Expiring [namespace.Internal + 1]int
	// Strays is set if an earlier executor may have left any number of claims.
	Strays bool
}

// Encode returns the answer, which leaves out the internal keys.
func (c *Claims) Encode() []byte {
	var e format.Encoder
	e.Bool(c.Exact)
	for db := range namespace.Databases {
		e.Int(c.Missing[db])
		e.Int(c.Expiring[db])
	}
	e.Bool(c.Strays)
	return e
}

func decodeClaims(answer []byte) Claims {
	d := format.Decode(answer)
	c := Claims{Exact: d.Bool()}
	for db := range namespace.Databases {
		c.Missing[db] = d.Int()
		c.Expiring[db] = d.Int()
	}
	c.Strays = d.Bool()
	return c
}

// report is the answers of all executors. known is set if all have answered.
type report struct {
	answers []Claims
	known   bool
}

// spoils reports whether a database's count may be far off because of claims.
func (r *report) spoils(db int) bool {
	return !r.known || slices.ContainsFunc(r.answers, func(c Claims) bool { return c.Strays || c.Missing[db] > manyClaims })
}

func askExecutors(ctx context.Context, store *storage.Store, client *origin.Client) report {
	registry, err := store.ReadRegistry(ctx)
	if err != nil {
		return report{}
	}
	running, err := store.Unresigned(ctx, registry.Started.With(0))
	if err != nil {
		return report{}
	}
	answers := make([]Claims, len(running))
	errs := make([]error, len(running))
	client.Each(running, func(i int, o *origin.Origin) {
		answer, err := o.Do(ctx, origin.Request{Program: format.CountProgram, Args: countArgs()})
		answers[i] = decodeClaims(answer)
		errs[i] = err
	})
	return report{answers: answers, known: errors.Join(errs...) == nil}
}

// CorrectCounts calls count, and corrects its result. Stores count each claim as a key without a TTL. The
// correction is exact if the executors report the same before and after the count.
func CorrectCounts(ctx context.Context, store *storage.Store, client *origin.Client, count func() ([]node.KeyCount, error)) ([]node.KeyCount, error) {
	before := askExecutors(ctx, store, client)
	counts, err := count()
	if noClaims := before.known && len(before.answers) == 0; err != nil || noClaims {
		return counts, err
	}
	var after report
	if before.known {
		after = askExecutors(ctx, store, client)
	}
	if after.known && !slices.Equal(before.answers, after.answers) { // on a quiet cluster, a write-back has overlapped the count
		if again, err := count(); err == nil {
			counts = again
			before = after
			after = askExecutors(ctx, store, client)
		}
	}

	exact := after.known && slices.Equal(before.answers, after.answers)
	for _, claims := range after.answers {
		exact = exact && claims.Exact
		for db := range min(len(counts), namespace.Databases) {
			counts[db].Keys = max(0, counts[db].Keys-int64(claims.Missing[db]))
			counts[db].Expiring += int64(claims.Expiring[db])
		}
	}
	for db := range counts {
		counts[db].Agreed = counts[db].Agreed && exact
		counts[db].Claimed = before.spoils(db) || after.spoils(db)
	}
	return counts, nil
}
