package watch

import "github.com/thunderdb/thunderdb/internal/store/namespace"

const (
	// maxCoverBytes keeps a node's scopes within one control call.
	maxCoverBytes = 256 << 10
	// scopeOverhead is about the encoded size of a scope beside its key.
	scopeOverhead = 40
	// maxScopeKey is the length above which a scope is always widened.
	maxScopeKey = 1024
)

// wireScope is a Scope whose key survives JSON.
type wireScope struct {
	DB     namespace.ID `json:"db,omitempty"`
	Key    []byte       `json:"key,omitempty"`
	Prefix bool         `json:"prefix,omitempty"`
}

func (s Scope) wire() wireScope { return wireScope{s.DB, []byte(s.Key), s.Prefix} }

func (s wireScope) scope() Scope { return Scope{s.DB, string(s.Key), s.Prefix} }

// cover is the set of scopes that a node subscribes to. It contains the keys of all of the node's watchers.
// If their scopes are too many, it widens them to shorter prefixes.
type cover struct {
	counts  map[Scope]int // how many watched scopes each stands for
	bytes   int
	longest int // of a key
	built   int // the number of watched scopes when it was built
}

// newCover returns the narrowest cover of some scopes that fits in maxCoverBytes.
func newCover[V any](scopes map[Scope]V) cover {
	for longest := maxScopeKey; ; longest /= 2 {
		c := cover{counts: map[Scope]int{}, longest: longest, built: len(scopes)}
		for s := range scopes {
			c.count(s, 1)
		}
		if c.bytes <= maxCoverBytes {
			return c
		}
	}
}

// count adds or removes a watched scope. It returns the scope that stands for it, and whether that has
// entered or left the cover.
func (c *cover) count(s Scope, delta int) (widened Scope, changed bool) {
	if len(s.Key) > c.longest {
		s = Scope{DB: s.DB, Key: s.Key[:c.longest], Prefix: true}
	}
	before := c.counts[s]
	c.counts[s] += delta
	if c.counts[s] == 0 {
		delete(c.counts, s)
	} else if before != 0 {
		return s, false
	}
	c.bytes += delta * (len(s.Key) + scopeOverhead)
	return s, true
}

// outdated reports whether the cover should be rebuilt for a number of watched scopes, because it has
// outgrown its limit or could be narrower.
func (c *cover) outdated(scopes int) bool {
	couldBeNarrower := c.longest < maxScopeKey && scopes < c.built/2
	return c.bytes > maxCoverBytes || couldBeNarrower
}

func (c *cover) wire() []wireScope {
	all := make([]wireScope, 0, len(c.counts))
	for s := range c.counts {
		all = append(all, s.wire())
	}
	return all
}

// countScope updates the cover after a scope has got its first watcher or lost its last.
func (s *session) countScope(scope Scope, delta int) {
	widened, changed := s.cover.count(scope, delta)
	rebuilt := s.cover.outdated(len(s.watchers.scopes))
	if rebuilt {
		s.cover = newCover(s.watchers.scopes)
	}
	if !changed && !rebuilt {
		return
	}
	s.generation++
	for _, l := range s.links {
		if rebuilt {
			l.sendAll()
		} else {
			l.sendEdit(widened, delta > 0)
		}
	}
}
