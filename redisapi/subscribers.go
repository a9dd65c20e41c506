package redisapi

import (
	"slices"
	"sync"

	"github.com/thunderdb/thunderdb/internal/glob"
)

// kind is how a client listens.
type kind int

const (
	channels kind = iota
	patterns      // of channels
	shards        // channels of SPUBLISH, which are apart from the others
	kinds    = 3
)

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

// deliver gives a message to who listens, and returns how many took it. A client gets it, and
// counts, once for the channel and once for each pattern that fits.
func (s *subscribers) deliver(k kind, channel, message []byte) (taken int) {
	return s.deliverIf(nil, k, channel, message)
}

// deliverIf is deliver to the subscribers that permitted accepts, or to all if it is nil.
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

// names returns the channels that somebody listens to and that fit a pattern, in order.
func (s *subscribers) names(k kind, pattern []byte) (found []string) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for name := range s.byName[k] {
		if glob.Match(pattern, []byte(name)) {
			found = append(found, name)
		}
	}
	slices.Sort(found)
	return found
}

// count returns how many listen to a channel.
func (s *subscribers) count(k kind, name []byte) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.byName[k][string(name)])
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
