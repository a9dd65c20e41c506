package command

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/data/collection"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// This file has KEYS, SCAN and RANDOMKEY for both connections and scripts. The cursor of SCAN is a position
// of node.ByPosition, so it is valid on any node.

const (
	minScanKeys, maxScanKeys = 32, 1000 // a page costs the same for fewer
	maxCursor                = 1 << 48

	// MaxRecount is the size up to which DBSIZE lists a database whose replicas disagree.
	MaxRecount = 10_000
)

// Selection is the keys that KEYS or one SCAN returns.
type Selection struct {
	DB            namespace.ID
	Pattern, Type string // any type if that is empty
	First         uint64 // the cursor
	Count         int    // about how many keys to examine; 0 means all
	Scope         Scope
}

// ParseScan parses SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
func ParseScan(db namespace.ID, scope Scope, args [][]byte) (Selection, error) {
	first, err := scope.parseCursor(args[1])
	s := Selection{DB: db, Pattern: "*", First: first, Count: minScanKeys, Scope: scope}
	if err != nil {
		return s, err
	}
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		switch {
		case len(rest) == 1:
			return s, ErrSyntax
		case isOption(rest[0], "MATCH"):
			s.Pattern = string(rest[1])
		case isOption(rest[0], "TYPE"):
			s.Type = strings.ToLower(string(rest[1]))
		case isOption(rest[0], "COUNT"):
			count, err := ParseInt(rest[1])
			if count < 1 {
				return s, cmp.Or[error](err, ErrSyntax)
			}
			s.Count = int(min(max(count, minScanKeys), maxScanKeys))
		default:
			return s, ErrSyntax
		}
	}
	return s, nil
}

// Reply returns the reply to KEYS or SCAN.
func (s *Selection) Reply(keys [][]byte, next uint64) resp.Value {
	if s.Count == 0 {
		return bulkArray(keys)
	}
	return resp.Array(resp.String(s.Scope.formatCursor(next)), bulkArray(keys))
}

func (s *Selection) matches(key []byte, contentType string) bool {
	hasType := s.Type == "" || s.Type == collection.TypeOf(contentType).String()
	return hasType && s.Scope.slots.HasKey(key) && glob.Match([]byte(s.Pattern), key)
}

// Lister reads selections.
type Lister struct {
	List func(node.ListRequest) (node.Page, error)
	Ring func() *ring.Ring // not nil once List has succeeded
	// Reserve is called after each page with the memory of the keys so far, and of their reply.
	Reserve func(bytes int) error
}

// Read returns the selected keys, and the cursor to continue from, or 0 at the end. A SCAN returns all
// keys of one or more positions. For a node without positions, each partition is one.
func (l Lister) Read(s Selection) (keys [][]byte, next uint64, err error) {
	const keyBytes = 128
	req := node.ListRequest{DB: int(s.DB), Prefix: glob.Prefix([]byte(s.Pattern)), Limit: cmp.Or(s.Count, maxScanKeys)}
	if s.Count > 0 {
		req.Order, req.Position, req.From = node.ByPosition, s.First, int(s.First%ring.MaxPartitions)
	}
	var last uint64 // the position of the last key
	for size, beforeLast := 0, 0; ; {
		page, err := l.List(req)
		if err != nil {
			return nil, 0, err
		}
		for i := range page.Entries {
			if e := &page.Entries[i]; s.matches(e.Key, e.ContentType) {
				if position := cmp.Or(e.Position, uint64(l.Ring().Partition(s.DB.Key(e.Key)))); position != last {
					last, beforeLast = position, len(keys)
				}
				keys, size = append(keys, bytes.Clone(e.Key)), size+keyBytes+2*len(e.Key)
			}
		}
		if err := l.Reserve(size); err != nil || page.Complete {
			return keys, 0, err
		}
		if next = cmp.Or(page.Position, uint64(page.Next)); s.Count > 0 && (page.Next > req.From || next > s.First) {
			if next == last {
				keys = keys[:beforeLast]
			}
			return keys, next, nil
		}
		req.Cursor, req.Limit = page.Cursor, min(2*req.Limit, maxScanKeys)
	}
}

// RandomKey returns one of the keys that follow a random position. r may be nil.
func RandomKey(db namespace.ID, scope Scope, r *ring.Ring, random *rand.Rand, read func(Selection) ([][]byte, uint64, error)) (resp.Value, error) {
	s := Selection{DB: db, Pattern: "*", Count: minScanKeys, Scope: scope}
	if r != nil {
		s.First = uint64(random.Uint32())*ring.MaxPartitions + uint64(random.IntN(r.Partitions()))
	}
	for fromStart := s.First == 0; ; {
		keys, next, err := read(s)
		switch {
		case err != nil:
			return resp.Value{}, err
		case len(keys) > 0:
			return resp.Bulk(keys[random.IntN(len(keys))]), nil
		case next == 0 && fromStart:
			return resp.Null(), nil
		}
		s.First, fromStart = next, fromStart || next == 0
	}
}
