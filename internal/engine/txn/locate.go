package txn

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/vocab/claim"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
)

// locateTimeout is below the time for which status waits for a silent member.
const locateTimeout = 500 * time.Millisecond

// Locate returns the executor of journal 0, and those of all journals that have one or could not be read, in
// ascending order. It reads the heads from a quorum, so all nodes agree, whichever release an executor runs.
// It neither starts an executor nor waits for a busy one. Both results are empty while the layer is not enabled.
func (l *Layer) Locate(ctx context.Context) (first client.Executor, all []client.Executor) {
	if l == nil || l.node.Enabled(false) != nil {
		return first, nil
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout))
	defer cancel()
	all = l.locate(ctx, l.knownJournals(ctx))
	first = all[0]
	return first, slices.DeleteFunc(all, func(e client.Executor) bool { return e.State == client.ExecutorNone })
}

// LocateKey is like Locate for the home journal of a key.
func (l *Layer) LocateKey(ctx context.Context, db namespace.ID, key []byte) client.Executor {
	if l == nil || l.node.Enabled(false) != nil {
		return client.Executor{}
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout))
	defer cancel()
	return l.locate(ctx, []claim.Journal{l.Home(GroupOf(db, key))})[0]
}

// knownJournals returns journal 0 and those that have ever started, or the present homes if the registry is unavailable.
func (l *Layer) knownJournals(ctx context.Context) []claim.Journal {
	if l.cfg.Lossy || !l.cfg.Upgraded() {
		return []claim.Journal{0}
	}
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(locateTimeout/2))
	defer cancel()
	r, err := l.readRegistry(ctx)
	if err != nil {
		return l.placement().homes
	}
	return slices.Collect((r.started | 1).all())
}

func (l *Layer) locate(ctx context.Context, journals []claim.Journal) []client.Executor {
	all, members := make([]client.Executor, len(journals)), l.node.Members()
	for i, read := range l.node.DoAll(ctx, headReads(journals)) { // without the retries of readHead
		h, err := headOf(&read)
		all[i] = client.Executor{Journal: int(journals[i]), Node: h.executor, State: client.ExecutorActive}
		switch {
		case err != nil:
			all[i].Node, all[i].State = "", client.ExecutorUnknown
		case h.executor == "":
			all[i].State = client.ExecutorNone
		case !slices.Contains(members, h.executor):
			all[i].State = client.ExecutorDown
		}
	}
	return all
}
