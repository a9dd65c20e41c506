package listing

import (
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node/internal/replica"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/topology"
)

const (
	scanMin   = 128              // the fewest entries requested from a member, but see entriesToAsk
	scanLeast = 32 << 10         // the fewest bytes requested from a member
	scanBytes = 2 * peer.MaxPage // requested from all members together
)

// scanned is the merged answer of the members to one scan.
type scanned struct {
	entries []peer.ScanEntry // the newest of each key before next and bound, by partition and key
	next    place
	bound   []byte // the earliest peer.ScanPage.Bound
	release func() // returns the entries' memory to the budget
}

// scanRequest is what a round asks of the members. Its Bytes are those of all members together.
type scanRequest struct {
	peer.ScanRequest
	hasSpan bool // Until comes from an estimate; see density.go.
}

// newScanRequest returns a request for about want entries and at most bytes, in all partitions from a place on.
func (ls *Lister) newScanRequest(s *topology.State, from place, l *listing, want, bytes int) scanRequest {
	ask := peer.ScanRequest{
		Ring: s.Version(), Read: s.Read.Version(),
		Partition: from.partition, From: from.key, Until: s.Ring.Partitions(),
		Values: l.Values,
		Limit:  ls.entriesToAsk(l, want, ls.quorums.Of(s.Read).Share),
		Bytes:  bytes,
		Ranges: l.ranges,
		Order:  l.Order,
	}
	l.filterByTime(&ask, ls.Now())
	if l.Since > 0 {
		ask.Limit = replica.ScanMax // most entries will not match
	}
	ask.Brief = mayBeBrief(l, &ask) && derived.KeyIndexOf(ls.Store) != nil // The other members probably have one too.
	return scanRequest{ScanRequest: ask}
}

// mayBeBrief reports whether the members can probably answer from a few records of their key indexes. An unsorted listing
// shows its size only in its first round.
func mayBeBrief(l *listing, ask *peer.ScanRequest) bool {
	isFirstRound := ask.Partition == 0 && len(ask.From) == 0
	switch {
	case !isFirstRound, l.Since != 0:
		return false
	case l.DB == int(namespace.Internal): // Internal keys are not in the index.
		return false
	case l.Order.Sorted():
		return ask.Limit <= peer.BriefEntries
	}
	return len(l.Prefix) > 0 || len(l.End) > 0
}

// entriesToAsk returns how many entries a member must examine so that about want of them are live. share is the part
// of all partitions that it holds.
func (ls *Lister) entriesToAsk(l *listing, want int, share float64) int {
	entries := min(replica.ScanMax, 5*want/4)
	switch {
	case l.Order.Sorted() && derived.KeyIndexOf(ls.Store) != nil:
		// The other members probably have an index too, so another round is cheap.
		if share == 1 {
			return entries
		}
		return min(entries, heldAmong(want, share))
	case l.Order.Sorted():
		return heldAmong(max(scanMin, entries), share)
	case l.Order == peer.ByPartition && want >= scanMin/4:
		return entries // Another round is only a seek, and asks for at least scanMin if this one finds nothing.
	}
	return max(scanMin, entries)
}

// heldAmong returns a bound that the keys of one member among so many rarely exceed: their mean and three standard deviations.
func heldAmong(keys int, share float64) int {
	mean := share * float64(keys)
	return min(keys, int(math.Ceil(mean+3*math.Sqrt(mean*(1-share)))))
}

// scanMembers runs one round. On success, the caller must call the result's release function.
func (ls *Lister) scanMembers(ctx context.Context, s *topology.State, l *listing, ask scanRequest) (scanned, error) {
	plan := ls.plan(s.Read, ask)
	size := plan.memory()
	if err := ls.Memory.Acquire(ctx, size); err != nil {
		return scanned{}, fmt.Errorf("list keys: %w: %w", peer.ErrOverloaded, err)
	}
	out, err := ls.scanByPlan(ctx, s, l, plan)
	if errors.Is(err, errValuesMissing) {
		repeated := *plan // Late calls may still use the first plan.
		repeated.valuesOnce = false
		out, err = ls.scanByPlan(ctx, s, l, &repeated)
	}
	out.release = func() { ls.Memory.Release(size) }
	if err != nil {
		out.release()
	}
	return out, err
}

// scanByPlan asks the members, and merges their answers.
func (ls *Lister) scanByPlan(ctx context.Context, s *topology.State, l *listing, plan *scanPlan) (scanned, error) {
	got, err := ls.scanQuorum(ctx, s, plan)
	if err != nil {
		return scanned{}, err
	}
	out, err := got.merge(l)
	if l.agreement != nil {
		l.agreement.note(got, out.entries)
		return out, err
	}
	if err == nil {
		err = ls.verifyListed(ctx, got, l, out.entries)
	}
	if err == nil && plan.valuesOnce {
		err = ls.fetchValues(ctx, got, l, out.entries)
	}
	l.activity.examine(out.entries)
	return out, err
}
