package redisapi

import (
	"math/rand/v2"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/glob"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// What is about all keys lists them. The cursor of SCAN is a number, and so the partition that
// the next call begins with: each call returns whole partitions. It is good on any node.

const (
	pageKeys = 1000 // of a listing, but for that of a SCAN
	scanKeys = 128  // of a SCAN at least: a page costs the same for fewer

	errCursor = resp.Error("ERR invalid cursor")
)

// list returns a page of keys.
func (c *conn) list(req node.ListRequest) (node.Page, error) {
	ctx := c.deadline(false)
	defer c.release(ctx)
	page, err := c.s.node.List(ctx, req)
	if err != nil {
		return page, command.Rejection(err)
	}
	return page, nil
}

// each calls visit for all keys that begin with a prefix, a page at a time.
func (c *conn) each(prefix []byte, visit func([]node.Listed) error) error {
	if err := c.grant.CheckListing(prefix); err != nil {
		return command.Rejection(err)
	}
	for req := (node.ListRequest{Prefix: prefix, Limit: pageKeys}); ; {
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

// partitions returns the keys of one or more whole partitions, and the one to go on with; 0
// where there is none.
func (c *conn) partitions(first, limit int, prefix []byte) (found []node.Listed, next int, err error) {
	if err := c.grant.CheckListing(prefix); err != nil {
		return nil, 0, command.Rejection(err)
	}
	for req := (node.ListRequest{From: first, Prefix: prefix, Limit: max(scanKeys, limit)}); ; {
		page, err := c.list(req)
		if err != nil {
			return nil, 0, err
		}
		found = append(found, page.Entries...)
		switch {
		case page.Complete:
			return found, 0, nil
		case page.Next > first:
			r := c.s.node.Ring() // there is one, or there was no page
			for len(found) > 0 && r.Partition(found[len(found)-1].Key) == page.Next {
				found = found[:len(found)-1]
			}
			return found, page.Next, nil
		}
		req.Cursor = page.Cursor
	}
}

// scan is SCAN cursor [MATCH pattern] [COUNT count] [TYPE type].
func scan(c *conn, args [][]byte) error {
	first, err := strconv.ParseUint(string(args[1]), 10, 64)
	if err != nil {
		return errCursor
	}
	pattern, count, ofType := []byte("*"), int64(10), "string"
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
	var found []node.Listed
	next := 0
	if ofType == "string" { // there are no others
		found, next, err = c.partitions(int(min(first, 1<<31-1)), int(min(count, pageKeys)), glob.Prefix(pattern))
	}
	if err != nil {
		return err
	}
	var keys [][]byte
	for i := range found {
		if glob.Match(pattern, found[i].Key) {
			keys = append(keys, found[i].Key)
		}
	}
	c.out.Array(2)
	c.out.String(strconv.Itoa(next))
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
	err := c.each(glob.Prefix(args[1]), func(page []node.Listed) error {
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

func dbSize(c *conn, _ [][]byte) error {
	count := 0
	err := c.each(nil, func(page []node.Listed) error {
		count += len(page)
		return nil
	})
	if err == nil {
		c.out.Int(int64(count))
	}
	return err
}

// randomKey returns a key of a partition by chance, or of the next that has any.
func randomKey(c *conn, _ [][]byte) error {
	begin := 0
	if r := c.s.node.Ring(); r != nil {
		begin = rand.IntN(r.Partitions())
	}
	for first, around := begin, false; ; {
		found, next, err := c.partitions(first, 1, nil)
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

// flush is FLUSHDB or FLUSHALL: it deletes every key that is there when it begins, one by one.
func flush(c *conn, args [][]byte) error {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "SYNC") && !strings.EqualFold(string(args[1]), "ASYNC") {
		return command.ErrSyntax
	}
	deleted := false
	err := c.each(nil, func(page []node.Listed) error {
		ops := make([]kv.Op, len(page))
		for i := range page {
			ops[i] = kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: page[i].Key}}
			if err := c.grant.CheckOp(&ops[i]); err != nil {
				return command.Rejection(err)
			}
		}
		if len(ops) == 0 {
			return nil
		}
		err := command.Failure(ops, c.ask(ops, true))
		deleted = deleted || err == nil
		return err
	})
	if err == nil {
		c.out.OK()
	} else if deleted {
		err = command.Partial(err)
	}
	return err
}
