package command

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
)

// This file has KEYS, SCAN and RANDOMKEY for both connections and scripts. Package keyscan defines the pages of SCAN.

const (
	minScanKeys, maxScanKeys = 32, keyscan.MaxCount // a page costs the same for fewer

	// maxKeysTime limits KEYS, and with it the snapshot that executors keep for a node that has failed meanwhile.
	maxKeysTime = 10 * time.Minute
	// searchPatience is how long KEYS keeps its snapshot in a transaction. It leaves time to list those keys again.
	searchPatience = 2 * time.Second

	// MaxRecount is the size up to which DBSIZE lists a database whose replicas disagree.
	MaxRecount = 10_000
)

// Selection is the keys that KEYS or one SCAN returns.
type Selection struct {
	DB            namespace.ID
	Pattern, Type string // any type if that is empty
	First         keyscan.Cursor
	Count         int // about how many keys to examine; 0 means all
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
func (s *Selection) Reply(keys [][]byte, next keyscan.Cursor) resp.Value {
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
	keyscan.Pager
	// Atomic is [node.Node.Atomic], and ListFrom is List with another source than the node.
	Atomic   func(node.PageBuilder) node.PageSource
	ListFrom func(node.PageSource, node.ListRequest) (node.Page, error)
	// InTransaction makes KEYS go on without its snapshot once it is long, so that busy writers cannot make it fail.
	InTransaction bool
	// Previous holds the end of the client's last page of SCAN. Read updates it.
	Previous *keyscan.Place
	// Reserve is called after each page with the memory of the keys so far, and of their reply.
	Reserve func(bytes int) error
}

// Read returns the selected keys, and the part of the database that it has examined.
func (l Lister) Read(ctx context.Context, s Selection) ([][]byte, keyscan.Span, error) {
	found := selectedKeys{selection: &s}
	prefix := glob.Prefix([]byte(s.Pattern))
	if s.Count == 0 {
		err := l.readAll(ctx, node.ListRequest{DB: int(s.DB), Prefix: prefix, Limit: maxScanKeys, AllNames: true}, &found)
		return found.keys, keyscan.Span{}, err
	}
	page, err := l.Pager.Read(ctx, keyscan.Request{
		DB: s.DB, Prefix: prefix, Cursor: s.First, Format: s.Scope.format, Count: s.Count, Previous: *l.Previous,
	})
	if err != nil {
		return nil, keyscan.Span{}, err
	}
	*l.Previous = page.Next
	found.add(page.Entries)
	return found.keys, page.Span, l.Reserve(found.bytes)
}

// errTooBusy is not TRYAGAIN, because clients would repeat a long listing that is likely to fail again.
const errTooBusy = resp.Error("ERR too many keys were created or deleted while KEYS ran; use SCAN, which needs no snapshot")

// errLeavesSnapshot ends a snapshot without its check, which is of no use for the first pages alone.
var errLeavesSnapshot = errors.New("the listing goes on without a snapshot")

// readAll lists all pages in one snapshot.
func (l Lister) readAll(ctx context.Context, req node.ListRequest, found *selectedKeys) error {
	ctx, cancel := context.WithTimeout(ctx, maxKeysTime)
	defer cancel()
	rest := req
	build := func(_ context.Context, req node.ListRequest, source node.PageSource) (node.Page, error) {
		*found = selectedKeys{selection: found.selection}
		rest = req
		return l.readSnapshot(source, &rest, found)
	}
	_, err := l.Atomic(build)(ctx, req)
	if !errors.Is(err, errLeavesSnapshot) {
		return err
	}
	for {
		page, err := l.readPage(l.List, &rest, found)
		if err != nil || page.Complete {
			return err
		}
	}
}

// readSnapshot adds the keys that a source lists, and returns its last page.
func (l Lister) readSnapshot(source node.PageSource, req *node.ListRequest, found *selectedKeys) (node.Page, error) {
	list := func(req node.ListRequest) (node.Page, error) { return l.ListFrom(source, req) }
	began := time.Now()
	for {
		page, err := l.readPage(list, req, found)
		isLong := len(found.keys) >= maxScanKeys || time.Since(began) > searchPatience
		switch {
		case err != nil, page.Complete:
			return page, err
		case l.InTransaction && (isLong || page.Truncated):
			return page, errLeavesSnapshot
		case page.Truncated:
			return page, errTooBusy
		}
	}
}

// readPage adds the keys of one page, and advances the request.
func (l Lister) readPage(list func(node.ListRequest) (node.Page, error), req *node.ListRequest, found *selectedKeys) (node.Page, error) {
	page, err := list(*req)
	if err != nil {
		return node.Page{}, err
	}
	req.Cursor = page.Cursor
	found.add(page.Entries)
	return page, l.Reserve(found.bytes)
}

// selectedKeys collects the keys that match a selection.
type selectedKeys struct {
	selection *Selection
	keys      [][]byte
	bytes     int // It counts the keys and their reply.
}

func (k *selectedKeys) add(entries []node.Listed) {
	const keyBytes = 128
	for i := range entries {
		if e := &entries[i]; k.selection.matches(e.Key, e.ContentType) {
			k.keys = append(k.keys, bytes.Clone(e.Key))
			k.bytes += keyBytes + 2*len(e.Key)
		}
	}
}

// ReadFunc returns the keys of a selection, and the cursor to continue from.
type ReadFunc func(Selection) ([][]byte, keyscan.Cursor, error)

// RandomKey returns one of the keys that follow a random position in hash order. r may be nil.
func RandomKey(db namespace.ID, scope Scope, r *ring.Ring, random *rand.Rand, read ReadFunc) (resp.Value, error) {
	s := Selection{DB: db, Pattern: "*", Count: minScanKeys, Scope: scope}
	if r != nil {
		s.First = keyscan.Cursor{Hash: random.Uint32(), Partition: random.IntN(r.Partitions())}
	}
	for fromStart := s.First.IsZero(); ; {
		keys, next, err := read(s)
		switch {
		case err != nil:
			return resp.Value{}, err
		case len(keys) > 0:
			return resp.Bulk(keys[random.IntN(len(keys))]), nil
		case next.IsZero() && fromStart:
			return resp.Null(), nil
		}
		s.First = next
		fromStart = fromStart || next.IsZero()
	}
}
