package peer

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/thunderdb/thunderdb/ring"
)

// Question declares a control call between nodes. Its value is the call's name in the protocol, which no other
// question may have. In is the type of the request and Out the type of the reply. Both are sent as JSON, and neither
// should be a pointer, because the other node could make it nil.
//
//	const clockQuestion peer.Question[struct{}, int64] = "clock"
type Question[In, Out any] string

// Null is the request of a question that sends null. The nil value is the only one in use.
type Null *struct{}

// Answers holds the handlers of control calls by name. Fill it with [Question.Register], and pass it to a server as
// ServerConfig.Answers.
type Answers map[string]func(ctx context.Context, request json.RawMessage) (reply any, err error)

// Register adds the question's handler, which must be safe for concurrent use. If its error wraps a sentinel that the
// protocol knows, such as [ErrStale] or kv.ErrNotFound, the caller can match it with errors.Is.
func (q Question[In, Out]) Register(answers Answers, serve func(context.Context, In) (Out, error)) {
	answers[string(q)] = func(ctx context.Context, request json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(request, &in); err != nil {
			return nil, fmt.Errorf("decode %s: %w", q, err)
		}
		return serve(ctx, in)
	}
}

// Ask sends a request to a client's peer, and returns the reply. Its errors are those of [Client.Do] and of the handler.
func (q Question[In, Out]) Ask(ctx context.Context, c *Client, in In) (out Out, err error) {
	err = c.ask(ctx, string(q), in, &out)
	return out, err
}

// AskWhileResponsive is like Ask, but fails with ErrUnavailable once the peer has sent nothing at all for half a
// second, or immediately if the peer is already suspect; see [Client.Suspect].
func (q Question[In, Out]) AskWhileResponsive(ctx context.Context, c *Client, in In) (out Out, err error) {
	err = c.askWhileResponsive(ctx, string(q), in, &out)
	return out, err
}

// AskMember sends a request to another member of a ring. It also returns the errors of [Directory.To].
func (q Question[In, Out]) AskMember(ctx context.Context, peers *Directory, m *ring.Member, in In) (out Out, err error) {
	c, err := peers.To(m)
	if err != nil {
		return out, err
	}
	return q.Ask(ctx, c, in)
}

// AskNode sends a request to the node that has a name in the gossip pool, whether or not it is a member.
func (q Question[In, Out]) AskNode(ctx context.Context, nodes Carrier, node string, in In) (out Out, err error) {
	err = nodes.Carry(ctx, node, string(q), in, &out)
	return out, err
}

// Carrier delivers the calls of [Question.AskNode]. It is a [Directory], or a fake network in tests.
type Carrier interface {
	// Carry sends in to the named node, and decodes the reply into out. It is safe for concurrent use.
	Carry(ctx context.Context, node, question string, in, out any) error
}
