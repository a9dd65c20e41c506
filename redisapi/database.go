package redisapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// databases is a Node that counts and flushes databases without listing their keys.
type databases interface {
	Count(ctx context.Context) ([]node.KeyCount, error)
	Flush(ctx context.Context, db int) error
}

var _ databases = (*node.Node)(nil)

// maxRecount is the size up to which DBSIZE lists a database whose replicas disagree.
const maxRecount = 10_000

func selectDB(c *conn, args [][]byte) error {
	db, err := command.ParseDB(args[1])
	if err != nil {
		return err
	}
	// A starting node does not know its level yet. It rejects the commands that follow if necessary,
	// which is safer than leaving a client that ignores this error in database 0.
	if err := feature.Check(c.s.node, feature.Namespaces, "a database other than 0"); db != 0 && errors.Is(err, feature.ErrDisabled) {
		return command.Rejection(err)
	}
	c.use(db)
	c.out.OK()
	return nil
}

func (c *conn) use(db namespace.ID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.planner.DB, c.about.db = db, db
}

func (c *conn) db() int { return int(c.planner.DB) }

// counts returns the size of each database, or nil if the cluster has no counts at the moment.
func (c *conn) counts() ([]node.KeyCount, error) {
	n, ok := c.s.node.(databases)
	if !ok {
		return nil, nil
	}
	ctx := c.deadline(false)
	defer c.release(ctx)
	counts, err := n.Count(ctx)
	if err == nil || errors.Is(err, feature.ErrDisabled) || errors.Is(err, node.ErrCounting) {
		return counts, nil
	}
	return nil, command.Rejection(err)
}

func dbSize(c *conn, _ [][]byte) error {
	if err := c.grant.CheckListing(nil); err != nil {
		return command.Rejection(err)
	}
	counts, err := c.counts()
	var size int64
	switch db := c.db(); {
	case err != nil:
	case counts != nil && (counts[db].Agreed || counts[db].Keys > maxRecount):
		size = counts[db].Keys
	default:
		err = c.each(db, nil, func(page []node.Listed) error {
			size += int64(len(page))
			return nil
		})
	}
	if err == nil {
		c.out.Int(size)
	}
	return err
}

// infoPatience is how long INFO waits for counts. Clients send it when they connect.
const infoPatience = time.Second

func infoKeyspace(c *conn) (lines []string) {
	var counts []node.KeyCount
	if n, ok := c.s.node.(databases); ok {
		ctx, cancel := context.WithTimeout(c.ctx, infoPatience)
		defer cancel()
		counts, _ = n.Count(ctx) // INFO must also work without a quorum
	}
	if counts == nil {
		counts = []node.KeyCount{{Keys: c.keysAbout()}}
	}
	for db, count := range counts {
		if count.Keys > 0 {
			lines = append(lines, fmt.Sprintf("db%d:keys=%d,expires=%d,avg_ttl=0", db, count.Keys, count.Expiring)) // clients parse all three
		}
	}
	return lines
}

func flushDB(c *conn, args [][]byte) error  { return c.flush(c.db(), args) }
func flushAll(c *conn, args [][]byte) error { return c.flush(node.AllDatabases, args) }

// flush deletes up to a page of keys one by one, which neither forces a full backup nor fails the
// WATCH of a missing key. It leaves more to the node, if the cluster supports that.
func (c *conn) flush(db int, args [][]byte) error {
	if len(args) > 2 || len(args) == 2 && !strings.EqualFold(string(args[1]), "SYNC") && !strings.EqualFold(string(args[1]), "ASYNC") {
		return command.ErrSyntax
	}
	if err := cmp.Or(c.grant.CheckListing(nil), c.grant.Check(auth.Write)); err != nil {
		return command.Rejection(err)
	}
	n, fast := c.s.node.(databases)
	fast = fast && feature.Check(n, feature.Flush, "a flush") == nil
	for req := (node.ListRequest{DB: db, Limit: pageKeys}); ; {
		page, err := c.list(req)
		switch {
		case err != nil:
		case fast && !page.Complete:
			page.Complete, err = true, c.flushAtOnce(n, db)
		default:
			err = c.deleteListed(page.Entries)
		}
		switch {
		case err != nil && req.Cursor != "":
			return command.Partial(err)
		case err != nil:
			return err
		case page.Complete:
			c.out.OK()
			return nil
		}
		req.Cursor = page.Cursor
	}
}

func (c *conn) flushAtOnce(n databases, db int) error {
	ctx := c.deadline(true)
	defer c.release(ctx)
	ops := []kv.Op{{Verb: kv.Delete}} // errors mean the same as those of a delete
	replies := failed(ops, n.Flush(ctx, db))
	c.exchange.unrepeatable = c.exchange.unrepeatable || command.MayHaveWritten(&ops[0], &replies[0])
	return command.Failure(ops, replies)
}

func (c *conn) deleteListed(keys []node.Listed) error {
	ops := make([]kv.Op, len(keys))
	for i := range keys {
		ops[i].Verb, ops[i].Key = kv.Delete, namespace.ID(keys[i].DB).Key(keys[i].Key)
	}
	return command.Failure(ops, c.performAll(ops))
}
