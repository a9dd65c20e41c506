package discovery

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/ask"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
)

// fanout is how many members a node calls with each heartbeat.
const fanout = 3

// message is both a call and its answer. It relays all heartbeats, so one broken link fails no node.
type message struct {
	Beats map[string]beat    `json:"beats"`
	Slots map[int]assignment `json:"slots,omitempty"`
	Names map[string]int64   `json:"names,omitempty"`
	// Transfers has the ages of the sender's state.transfers.
	Transfers map[string]time.Duration `json:"transfers,omitempty"`
}

func (s *state) message(now time.Time) *message {
	m := &message{Beats: map[string]beat{}, Slots: map[int]assignment{}, Names: maps.Clone(s.names), Transfers: map[string]time.Duration{}}
	for node, b := range s.beats {
		b.Age = now.Sub(b.heard)
		m.Beats[node] = b
	}
	for node, at := range s.transfers {
		m.Transfers[node] = now.Sub(at)
	}
	for slot, a := range s.slots {
		if a.Node != "" {
			m.Slots[slot] = a
		}
	}
	return m
}

// isAfter reports whether b is a later heartbeat than old. Sequence numbers begin again at a restart.
func (b beat) isAfter(old beat) bool {
	if b.Boot == old.Boot {
		return b.Seq > old.Seq
	}
	return b.heard.After(old.heard)
}

func (s *state) merge(m *message, now time.Time) {
	for node, b := range m.Beats {
		old := s.beats[node]
		b.heard = now.Add(-max(0, b.Age))
		if node != s.self && b.isAfter(old) {
			s.beats[node] = b
			s.renew(node, old.heard) // a transfer may be more recent than this heartbeat
		}
	}
	for node, age := range m.Transfers {
		s.renew(node, now.Add(-max(0, age)))
	}
	for slot := range s.slots {
		a := m.Slots[slot]
		old := s.slots[slot]
		winsTie := a.Epoch == old.Epoch && a.Node != old.Node && score(slot, a.Node) > score(slot, old.Node)
		if a.Epoch > old.Epoch || winsTie {
			s.slots[slot] = a
		}
		if a.isFollowed() || old.isFollowed() {
			s.slots[slot].Passive = false
		}
	}
	for name, at := range m.Names {
		s.learn(name, at)
	}
	s.checkMajority(now)
}

const question peer.Question[message, message] = "sentinel"

// Attach connects the Sentinel to those of the other members. It must be called before either n or s runs.
func (s *Sentinel) Attach(n *node.Node) {
	question.Register(n.Answers(), s.serve)
	s.send = askerOf(n).Ask
}

func askerOf(n *node.Node) node.Asker[message, message] {
	return node.Asker[message, message]{From: n, Question: question}
}

// serve answers another member's call.
func (s *Sentinel) serve(_ context.Context, m message) (message, error) {
	s.activate()
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	s.merge(&m, now)
	s.update(now)
	return *s.message(now), nil
}

// exchange starts calls to some members.
func (s *Sentinel) exchange(ctx context.Context, calls *sync.WaitGroup) {
	s.mu.Lock()
	others := slices.DeleteFunc(slices.Clone(s.members), func(m Member) bool { return m.Name == s.self || !m.Up })
	out := s.message(time.Now())
	timeout := s.timeout()
	s.mu.Unlock()
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	// Each answer is merged as it arrives, so that a silent member delays no other. A failure shows as silence.
	call := func(ctx context.Context, m Member) (struct{}, error) {
		in, err := s.send(ctx, m.Name, *out)
		if err != nil {
			return struct{}{}, err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.answered = time.Now()
		s.merge(&in, s.answered)
		s.update(s.answered)
		return struct{}{}, nil
	}
	calls.Go(func() { ask.All(ctx, others[:min(fanout, len(others))], ask.Options[Member]{Timeout: timeout}, call) })
}
