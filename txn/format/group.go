package format

import (
	"bytes"

	"github.com/cespare/xxhash/v2"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Group stands for the keys with one hash tag, or for the keys of one database that have none. Group 0 is the
// untagged keys of database 0, and also stands for several groups.
type Group uint64

// GroupOf returns the group of a key. As in Redis Cluster, its tag is what stands between its first "{" and the
// next "}", unless that is empty.
func GroupOf(db namespace.ID, key []byte) Group {
	if db == namespace.Internal {
		return 0
	}
	if open := bytes.IndexByte(key, '{'); open >= 0 {
		if n := bytes.IndexByte(key[open+1:], '}'); n > 0 {
			return Group(xxhash.Sum64(key[open+1:][:n]) | 1<<63)
		}
	}
	return Group(db)
}

// GroupOfStored returns the group of a stored key.
func GroupOfStored(key []byte) Group { return GroupOf(namespace.Split(key)) }

// Groups finds the group of a request. The zero value has no keys.
type Groups struct {
	common  Group
	hasKeys bool
}

// Add adds a key's group.
func (s *Groups) Add(g Group) {
	if s.hasKeys && g != s.common {
		g = 0
	}
	s.common = g
	s.hasKeys = true
}

// Common returns the group that all keys share, or 0.
func (s *Groups) Common() Group { return s.common }
