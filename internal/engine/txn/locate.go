package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
)

// locateTimeout is below the time for which status waits for a silent member.
const locateTimeout = 500 * time.Millisecond

// Locate returns the executor's node and its state. It reads the journal's head from a quorum, so all nodes
// agree, whichever release the executor runs. It neither starts an executor nor waits for a busy one.
func (l *Layer) Locate(ctx context.Context) (name string, state client.ExecutorState) {
	if l == nil || errors.Is(l.node.Enabled(false), feature.ErrDisabled) {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	read := l.node.DoAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: headKey}}}) // without the retries of readHead
	switch h, err := headOf(&read[0]); {
	case err != nil:
		return "", client.ExecutorUnknown
	case h.executor == "":
		return "", client.ExecutorNone
	case !slices.Contains(l.node.Members(), h.executor):
		return h.executor, client.ExecutorDown
	default:
		return h.executor, client.ExecutorActive
	}
}
