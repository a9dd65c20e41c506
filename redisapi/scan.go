package redisapi

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/glob"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/ring"
)

// The cursor of SCAN is a position of node.ByPosition, so it is valid on any node.

const (
	pageKeys  = 1000 // of a listing, but for that of a SCAN
	scanKeys  = 32   // of a SCAN at least: a page costs the same for fewer
	maxCursor = 1 << 48

	errCursor = resp.Error("ERR invalid cursor")
)

// list returns a page of keys.
func (c *conn) list(req node.ListRequest) (node.Page, error) {
	if err := c.grant.CheckListing(req.Prefix); err != nil {
		return node.Page{}, command.Rejection(err)
	}
	ctx := c.deadline(false)
	defer c.release(ctx)
	page, err := c.s.node.List(ctx, req)
	if err != nil {
		return page, command.Rejection(err)
	}
	if req.DB > 0 { // another implementation of Node may only know database 0
		page.Entries = slices.DeleteFunc(page.Entries, func(e node.Listed) bool { return e.DB != req.DB })
	}
	return page, nil
}

// each calls visit for all keys that begin with a prefix, a page at a time.
func (c *conn) each(db int, prefix []byte, visit func([]node.Listed) error) error {
	for req := (node.ListRequest{DB: db, Prefix: prefix, Limit: pageKeys}); ; {
		page, err := c.list(req)
		if err != nil {
			return err
		}
		if err := visit(page.Entries); err != nil || page.Complete {
			return err
		}
		req.Cursor = page.Cursor
	}
}

// positions returns all keys of one or more positions, and the position to continue from, or 0 at
// the end. For a Node without positions, each partition is one.
func (c *conn) positions(first uint64, limit int, prefix []byte) (found []node.Listed, next uint64, err error) {
	req := node.ListRequest{
		DB: c.db(), Prefix: prefix, Limit: max(scanKeys, limit),
		Order: node.ByPosition, Position: first, From: int(first % ring.MaxPartitions),
	}
	for {
		page, err := c.list(req)
		if found = append(found, page.Entries...); err != nil || page.Complete {
			return found, 0, err
		}
		if next = cmp.Or(page.Position, uint64(page.Next)); page.Next > req.From || next > first {
			r := c.s.node.Ring() // there is one, or there was no page
			return slices.DeleteFunc(found, func(e node.Listed) bool {
				return next == cmp.Or(e.Position, uint64(r.Partition(c.planner.DB.Key(e.Key))))
			}), next, nil
		}
		req.Cursor, req.Limit = page.Cursor, max(req.Limit, min(2*req.Limit, pageKeys))
	}
}

// scan is SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
func scan(c *conn, args [][]byte) error {
	first, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil {
		return errCursor
	}
	pattern, count, ofType := []byte("*"), int64(10), ""
	for rest := args[2:]; len(rest) > 0; rest = rest[2:] {
		if len(rest) == 1 {
			return command.ErrSyntax
		}
		switch strings.ToUpper(string(rest[0])) {
		case "MATCH":
			pattern = rest[1]
		case "COUNT":
			if count, err = command.ParseInt(rest[1]); err != nil {
				return err
			}
			if count < 1 {
				return command.ErrSyntax
			}
		case "TYPE":
			ofType = strings.ToLower(string(rest[1]))
		default:
			return command.ErrSyntax
		}
	}
	found, next, err := c.positions(first%maxCursor, int(min(count, pageKeys)), glob.Prefix(pattern))
	if err != nil {
		return err
	}
	var keys [][]byte
	for i := range found {
		if glob.Match(pattern, found[i].Key) && (ofType == "" || ofType == collection.TypeOf(found[i].ContentType).String()) {
			keys = append(keys, found[i].Key)
		}
	}
	c.out.Array(2)
	c.out.String(strconv.FormatUint(next, 10))
	c.bulks(keys)
	return nil
}

func (c *conn) bulks(all [][]byte) {
	c.out.Array(len(all))
	for _, b := range all {
		c.out.Bulk(b)
	}
}

// keysLike is KEYS pattern.
func keysLike(c *conn, args [][]byte) error {
	var keys [][]byte
	bytes := 0
	err := c.each(c.db(), glob.Prefix(args[1]), func(page []node.Listed) error {
		for i := range page {
			if key := page[i].Key; glob.Match(args[1], key) {
				keys = append(keys, key)
				bytes += 2*len(key) + queuedArgBytes // it is copied for the reply
			}
		}
		if bytes <= small {
			return nil
		}
		return c.work(bytes)
	})
	if err == nil {
		c.bulks(keys)
	}
	return err
}

// randomKey returns one of the keys that follow a random position.
func randomKey(c *conn, _ [][]byte) error {
	var begin uint64
	if r := c.s.node.Ring(); r != nil {
		begin = uint64(rand.Uint32())*ring.MaxPartitions + uint64(rand.IntN(r.Partitions()))
	}
	for first, around := begin, false; ; {
		found, next, err := c.positions(first, 1, nil)
		switch {
		case err != nil:
			return err
		case len(found) > 0:
			c.out.Bulk(found[rand.IntN(len(found))].Key)
			return nil
		case next == 0 && (around || begin == 0):
			c.out.Null()
			return nil
		}
		around = around || next == 0
		first = next
	}
}
