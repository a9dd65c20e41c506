package sweep

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/txn/format"
	"github.com/thunderdb/thunderdb/txn/storage"
)

// A store with summaries has an index of its claims. If a majority of each partition's replicas answers from that
// index, the sweeper has seen every claim that a listing of all keys would show.

const (
	// An answer starts no further partition after claimsAtOnce keys, or after claimsPatience.
	claimsAtOnce   = 256
	claimsPatience = 200 * time.Millisecond
	// firstIndexRetry is when a listing first tries the indexes again. The pause then doubles.
	firstIndexRetry = time.Second
)

// isStrayClaim reports whether a stored entry is a claim of an executor before an epoch of a journal.
func isStrayClaim(e *kv.Entry, j claim.Journal, epoch uint64) bool {
	c, claimed := claim.Parse(e)
	return claimed && !c.ID.Foreign(j) && c.ID.Epoch < epoch
}

// Member is the node that answers a format.ClaimsMessage.
type Member interface {
	Name() string
	// Ring returns nil if the node has none.
	Ring() *ring.Ring
}

// FindClaims answers a format.ClaimsMessage from a node's own store, which may be nil.
func FindClaims(ctx context.Context, n Member, store kv.Store, question *format.Decoder) []byte {
	version := question.Uint()
	journal := question.Journal()
	epoch := question.Uint()
	next := question.Int()
	summaries := derived.SummariesOf(store)
	r := n.Ring()
	if question.Err() != nil || next < 0 || summaries == nil || r == nil {
		return nil
	}
	var keys [][]byte
	collect := func(e *kv.Entry) bool {
		if isStrayClaim(e, journal, epoch) && namespace.Of(e.Key) != namespace.Internal {
			keys = append(keys, bytes.Clone(e.Key))
		}
		return true
	}
	self := r.Index(n.Name())
	for began := time.Now(); next < r.Partitions() && len(keys) < claimsAtOnce && time.Since(began) < claimsPatience; next++ {
		if !r.Holds(next, self) {
			continue
		}
		s, built := summaries.Summary(next)
		if !built || (s.Claims > 0 && summaries.Timed(ctx, next, collect) != nil) {
			return nil
		}
	}
	// These checks come last, because damage or a rebalance may have removed entries meanwhile.
	if control := damage.Of(store); control != nil && len(control.Gate().Closed()) > 0 {
		return nil
	}
	if current := n.Ring(); current == nil || current.Version() != version || r.Version() != version {
		return nil
	}
	var answer format.Encoder
	answer.Int(next)
	answer.List(keys)
	return answer
}

// releaseClientKeys releases the claims in all databases. It lists the keys only while too few indexes answer.
func (s *Sweeper) releaseClientKeys(ctx context.Context) storage.ScanResult {
	indexed := s.releaseIndexed(ctx)
	if indexed.Finished {
		return indexed
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	pause := firstIndexRetry
	retryAt := time.Now().Add(pause)
	listed := s.cfg.Store.Scan(ctx, node.ListRequest{DB: node.AllDatabases}, func(entries []node.Listed) error {
		if time.Now().After(retryAt) {
			indexed = s.releaseIndexed(ctx)
			pause *= 2
			retryAt = time.Now().Add(pause)
		}
		if indexed.Finished {
			stop()
			return nil
		}
		return s.releaseListed(ctx, entries)
	})
	if indexed.Finished {
		return indexed
	}
	return listed
}

// releaseIndexed releases the claims in the members' indexes. It is finished if enough members have answered.
func (s *Sweeper) releaseIndexed(ctx context.Context) (result storage.ScanResult) {
	r := s.cfg.Node.Ring()
	if r == nil {
		return result
	}
	up := s.cfg.Node.Members()
	answered := make([]bool, len(r.Members()))
	for i, m := range r.Members() {
		began := time.Now()
		if slices.Contains(up, m.Name) && s.releaseAt(ctx, r, m.Name) {
			answered[i] = true
			result.Took += time.Since(began)
		}
	}
	result.Finished = hasMajorities(r, answered)
	return result
}

// hasMajorities reports whether some members, by their index, include a majority of each partition's replicas.
func hasMajorities(r *ring.Ring, members []bool) bool {
	for p := range r.Partitions() {
		votes := 0
		for _, i := range r.Replicas(p) {
			if members[i] {
				votes++
			}
		}
		if votes < r.Majority(p) {
			return false
		}
	}
	return true
}

// releaseAt reports whether it has released all stray claims that a member holds.
func (s *Sweeper) releaseAt(ctx context.Context, r *ring.Ring, member string) bool {
	for from := 0; from < r.Partitions(); {
		question := format.Encoder{format.ClaimsMessage}
		question.Uint(r.Version())
		question.Uint(uint64(s.cfg.Journal))
		question.Uint(s.epoch)
		question.Int(from)
		answer := s.cfg.Members.AskInBackground(ctx, member, question)
		next := answer.Int()
		keys := answer.List()
		if answer.Err() != nil || next <= from || s.touch(ctx, keys) != nil {
			return false
		}
		from = next
	}
	return true
}

// releaseStagingKeys releases the claims on the parts of imports. A claim does not expire, and no client reads those keys.
func (s *Sweeper) releaseStagingKeys(ctx context.Context) storage.ScanResult {
	return s.cfg.Store.Scan(ctx, storage.InternalKeys(format.StagingPrefix, false), func(entries []node.Listed) error {
		return s.releaseListed(ctx, entries)
	})
}

// releaseListed touches those of the listed keys that earlier executors have claimed.
func (s *Sweeper) releaseListed(ctx context.Context, entries []node.Listed) error {
	var keys [][]byte
	for i := range entries {
		if isStrayClaim(&entries[i].Entry, s.cfg.Journal, s.epoch) {
			keys = append(keys, entries[i].Key)
		}
	}
	return s.touch(ctx, keys)
}

// touch makes the executor read keys, after which it releases their claims.
func (s *Sweeper) touch(ctx context.Context, keys [][]byte) error {
	for part := range slices.Chunk(keys, touchAtOnce) {
		if _, err := s.do(ctx, format.TouchProgram, part...); err != nil {
			return err
		}
	}
	return nil
}
