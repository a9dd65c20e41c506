package redisapi

import (
	"math/rand/v2"

	"github.com/thunderdb/thunderdb/internal/engine/command"
)

func (c *conn) readKeys(s command.Selection) ([][]byte, uint64, error) {
	keys, next, err := command.Lister{List: c.session.List, Ring: c.s.node.Ring, Reserve: func(bytes int) error {
		if bytes <= small || s.Count > 0 { // the session holds a page
			return nil
		}
		return c.holdForCommand(bytes)
	}}.Read(s)
	if err != nil {
		return nil, 0, command.Rejection(err)
	}
	return keys, next, nil
}

func (c *conn) listKeys(s command.Selection) error {
	if s.First == 0 && c.listedElsewhere(s.Pattern) { // Any node continues a scan.
		c.out.Value(s.Reply(nil, 0))
		return nil
	}
	keys, next, err := c.readKeys(s)
	if err == nil {
		c.out.Value(s.Reply(keys, next))
	}
	return err
}

func scan(c *conn, args [][]byte) error {
	scope, err := c.scope()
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
	scope, err := c.scope()
	if err != nil {
		return err
	}
	return c.listKeys(command.Selection{DB: c.session.DB, Scope: scope, Pattern: string(args[1])})
}

func randomKey(c *conn, _ [][]byte) error {
	scope, err := c.scope()
	if err != nil {
		return err
	}
	reply, err := command.RandomKey(c.session.DB, scope, c.s.node.Ring(), rand.New(rand.NewPCG(rand.Uint64(), 0)), c.readKeys)
	if err == nil {
		c.out.Value(reply)
	}
	return err
}
