package command

import (
	"bytes"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// Handlers see clients' keys, and operations carry stored keys. Plan and the Keyspaces of
// transactions map between them.

// ParseDB returns a database number, or an error reply.
func ParseDB(arg []byte) (namespace.ID, error) {
	n, err := ParseInt(arg)
	switch {
	case err != nil:
		return 0, err
	case n < 0 || n >= namespace.Databases:
		return 0, resp.Error("ERR DB index is out of range")
	}
	return namespace.ID(n), nil
}

// destination is where COPY or MOVE writes.
type destination struct {
	db      namespace.ID
	key     []byte
	replace bool
}

type destinationParser func(selected namespace.ID, args [][]byte) (destination, error)

// copyDestination parses COPY source destination [DB db] [REPLACE].
func copyDestination(selected namespace.ID, args [][]byte) (to destination, err error) {
	to.db = selected
	to.key = args[2]
	for rest := args[3:]; len(rest) > 0 && err == nil; rest = rest[1:] {
		switch option := strings.ToUpper(string(rest[0])); {
		case option == "REPLACE":
			to.replace = true
		case option == "DB" && len(rest) > 1:
			rest = rest[1:]
			to.db, err = ParseDB(rest[0])
		default:
			err = ErrSyntax
		}
	}
	return to, err
}

// moveDestination parses MOVE key db.
func moveDestination(_ namespace.ID, args [][]byte) (destination, error) {
	db, err := ParseDB(args[2])
	return destination{db: db, key: args[1]}, err
}

// writingTo declares a key that a MultiKey command may use in another database.
func (c Command) writingTo(parse destinationParser) Command {
	c.destination = parse
	return c
}

func copyKey(ks Keyspace, args [][]byte) resp.Value {
	return transferKey(ks, args, copyDestination, false)
}
func moveKey(ks Keyspace, args [][]byte) resp.Value {
	return transferKey(ks, args, moveDestination, true)
}

func transferKey(ks Keyspace, args [][]byte, parse destinationParser, deleteSource bool) resp.Value {
	selected := namespace.Internal // a number that no client can give
	target := ks
	v := ks.transaction()
	if v != nil {
		selected = v.db
	}
	to, err := parse(selected, args)
	switch {
	case err != nil:
		return resp.Fail(err)
	case to.db == selected && bytes.Equal(args[1], to.key):
		return resp.Fail(errSameObject)
	case v != nil:
		target = v.in(to.db)
	case to.db != selected:
		return resp.Fail(resp.Error("ERR another database is not available here"))
	}
	source := ks.Get(args[1])
	if source == nil || (!to.replace && target.Get(to.key) != nil) {
		return resp.Int(0)
	}
	if deleteSource {
		target.Set(to.key, *source)
		ks.Delete(args[1])
	} else {
		target.Set(to.key, duplicate(ks, target, args[1], *source))
	}
	return resp.Int(1)
}

// storedKeys returns the stored keys that a call may use.
func (c *Command) storedKeys(db namespace.ID, args [][]byte) (keys [][]byte) {
	for key := range c.Keys.Of(args) {
		keys = append(keys, db.Key(key))
	}
	if c.destination != nil {
		if to, err := c.destination(db, args); err == nil { // otherwise the handler reports it
			keys = append(keys, to.db.Key(to.key))
		}
	}
	return keys
}
