package redisapi

import (
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/keyscan"
)

func (c *conn) readKeys(s command.Selection) ([][]byte, keyscan.Cursor, error) {
	reserve := func(bytes int) error {
		if bytes <= small || s.Count > 0 { // the session holds a page
			return nil
		}
		return c.holdForCommand(bytes)
	}
	pager := keyscan.Pager{List: c.session.List, Ring: c.s.node.Ring, Bookmarks: c.s.service.Bookmarks}
	lister := command.Lister{Pager: pager, Atomic: c.session.Atomic, ListFrom: c.session.ListFrom, Previous: &c.scanned, Reserve: reserve}
	keys, span, err := lister.Read(c.ctx, s)
	if err != nil {
		return nil, keyscan.Cursor{}, command.Rejection(err)
	}
	return keys, span.Next.Cursor, nil
}

func (c *conn) listKeys(s command.Selection) error {
	keys, next, err := c.readKeys(s)
	if err == nil {
		c.out.Value(s.Reply(keys, next))
	}
	return err
}

func scan(c *conn, args [][]byte) error {
	scope, err := c.shard.scope()
	if err != nil {
		return err
	}
	s, err := command.ParseScan(c.session.DB, scope, args)
	if err != nil {
		return err
	}
	return c.listKeys(s)
}

// keysLike is KEYS pattern.
func keysLike(c *conn, args [][]byte) error {
	scope, err := c.shard.scope()
	if err != nil {
		return err
	}
	return c.listKeys(command.Selection{DB: c.session.DB, Scope: scope, Pattern: string(args[1])})
}

func randomKey(c *conn, _ [][]byte) error {
	scope, err := c.shard.scope()
	if err != nil {
		return err
	}
	reply, err := command.RandomKey(c.session.DB, scope, c.s.node.Ring(), rand.New(rand.NewPCG(rand.Uint64(), 0)), c.readKeys)
	if err == nil {
		c.out.Value(reply)
	}
	return err
}
