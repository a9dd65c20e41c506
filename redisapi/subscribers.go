package redisapi

import (
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/engine/roster"
)

type kind = roster.Kind

const channels, patterns, shards, kinds = roster.Channels, roster.Patterns, roster.Shards, roster.Kinds

// subscribers says who listens at this node. It is safe for concurrent use.
type subscribers struct {
	mu     sync.RWMutex // guards what follows; whoever delivers a message holds it for reading
	byName [kinds]map[string]map[*subscriber]struct{}
}

// add has a subscriber hear of a channel, or of all that fit a pattern.
func (s *subscribers) add(k kind, name string, who *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[k] == nil {
		s.byName[k] = map[string]map[*subscriber]struct{}{}
	}
	if s.byName[k][name] == nil {
		s.byName[k][name] = map[*subscriber]struct{}{}
	}
	s.byName[k][name][who] = struct{}{}
}

// remove undoes add. Nothing more comes to the subscriber by it once remove has returned.
func (s *subscribers) remove(k kind, name string, who *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byName[k][name], who)
	if len(s.byName[k][name]) == 0 {
		delete(s.byName[k], name)
	}
}

// deliverIf gives a message to the subscribers that permitted accepts, or to all if it is nil, and
// returns how many took it. A client gets it, and counts, once for the channel and once for each
// matching pattern.
func (s *subscribers) deliverIf(permitted func(*subscriber) bool, k kind, channel, message []byte) (taken int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	give := func(to map[*subscriber]struct{}, words ...[]byte) {
		for who := range to {
			if (permitted == nil || permitted(who)) && who.push(words...) {
				taken++
			}
		}
	}
	if k == shards {
		give(s.byName[shards][string(channel)], []byte("smessage"), channel, message)
		return taken
	}
	give(s.byName[channels][string(channel)], []byte("message"), channel, message)
	for pattern, to := range s.byName[patterns] {
		if glob.Match([]byte(pattern), channel) {
			give(to, []byte("pmessage"), []byte(pattern), channel, message)
		}
	}
	return taken
}

// names calls add for the channels or patterns with subscribers that a query selects.
func (s *subscribers) names(q *roster.Query, add func(string)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name := range s.byName[q.Kind] {
		if roster.Covers(q, name) && glob.Match(q.Args[0], []byte(name)) {
			add(name)
		}
	}
}

// count returns the number of subscriptions to a channel, and optionally to the patterns that match it.
func (s *subscribers) count(k kind, channel []byte, withPatterns bool) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	n := len(s.byName[k][string(channel)])
	if withPatterns {
		for pattern, to := range s.byName[patterns] {
			if glob.Match([]byte(pattern), channel) {
				n += len(to)
			}
		}
	}
	return n
}

// sizes returns how many channels, patterns and shard channels somebody listens to.
func (s *subscribers) sizes() (sizes [kinds]int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range sizes {
		sizes[k] = len(s.byName[k])
	}
	return sizes
}
