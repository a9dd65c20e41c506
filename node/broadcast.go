package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/node/quorum"
	"github.com/thunderdb/thunderdb/node/topology"
	"github.com/thunderdb/thunderdb/ring"
)

// stragglerPatience is how long a broadcast waits for other members once it has its quorums.
const stragglerPatience = 100 * time.Millisecond

// controlCall is a control call that every member serves.
type controlCall[In, Out any] struct {
	question string
	serve    func(context.Context, In) (Out, error)
}

func (c controlCall[In, Out]) register(server *peer.Server) {
	server.Answer(c.question, func(ctx context.Context, raw json.RawMessage) (any, error) {
		var in In
		if err := json.Unmarshal(raw, &in); err != nil {
			return nil, fmt.Errorf("decode %s: %w", c.question, err)
		}
		return c.serve(ctx, in)
	})
}

func (c controlCall[In, Out]) ask(ctx context.Context, n *Node, m *ring.Member, in In) (out Out, err error) {
	var other *peer.Client
	if m.Storage == n.id {
		out, err = c.serve(ctx, in)
	} else if other, err = n.peers.To(m); err == nil {
		err = other.Ask(ctx, c.question, in, &out)
	}
	if errors.Is(err, peer.ErrStale) {
		err = &refused{by: m.Name, err: err}
	}
	return out, err
}

// broadcast asks all members and returns their answers by storage ID. It fails unless enough accepts
// the answers. Calls to slow members continue in the background until ctx's deadline.
func (c controlCall[In, Out]) broadcast(
	ctx context.Context, n *Node, s *topology.State, in In, enough func(map[uint64]Out) bool,
) (map[uint64]Out, error) {
	type reply struct {
		from uint64
		out  Out
		err  error
	}
	members := activeMembers(s)
	replies := make(chan reply, len(members))
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Now().Add(n.cfg.Timeout)
	}
	for _, m := range members {
		n.background.Go(func() {
			ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), deadline)
			defer cancel()
			out, err := c.ask(ctx, n, &m, in)
			replies <- reply{m.Storage, out, err}
		})
	}
	answers := map[uint64]Out{}
	var faults []string // as text, because one member's ErrNotSent says nothing about the others
	var grace <-chan time.Time
	for range members {
		select {
		case r := <-replies:
			switch {
			case errors.Is(r.err, peer.ErrStale), errors.Is(r.err, kv.ErrNoScan):
				return nil, r.err
			case r.err != nil:
				faults = append(faults, r.err.Error())
			default:
				if answers[r.from] = r.out; grace == nil && enough(answers) {
					grace = time.After(stragglerPatience)
				}
			}
		case <-grace:
			return answers, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	if grace == nil {
		return nil, fmt.Errorf("%w: some partitions have no quorum: %s", peer.ErrUnavailable, strings.Join(faults, "; "))
	}
	return answers, nil
}

// everyQuorum reports whether the members that answered form a read quorum of every partition, and
// with write also a write quorum.
func everyQuorum[Out any](s *topology.State, answers map[uint64]Out, write bool) bool {
	for p := range s.Ring.Partitions() {
		plan, err := topology.ReplicasOf(s, p, 0, 0)
		var answered quorum.Mask
		for at, m := range plan.Members {
			if _, ok := answers[m.Storage]; ok {
				answered = answered.With(at)
			}
		}
		if err != nil || (answered&plan.Read.Of).Count() < plan.Read.Need || write && !plan.Write.Reached(answered) {
			return false
		}
	}
	return true
}
