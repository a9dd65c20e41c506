package storage

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/txn/format"
)

// locateTimeout is below the time for which status waits for a silent member.
const locateTimeout = 500 * time.Millisecond

// LocateAll returns the executor of journal 0, and those of all journals that have one or could not be read, in
// ascending order. It reads the heads from a quorum, so all nodes agree.
// It neither starts an executor nor waits for a busy one.
func (h *Homes) LocateAll(ctx context.Context, store *Store) (first client.Executor, all []client.Executor) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout))
	defer cancel()
	all = h.locate(ctx, h.knownJournals(ctx, store))
	first = all[0]
	return first, slices.DeleteFunc(all, func(e client.Executor) bool { return e.State == client.ExecutorNone })
}

// Locate is like LocateAll for the home of a group.
func (h *Homes) Locate(ctx context.Context, g format.Group) client.Executor {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout))
	defer cancel()
	return h.locate(ctx, []claim.Journal{h.Of(g)})[0]
}

// knownJournals returns journal 0 and those that have ever started, or the present homes if the registry is unavailable.
func (h *Homes) knownJournals(ctx context.Context, store *Store) []claim.Journal {
	if !h.Several {
		return []claim.Journal{0}
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout/2))
	defer cancel()
	r, err := store.ReadRegistry(ctx)
	if err != nil {
		return h.Placement().Homes
	}
	return slices.Collect(r.Started.With(0).All())
}

func (h *Homes) locate(ctx context.Context, journals []claim.Journal) []client.Executor {
	all := make([]client.Executor, len(journals))
	members := h.Node.Members()
	for i, read := range h.Node.DoAll(ctx, headOps(journals)) { // a Store would retry
		e := &all[i]
		e.Journal = int(journals[i])
		head, err := HeadOf(&read)
		switch {
		case err != nil:
			e.State = client.ExecutorUnknown
			continue
		case head.Executor == "":
			e.State = client.ExecutorNone
		case slices.Contains(members, head.Executor):
			e.State = client.ExecutorActive
		default:
			e.State = client.ExecutorDown
		}
		e.Node = head.Executor
	}
	return all
}
