package listing

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// The replica that sends a partition's values may fail, or lack the newest entry of a key. The value is then read from a replica
// that has listed the entry. A client's read would not do, because it resolves claims, which an export needs as they are.

// errValuesMissing means that a round must be repeated with all values.
var errValuesMissing = errors.New("a listed value could not be read")

// lacksValue reports whether the member that has listed an entry has omitted its value.
func lacksValue(e *peer.ScanEntry) bool { return !e.Deleted && len(e.Value) < e.Size }

// fetchValues completes the live entries that lack their value. If a key has changed since it was listed, its entry
// becomes the newer one. The only error is errValuesMissing.
func (ls *Lister) fetchValues(ctx context.Context, got *scanAnswers, l *listing, entries []peer.ScanEntry) error {
	byHolder := make([][]*peer.ScanEntry, len(got.pages))
	now := ls.Now()
	bytes := 0
	for i := range entries {
		e := &entries[i]
		if !lacksValue(e) {
			continue
		}
		if !e.Live(now) {
			e.Deleted = true // The page may go by an earlier time, at which the entry needs its value.
			continue
		}
		holder := got.bestHolder(e)
		if holder < 0 || bytes >= l.Bytes { // The round has reserved no memory for more.
			return errValuesMissing
		}
		bytes += e.Size
		byHolder[holder] = append(byHolder[holder], e)
	}
	errs := make([]error, len(byHolder))
	var fetching sync.WaitGroup
	for holder, lacking := range byHolder {
		if len(lacking) > 0 {
			fetching.Go(func() { errs[holder] = ls.fetchFrom(ctx, got, holder, l, lacking) })
		}
	}
	fetching.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("%w: %w", errValuesMissing, err)
	}
	return nil
}

// fetchFrom replaces entries with those that one member has now.
func (ls *Lister) fetchFrom(ctx context.Context, got *scanAnswers, holder int, l *listing, lacking []*peer.ScanEntry) error {
	call := &peer.Call{Lane: peer.ReplicaReads, Ring: got.s.Version(), Read: got.s.Read.Version()}
	for _, e := range lacking {
		call.Ops = append(call.Ops, opkind.NewRead(l.Order.Key(e.Key), true))
		call.Room += 2 * e.Size // The values may have grown.
	}
	call.Room = max(call.Room, scanLeast)
	call.Results = make([]kv.Result, len(call.Ops))
	member := &got.s.Read.Members()[holder]
	if err := ls.Send(timelimit.WithPatience(ctx, timelimit.Of(listPatience)), member, call); err != nil {
		return err
	}
	for i, e := range lacking {
		found := &call.Results[i]
		if found.Err != nil {
			return found.Err
		}
		if found.Entry.Version.Compare(e.Version) < 0 {
			return fmt.Errorf("%s no longer has the entry that it has listed", member.Name)
		}
		found.Entry.Key = e.Key
		e.Entry = found.Entry
		e.Size = len(e.Value)
	}
	return nil
}

// bestHolder returns the best replica that has listed an entry in that version, or -1.
func (h *scanAnswers) bestHolder(e *peer.ScanEntry) int {
	best := -1
	for _, member := range h.s.Read.Replicas(e.Partition) {
		listed := h.entryOf(member, e)
		isHolder := listed != nil && listed.Version == e.Version && !listed.Deleted
		if isHolder && (best < 0 || h.plan.ranks[member] < h.plan.ranks[best]) {
			best = member
		}
	}
	return best
}
