package replica

import (
	"context"
	"errors"

	"github.com/thunderdb/thunderdb/internal/store/derived"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/recent"
	"github.com/thunderdb/thunderdb/node/peer"
)

// recentQuestion compares recent entries. A node announces it in its digestAnswer.
const recentQuestion peer.Question[recentRequest, recent.Reply] = "recent"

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

func (r *Replica) answerRecent(ctx context.Context, in recentRequest) (recent.Reply, error) {
	if r.recent == nil {
		return recent.Reply{}, errors.New("the store has no index of changes")
	}
	if in.Turn == nil { // Turn requests read no entries, and must work even if the ring has changed.
		s, err := r.beginScan(ctx, in.Ring, in.Read, in.Compare, bystander)
		if err != nil {
			return recent.Reply{}, err
		}
		defer s.Release()
	}
	return r.recent.Answer(ctx, in.Request)
}

func (r *Remote) askRecent(ctx context.Context, req recent.Request) (recent.Reply, error) {
	in := recentRequest{Ring: r.state.Version(), Read: r.state.Read.Version(), Compare: r.compare, Request: req}
	return recentQuestion.AskMember(ctx, r.peers, r.member, in)
}
