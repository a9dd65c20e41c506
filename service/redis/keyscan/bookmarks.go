package keyscan

import (
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// askTimeout limits the wait for other nodes' bookmarks. A scan can continue without them.
const askTimeout = time.Second

// Cluster describes the other nodes. Its functions are called concurrently.
type Cluster struct {
	// Slow reports whether a node is much slower than its peers.
	Slow func(name string) bool
}

// Bookmarks remembers the keys of a node's cursors, in bounded memory, and finds those of other nodes. It is safe for
// concurrent use.
type Bookmarks struct {
	cluster Cluster
	peers   peers
	table   table
}

// peers is implemented by node.Asker.
type peers interface {
	Members() []string
	Ask(ctx context.Context, member string, c Cursor) (answer, error)
}

const question peer.Question[Cursor, answer] = "bookmark"

type answer struct {
	Key []byte `json:"key,omitempty"`
}

// NewBookmarks returns the bookmarks of a node that does not run yet.
func NewBookmarks(n *node.Node, cluster Cluster) *Bookmarks {
	b := &Bookmarks{cluster: cluster}
	question.Register(n.Answers(), b.serve)
	b.peers = node.Asker[Cursor, answer]{From: n, Question: question, WhileResponsive: true}
	return b
}

func (b *Bookmarks) serve(_ context.Context, c Cursor) (answer, error) {
	return answer{Key: []byte(b.table.get(c))}, nil
}

// find returns the distinct keys that nodes have for a cursor. It asks the others even if this node has one, because
// that may belong to another scan.
func (b *Bookmarks) find(ctx context.Context, c Cursor) []string {
	keys := b.ask(ctx, c, func(name string) bool { return !b.cluster.Slow(name) })
	if own := b.table.get(c); own != "" {
		keys = append(keys, own)
	}
	if len(keys) == 0 {
		keys = b.ask(ctx, c, b.cluster.Slow)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// ask returns the keys that the selected nodes have for a cursor. A node that does not answer has none.
func (b *Bookmarks) ask(ctx context.Context, c Cursor, selected func(name string) bool) (keys []string) {
	options := ask.Options[string]{Timeout: timelimit.Of(askTimeout), Filter: selected}
	replies := ask.All(ctx, b.peers.Members(), options, func(ctx context.Context, name string) (answer, error) {
		return b.peers.Ask(ctx, name, c)
	})
	for _, r := range replies {
		if r.Err == nil && len(r.Answer.Key) > 0 {
			keys = append(keys, string(r.Answer.Key))
		}
	}
	return keys
}
