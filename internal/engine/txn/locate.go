package txn

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/kv"
)

// locateTimeout is below the time for which status waits for a silent member.
const locateTimeout = 500 * time.Millisecond

// Locate returns the executor's node and its state. It reads the journal's head from a quorum, so all nodes
// agree, whichever release the executor runs. It neither starts an executor nor waits for a busy one.
// The state is empty while the layer is not enabled.
func (l *Layer) Locate(ctx context.Context) (name string, state client.ExecutorState) {
	if l == nil || l.node.Enabled(false) != nil {
		return "", ""
	}
	ctx, cancel := context.WithTimeout(ctx, locateTimeout)
	defer cancel()
	read := l.node.DoAll(ctx, []kv.Op{{Verb: kv.Get, Entry: kv.Entry{Key: headKeys[0]}}}) // without the retries of readHead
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
