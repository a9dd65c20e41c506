package redisapi

import (
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/service/redis/roster"
)

type kind = roster.Kind

const channels, patterns, shards, kinds = roster.Channels, roster.Patterns, roster.Shards, roster.Kinds

// subscribers indexes this node's subscriptions. It is safe for concurrent use.
type subscribers struct {
	mu     sync.RWMutex // guards the fields below; read-locked while a message is delivered
	byName [kinds]map[string]audience
	// notified counts the subscribed channels and patterns that can match keyspace notifications.
	notified int
}

// audience is the set of subscribers to one channel or pattern. The common case of a single subscriber needs no
// map.
type audience struct {
	first  *subscriber // may be nil
	others map[*subscriber]struct{}
}

func (a audience) size() int {
	if a.first == nil {
		return len(a.others)
	}
	return 1 + len(a.others)
}

// count returns the number of subscribers that pass the filter selected. A nil filter passes all.
func (a audience) count(selected func(*subscriber) bool) (n int) {
	if selected == nil {
		return a.size()
	}
	if a.first != nil && selected(a.first) {
		n++
	}
	for who := range a.others {
		if selected(who) {
			n++
		}
	}
	return n
}

// give queues a message for the subscribers that pass the filter permitted, and returns how many accepted it. A
// nil filter passes all.
func (a audience) give(permitted func(*subscriber) bool, p *publication, head ...[]byte) (taken int) {
	offer := func(who *subscriber) {
		if (permitted == nil || permitted(who)) && who.push(p, head...) {
			taken++
		}
	}
	if a.first != nil {
		offer(a.first)
	}
	for who := range a.others {
		offer(who)
	}
	return taken
}

// add registers a subscription that the subscriber does not have yet.
func (s *subscribers) add(k kind, name string, who *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byName[k] == nil {
		s.byName[k] = map[string]audience{}
	}
	a, known := s.byName[k][name]
	switch {
	case a.first == nil:
		a.first = who
	case a.others == nil:
		a.others = map[*subscriber]struct{}{who: {}}
	default:
		a.others[who] = struct{}{}
	}
	s.byName[k][name] = a
	if !known {
		s.countNotified(k, name, 1)
	}
}

// remove unregisters a subscription. It receives nothing once remove has returned.
func (s *subscribers) remove(k kind, name string, who *subscriber) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a := s.byName[k][name]
	if a.first == who {
		a.first = nil
	}
	delete(a.others, who)
	if a.size() > 0 {
		s.byName[k][name] = a
		return
	}
	delete(s.byName[k], name)
	if len(s.byName[k]) == 0 {
		s.byName[k] = nil // a map never shrinks
	}
	s.countNotified(k, name, -1)
}

func (s *subscribers) countNotified(k kind, name string, delta int) {
	if matchesNotifications(k, []byte(name)) {
		s.notified += delta
	}
}

// anyNotified reports whether keyspace notifications can match a subscription.
func (s *subscribers) anyNotified() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.notified > 0
}

// deliverIf queues a message for the channel's subscribers that pass the filter permitted, and returns the
// number of deliveries. A nil filter passes all. A client gets one delivery for its subscription to the
// channel, and one for each matching pattern.
func (s *subscribers) deliverIf(permitted func(*subscriber) bool, k kind, channel, message []byte) (taken int) {
	if k != shards {
		return s.deliverNamed(permitted, channel, "", message)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byName[shards][string(channel)].give(permitted, &publication{data: message}, []byte("smessage"), channel)
}

// deliverNamed queues a message for the permitted subscribers of a channel, and of the matching patterns that
// end in suffix. It returns the number of deliveries.
func (s *subscribers) deliverNamed(permitted func(*subscriber) bool, channel []byte, suffix string, message []byte) (taken int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	p := &publication{data: message}
	taken = s.byName[channels][string(channel)].give(permitted, p, []byte("message"), channel)
	for pattern, to := range s.byName[patterns] {
		if strings.HasSuffix(pattern, suffix) && glob.Match([]byte(pattern), channel) {
			taken += to.give(permitted, p, []byte("pmessage"), []byte(pattern), channel)
		}
	}
	return taken
}

// names calls add for each channel or pattern that matches q and has a subscriber that passes the filter
// selected.
func (s *subscribers) names(selected func(*subscriber) bool, q *roster.Query, add func(string)) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name, to := range s.byName[q.Kind] {
		if roster.Covers(q, name) && glob.Match(q.Args[0], []byte(name)) && to.count(selected) > 0 {
			add(name)
		}
	}
}

// count returns the number of subscriptions to a channel, and optionally to the patterns that match it.
func (s *subscribers) count(selected func(*subscriber) bool, k kind, channel []byte, withPatterns bool) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	n := s.byName[k][string(channel)].count(selected)
	if withPatterns {
		for pattern, to := range s.byName[patterns] {
			if glob.Match([]byte(pattern), channel) {
				n += to.count(selected)
			}
		}
	}
	return n
}

// sizes returns the numbers of channels, patterns and shard channels that have subscribers.
func (s *subscribers) sizes() (sizes [kinds]int) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for k := range sizes {
		sizes[k] = len(s.byName[k])
	}
	return sizes
}
