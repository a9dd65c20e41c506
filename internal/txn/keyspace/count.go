package keyspace

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/txn/format"
	"github.com/thunderdb/thunderdb/internal/txn/origin"
	"github.com/thunderdb/thunderdb/internal/txn/storage"
	"github.com/thunderdb/thunderdb/node"
)

// Claims is an executor's answer to format.CountProgram.
type Claims struct {
	// Exact is set if the executor knows all claims of its journal.
	Exact bool
	// Missing and Expiring count, by database, the claims that stand for a missing key and for one with a TTL.
	Missing, Expiring [namespace.Internal + 1]int
}

// Encode returns the answer, which leaves out the internal keys.
func (c *Claims) Encode() []byte {
	var e format.Encoder
	e.Bool(c.Exact)
	for db := range namespace.Databases {
		e.Int(c.Missing[db])
		e.Int(c.Expiring[db])
	}
	return e
}

// report is the answers of all executors, one after another. known is set if all have answered.
type report struct {
	answers []byte
	known   bool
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
	answers := make([][]byte, len(running))
	errs := make([]error, len(running))
	client.Each(running, func(i int, o *origin.Origin) {
		answers[i], errs[i] = o.Do(ctx, origin.Request{Program: format.CountProgram})
	})
	return report{answers: slices.Concat(answers...), known: errors.Join(errs...) == nil}
}

// CorrectCounts calls count, and corrects its result. Stores count each claim as a key without a TTL. The
// correction is exact if the executors report the same before and after the count.
func CorrectCounts(ctx context.Context, store *storage.Store, client *origin.Client, count func() ([]node.KeyCount, error)) ([]node.KeyCount, error) {
	before := askExecutors(ctx, store, client)
	counts, err := count()
	if noClaims := before.known && before.answers == nil; err != nil || noClaims {
		return counts, err
	}
	var after report
	if before.known {
		after = askExecutors(ctx, store, client)
	}
	if after.known && !bytes.Equal(before.answers, after.answers) { // on a quiet cluster, a write-back has overlapped the count
		if again, err := count(); err == nil {
			counts = again
			before = after
			after = askExecutors(ctx, store, client)
		}
	}

	exact := after.known && bytes.Equal(before.answers, after.answers)
	for d := format.Decode(after.answers); d.More(); {
		if !d.Bool() {
			exact = false
		}
		for db := range namespace.Databases {
			missing := int64(d.Uint())
			expiring := int64(d.Uint())
			if db < len(counts) {
				counts[db].Keys = max(0, counts[db].Keys-missing)
				counts[db].Expiring += expiring
			}
		}
	}
	for db := range counts {
		counts[db].Agreed = counts[db].Agreed && exact
	}
	return counts, nil
}
