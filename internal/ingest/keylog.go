package ingest

import (
	"fmt"
	"slices"
	"sort"
)

// This file finds the key of a line of an import, in bounded memory.

const (
	// A KeyLog has at most logChunks of chunkBytes, which is more than a node holds of an import.
	logChunks  = 192
	chunkBytes = 256 << 10
	// loggedName is how much of a name is kept. It covers every key that can be stored.
	loggedName = 1024
)

// LoggedKey is a key that was sent as one or more lines.
type LoggedKey struct {
	Line    int64 // the number of the key's first line
	DB      int
	Name    []byte
	InParts bool
}

// String names the key and its database for a message.
func (k LoggedKey) String() string {
	if len(k.Name) > loggedName {
		return fmt.Sprintf("db %d, key %.64q...", k.DB, k.Name)
	}
	return fmt.Sprintf("db %d, key %q", k.DB, k.Name)
}

// KeyLog remembers the keys of the latest lines, because a node reports failures by line, and later.
// It is not safe for concurrent use.
type KeyLog struct {
	chunks []logChunk
	lines  int64
}

type logChunk struct {
	first int64 // the line of its first key
	keys  []loggedKey
	names []byte
}

// loggedKey has offsets into its chunk.
type loggedKey struct{ line, nameEnd, db int32 }

const loggedKeyBytes = 12

// Lines returns the number of lines that were added.
func (l *KeyLog) Lines() int64 { return l.lines }

// Add records the next line, which starts a key or continues the previous one.
func (l *KeyLog) Add(db int, name []byte, continues bool) {
	l.lines++
	if continues {
		return
	}
	if n := len(l.chunks); n == 0 || len(l.chunks[n-1].names)+loggedKeyBytes*len(l.chunks[n-1].keys) >= chunkBytes {
		if n > 0 {
			full := &l.chunks[n-1]
			full.keys = slices.Clone(full.keys) // without spare capacity
			full.names = slices.Clone(full.names)
		}
		l.chunks = append(slices.Delete(l.chunks, 0, max(0, n+1-logChunks)), logChunk{first: l.lines})
	}
	c := &l.chunks[len(l.chunks)-1]
	c.names = append(c.names, name[:min(len(name), loggedName+1)]...)
	c.keys = append(c.keys, loggedKey{int32(l.lines - c.first), int32(len(c.names)), int32(db)})
}

// Find returns the key of a line. Its InParts may also be set for the latest key, which could continue.
func (l *KeyLog) Find(line int64) (key LoggedKey, ok bool) {
	at := sort.Search(len(l.chunks), func(i int) bool { return l.chunks[i].first > line }) - 1
	if at < 0 || line > l.lines {
		return key, false
	}
	c := &l.chunks[at]
	i := sort.Search(len(c.keys), func(i int) bool { return c.first+int64(c.keys[i].line) > line }) - 1
	k := c.keys[i]
	nameStart := int32(0)
	if i > 0 {
		nameStart = c.keys[i-1].nameEnd
	}
	inParts := i+1 == len(c.keys) || c.keys[i+1].line > k.line+1
	return LoggedKey{c.first + int64(k.line), int(k.db), c.names[nameStart:k.nameEnd], inParts}, true
}
