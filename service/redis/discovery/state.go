package discovery

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"
)

// The rules:
//
//  1. A name hashes to a slot. A slot gets a node when it is first looked up, and keeps it while that is serving.
//  2. A node that hears no majority of the members is isolated. It is not serving, and assigns nothing.
//  3. Any other node reassigns a slot under the next epoch, if its node is not serving or has been silent.
//     Silence counts only if the observer has heard a majority throughout, because the fault may be its own.
//  4. The higher epoch wins, and then the higher score.
//  5. A slot is passive until a client asks for one of its names on any node.
//  6. A slow node gets or keeps a slot only if all serving nodes are slow.
const (
	interval = 200 * time.Millisecond // between heartbeats
	slots    = 64
	maxNames = 256
	maxName  = 128 // bytes
	// forgetAfter is when the heartbeat of a former member is dropped.
	forgetAfter = time.Minute
)

// beat is a node's latest heartbeat.
type beat struct {
	Boot    uint64 `json:"boot"`
	Seq     uint64 `json:"seq"`
	Addr    string `json:"addr,omitempty"`
	Serving bool   `json:"serving"`
	Slow    bool   `json:"slow,omitempty"`
	// SentinelAddr is empty for a node without a separate Sentinel port.
	SentinelAddr string `json:"sentinel,omitempty"`
	// Cluster is zero for a node without ports for Redis Cluster clients.
	Cluster clusterBeat `json:"cluster,omitzero"`
	// Age replaces heard in a message, so that clocks need not agree.
	Age   time.Duration `json:"age"`
	heard time.Time
}

// assignment is the node of a slot. The zero value means none.
type assignment struct {
	Epoch uint64 `json:"epoch"`
	Node  string `json:"node"`
	// Passive means that the slot's names have only been listed, which clients that do not use Sentinel
	// do too. A node that loses such a slot keeps its clients if it can serve them.
	Passive bool `json:"passive,omitempty"`
}

// isFollowed reports whether a client has asked for one of the slot's names.
func (a assignment) isFollowed() bool { return a.Node != "" && !a.Passive }

// state is what a node knows. Its methods take the time, and do no I/O.
type state struct {
	// baseTimeout is the timeout of a small cluster.
	baseTimeout time.Duration

	self    string
	members []Member
	beats   map[string]beat
	slots   [slots]assignment
	names   map[string]int64 // when each was last looked up, in Unix milliseconds
	// transfers has the last progress of this node's recent transfers, by member.
	transfers map[string]time.Time

	lastBeat   time.Time // zero while idle
	began      time.Time // of the first heartbeat, or the first after a pause or a join (see setMembers)
	answered   time.Time // when a call to another member last succeeded, or a transfer made progress
	majorityAt time.Time // since when it has heard a majority; zero if it does not
	isolatedAt time.Time // zero unless it is isolated

	announced announced
}

func hash(text string) uint64 {
	sum := sha256.Sum256([]byte(text))
	return binary.BigEndian.Uint64(sum[:])
}

func slotOf(name string) int { return int(hash(name) % slots) }

// score ranks the nodes of a slot, by rendezvous hashing.
func score(slot int, node string) uint64 { return hash(fmt.Sprint(slot, " ", node)) }

// ValidMasterName reports whether a name can be listed. Clients split +switch-master messages at spaces.
func ValidMasterName(name string) bool {
	return name != "" && len(name) <= maxName && !strings.ContainsFunc(name, func(r rune) bool { return r < '!' || r > '~' })
}

// timeout is the silence that counts as a failure. Heartbeats need more hops in a larger cluster.
func (s *state) timeout() time.Duration {
	return s.baseTimeout + interval*time.Duration(bits.Len(uint(max(0, len(s.members)-1)/(fanout+1))))
}

// hearsMajority reports whether a majority has sent heartbeats after a time, and this node's own calls succeed.
func (s *state) hearsMajority(after time.Time) bool {
	heard := 0
	direct := len(s.members) == 1 || s.answered.After(after)
	for _, m := range s.members {
		if m.Name == s.self || s.beats[m.Name].heard.After(after) {
			heard++
		}
	}
	return direct && 2*heard > len(s.members)
}

// wasPaused reports whether this node's own heartbeat is overdue.
func (s *state) wasPaused(now time.Time) bool { return now.Sub(s.lastBeat) > s.timeout()/2+interval }

// checkPause starts over after a pause of this process, which explains any silence.
func (s *state) checkPause(now time.Time) {
	if s.wasPaused(now) {
		s.began = now
		s.majorityAt = time.Time{}
	}
	s.lastBeat = now
}

// setMembers starts over if new members cost this node its majority, because it has not called them yet.
func (s *state) setMembers(members []Member, now time.Time) {
	grown := len(members) > len(s.members)
	s.members = members
	if grown && !s.majorityAt.IsZero() && !s.hearsMajority(now.Add(-s.timeout())) {
		s.began = now
	}
}

func (s *state) checkMajority(now time.Time) {
	switch {
	case s.hearsMajority(now.Add(-s.timeout())):
		s.majorityAt = cmp.Or(s.majorityAt, now)
		s.isolatedAt = time.Time{}
	case now.Sub(s.began) > s.timeout() && !s.wasPaused(now):
		s.majorityAt = time.Time{}
		s.isolatedAt = cmp.Or(s.isolatedAt, now)
	default:
		s.majorityAt = time.Time{}
	}
}

// serves reports whether a node can be named, by a heartbeat after a time.
func (s *state) serves(node string, after time.Time) bool {
	b := s.beats[node]
	return b.Serving && b.Addr != "" && b.heard.After(after)
}

// reassign applies rules 3 and 6, and reports whether a slot has moved.
func (s *state) reassign(now time.Time) (moved bool) {
	if s.majorityAt.IsZero() || s.wasPaused(now) {
		return false
	}
	after := now.Add(-s.timeout())
	silenceCounts := s.majorityAt.Before(after) && s.hearsMajority(now.Add(-s.timeout()/2))
	for slot, a := range s.slots {
		if a.Node == "" {
			continue
		}
		failed := !s.serves(a.Node, after) && (silenceCounts || s.beats[a.Node].heard.After(after))
		if failed || s.hasFasterSuccessor(slot, now) {
			moved = s.move(slot, now) || moved
		}
	}
	return moved
}

// hasFasterSuccessor reports whether a slot's node is slow, and its successor is not.
func (s *state) hasFasterSuccessor(slot int, now time.Time) bool {
	if !s.beats[s.slots[slot].Node].Slow {
		return false
	}
	next := s.successor(slot, now)
	return next != "" && !s.beats[next].Slow
}

// prefers reports whether node a is a better choice for a slot than node b.
func (s *state) prefers(slot int, a, b string) bool {
	if s.beats[a].Slow != s.beats[b].Slow {
		return s.beats[b].Slow
	}
	return score(slot, a) > score(slot, b)
}

// successor returns the best other node for a slot, or "".
func (s *state) successor(slot int, now time.Time) (best string) {
	for node := range s.beats {
		eligible := node != s.slots[slot].Node && s.serves(node, now.Add(-s.timeout()))
		if eligible && (best == "" || s.prefers(slot, node, best)) {
			best = node
		}
	}
	return best
}

// move gives a slot to its successor, if there is one.
func (s *state) move(slot int, now time.Time) bool {
	best := s.successor(slot, now)
	if best != "" {
		old := s.slots[slot]
		s.slots[slot] = assignment{Epoch: old.Epoch + 1, Node: best, Passive: !old.isFollowed()}
	}
	return best != ""
}

// learn notes a lookup, and reports whether the name is new. The least recently used name makes space.
func (s *state) learn(name string, at int64) bool {
	if !ValidMasterName(name) {
		return false
	}
	last, known := s.names[name]
	s.names[name] = max(last, at)
	if len(s.names) > maxNames {
		delete(s.names, slices.MinFunc(slices.Collect(maps.Keys(s.names)), func(a, b string) int {
			return cmp.Or(cmp.Compare(s.names[a], s.names[b]), cmp.Compare(a, b))
		}))
	}
	return !known
}

func (s *state) forgetNodes(now time.Time) {
	maps.DeleteFunc(s.beats, func(node string, b beat) bool {
		return now.Sub(b.heard) > forgetAfter && !s.isMember(node)
	})
}

func (s *state) isMember(node string) bool {
	return slices.ContainsFunc(s.members, func(m Member) bool { return m.Name == node })
}

func (s *state) hasSlot() bool {
	return slices.ContainsFunc(s.slots[:], func(a assignment) bool { return a.Node == s.self })
}
