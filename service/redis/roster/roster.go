// Package roster answers questions about the Redis clients of all nodes: their connections and
// subscriptions. Each node knows only its own, so a question goes to every member. One that is down
// or unresponsive is left out. receivers.go caches the counts that scripts need.
package roster

import (
	"context"
	"fmt"
	"hash/maphash"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Kind is a kind of subscription. The values are part of the peer protocol.
type Kind uint8

// The kinds. Shards are the channels of SPUBLISH.
const (
	Channels Kind = iota
	Patterns
	Shards
	Kinds = 3
)

// Verb says what a Query asks for.
type Verb string

// The verbs for [Roster.Count].
const (
	Subscribers Verb = "subscribers" // of each channel in Args
	Receivers   Verb = "receivers"   // of a message to the channel Args[0], including patterns
	Kill        Verb = "kill"        // Args are those of CLIENT KILL
	Unblock     Verb = "unblock"     // Args are those of CLIENT UNBLOCK
	Redirect    Verb = "redirect"    // delivers Redirection
)

// The verbs for [Roster.List].
const (
	Names   Verb = "names"   // the channels or patterns that match Args[0]
	Clients Verb = "clients" // the lines of CLIENT LIST with Args
)

// Query is a question to one node.
type Query struct {
	Verb   Verb
	Kind   Kind     `json:",omitempty"`
	Args   [][]byte `json:",omitempty"`
	Caller int64    `json:",omitempty"` // the ID of the client that asks

	Redirection *Redirection `json:",omitempty"`

	// The roster sets these.
	Part, Parts uint64   `json:",omitempty"`
	Slots       []uint16 `json:",omitempty"`
}

func (q *Query) hasArguments() bool {
	switch q.Verb {
	case Receivers, Names:
		return len(q.Args) == 1
	case Redirect:
		return q.Redirection != nil
	default:
		return true
	}
}

var partSeed = maphash.MakeSeed()

// Covers reports whether a list includes the item with this identity. A long list is fetched in parts.
func Covers[T comparable](q *Query, id T) bool {
	return q.Parts == 0 || maphash.Comparable(partSeed, id)%q.Parts == q.Part
}

type answer struct {
	Counts []int    `json:",omitempty"`
	Items  [][]byte `json:",omitempty"`
	Bytes  int      `json:",omitempty"` // the memory for the items, even if they were left out
}

// Local is this node's Redis server. It must be safe for concurrent use.
type Local interface {
	Count(q *Query) []int
	// List calls add for each item that q covers.
	List(q *Query, add func(item string))
	// Info returns the reply to INFO with these sections.
	Info(ctx context.Context, grant *auth.Grant, sections [][]byte) string
}

// peers reaches the other members; see [node.Asker].
type peers interface {
	Members() []string
	Ask(ctx context.Context, member string, q Query) (answer, error)
}

const (
	timeout = 10 * time.Second
	// A node sends a list above smallBytes only after the asking client has reserved the memory, and
	// then in parts of about partBytes. An item takes itemBytes and three copies of its text.
	smallBytes, partBytes, itemBytes = 32 << 10, 2 << 20, 96
)

var errTimeout = fmt.Errorf("%w: other nodes did not report their clients within %s", client.ErrOverloaded, timeout)

// Roster is safe for concurrent use once its fields are set.
type Roster struct {
	Local Local
	peers peers // It is nil without Attach.

	// These semaphores bound the connections to each peer. Counts do not wait behind lists.
	counting, listing, direct chan struct{}
	cache                     receiverCache
}

// New returns a roster. Its Local must be set before use.
func New() *Roster {
	return &Roster{
		counting: make(chan struct{}, 8), listing: make(chan struct{}, 2), direct: make(chan struct{}, 8),
		cache: receiverCache{started: time.Now()},
	}
}

const question peer.Question[Query, answer] = "roster"

// Attach connects the roster to those of the other members. It must be called before n runs.
func (r *Roster) Attach(n *node.Node) {
	question.Register(n.Answers(), r.serve)
	r.peers = askerOf(n)
}

func askerOf(n *node.Node) node.Asker[Query, answer] {
	return node.Asker[Query, answer]{From: n, Question: question, WhileResponsive: true}
}

// serve answers another member's query.
func (r *Roster) serve(_ context.Context, q Query) (answer, error) {
	if q.Kind >= Kinds || !q.hasArguments() {
		return answer{}, fmt.Errorf("invalid query %q about clients", q.Verb)
	}
	if q.Verb == Receivers {
		r.cache.lend(channelHash(q.Kind, q.Args[0])) // before counting; see Announce
	}
	return r.answer(&q), nil
}

func (r *Roster) answer(q *Query) (a answer) {
	switch q.Verb {
	case invalidate:
		r.cache.invalidate(q.Slots)
	case Names, Clients:
		r.Local.List(q, func(item string) {
			a.Bytes += itemBytes + 3*len(item)
			if q.Parts > 0 || a.Bytes <= smallBytes {
				a.Items = append(a.Items, []byte(item))
			} else {
				a.Items = nil
			}
		})
	default:
		a.Counts = r.Local.Count(q)
	}
	return a
}

// self stands for this node among the names of members.
const self = ""

func (r *Roster) members() []string {
	if r.peers == nil {
		return nil
	}
	return r.peers.Members()
}

// ask returns each member's answer, which is empty for one that cannot be reached.
func (r *Roster) ask(ctx context.Context, turns chan struct{}, members []string, q *Query) ([]answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timelimit.Of(timeout))
	defer cancel()
	select {
	case turns <- struct{}{}:
		defer func() { <-turns }()
	case <-ctx.Done():
		return nil, errTimeout
	}
	// The local answer runs on the caller's goroutine, so that the client's session recovers a panic in it.
	opts := ask.Options[string]{Inline: func(member string) bool { return member == self }}
	replies := ask.All(ctx, members, opts, func(ctx context.Context, member string) (answer, error) {
		if member == self {
			return r.answer(q), nil
		}
		return r.peers.Ask(ctx, member, *q)
	})
	if ctx.Err() != nil {
		return nil, errTimeout
	}
	answers := make([]answer, len(replies))
	for i, reply := range replies {
		if reply.Err == nil {
			answers[i] = reply.Answer
		}
	}
	return answers, nil
}

// Count returns n sums over all nodes.
func (r *Roster) Count(ctx context.Context, q Query, n int) ([]int, error) {
	return r.sum(ctx, append(r.members(), self), &q, n)
}

func (r *Roster) sum(ctx context.Context, members []string, q *Query, n int) ([]int, error) {
	answers, err := r.ask(ctx, r.counting, members, q)
	sums := make([]int, n)
	for _, a := range answers {
		for i := range min(n, len(a.Counts)) {
			sums[i] += a.Counts[i]
		}
	}
	return sums, err
}

// List returns the items of all nodes, in no order. If they need much memory, it first calls reserve
// with the total, which allows for building a reply.
func (r *Roster) List(ctx context.Context, q Query, reserve func(bytes int) error) (items [][]byte, err error) {
	members := append(r.members(), self)
	answers, err := r.ask(ctx, r.listing, members, &q)
	total := 0
	for _, a := range answers {
		items = append(items, a.Items...)
		total += a.Bytes
	}
	if err == nil && total > smallBytes {
		err = reserve(total)
	}
	for i, a := range answers {
		q.Parts = uint64(a.Bytes/partBytes + 1)
		for q.Part = 0; q.Part < q.Parts && a.Bytes > smallBytes && err == nil; q.Part++ {
			var part []answer
			if part, err = r.ask(ctx, r.listing, members[i:i+1], &q); err == nil {
				items = append(items, part[0].Items...)
			}
		}
	}
	return items, err
}
