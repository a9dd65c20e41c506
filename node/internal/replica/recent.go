package replica

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
)

// recentQuestion names the control call that compares recent entries. It takes a recentRequest and returns a
// recent.Reply. A node announces it in its digestAnswer.
const recentQuestion = "recent"

type recentRequest struct {
	Ring    uint64 `json:"ring"`
	Read    uint64 `json:"read"`
	Compare uint64 `json:"compare,omitempty"`
	recent.Request
}

var (
	_ recent.Replica = (*Local)(nil)
	_ recent.Replica = (*Remote)(nil)
)

// Recent returns the handle with which package antientropy compares only recently written entries. For a remote
// replica, it is usable only after a call to Digests.
func (s *side) Recent() recent.Side { return s.recent }

func (r *Replica) newRecentSource() *recent.Source {
	return recent.NewSource(recent.Config{
		Partitions: r.partitions, Summaries: derived.SummariesOf(r.store), Index: derived.IndexOf(r.store),
		Now: r.clock.Now, EarlyTolerance: earlyTolerance, Flushed: r.noteFlushed, List: r.Local(false).List,
	})
}

// noteFlushed reports whether a flush covers a stored entry, and schedules its removal if so.
func (r *Replica) noteFlushed(e *kv.Entry) bool {
	flushed := r.flushes.times.Load().Covers(e.Key, e.Version)
	if flushed {
		r.flushes.leftover.Store(true)
	}
	return flushed
}

func (r *Replica) answerRecent(ctx context.Context, raw json.RawMessage) (any, error) {
	if r.recent == nil {
		return nil, errors.New("the store has no index of changes")
	}
	var in recentRequest
	if err := json.Unmarshal(raw, &in); err != nil {
		return nil, fmt.Errorf("read %s: %w", recentQuestion, err)
	}
	if in.Turn == nil { // Turn requests read no entries, and must work even if the ring has changed.
		s, err := r.beginScan(ctx, in.Ring, in.Read, in.Compare, bystander)
		if err != nil {
			return nil, err
		}
		defer s.Release()
	}
	return r.recent.Answer(ctx, in.Request)
}

func (r *Remote) askRecent(ctx context.Context, req recent.Request) (reply recent.Reply, err error) {
	client, err := r.peers.To(r.member)
	if err != nil {
		return reply, err
	}
	in := recentRequest{Ring: r.state.Version(), Read: r.state.Read.Version(), Compare: r.compare, Request: req}
	err = client.Ask(ctx, recentQuestion, in, &reply)
	return reply, err
}
