package redisapi

import (
	"bytes"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// This file has COMMAND and the HELP subcommands, whose replies are generated from the command table.

// help lists the subcommands of a command, as in CLIENT HELP.
func help(c *conn, args [][]byte) error {
	first := strings.ToLower(string(args[0]))
	lines := []string{strings.ToUpper(first) + " <subcommand> [<arg> [value] [opt] ...]. Subcommands are:"}
	for _, name := range c.s.commands.Subcommands[first] {
		lines = append(lines, strings.ToUpper(name[len(first)+1:]), "    "+c.s.commands.ByName[name].Summary)
	}
	c.out.Array(len(lines))
	for _, line := range lines {
		c.out.Status(line)
	}
	return nil
}

func commandCount(c *conn, _ [][]byte) error {
	c.out.Int(int64(len(c.s.commands.Top)))
	return nil
}

// commandAll handles COMMAND without arguments, which describes every command.
func commandAll(c *conn, _ [][]byte) error {
	c.out.Array(len(c.s.commands.Top))
	for _, name := range c.s.commands.Top {
		c.describeCommand(name)
	}
	return nil
}

func commandInfo(c *conn, args [][]byte) error {
	if len(args) == 2 {
		return commandAll(c, args)
	}
	c.out.Array(len(args) - 2)
	for _, arg := range args[2:] {
		c.describeCommand(strings.ToLower(string(arg)))
	}
	return nil
}

// describeCommand writes a command's entry in the COMMAND INFO reply, or null if the command is unknown.
func (c *conn) describeCommand(name string) {
	r := c.s.commands.ByName[name]
	parts := c.s.commands.Subcommands[name]
	if r == nil && parts == nil {
		c.out.Null()
		return
	}
	if r == nil {
		r = &row{Spec: command.Spec{Name: name, Arity: -2}}
	}
	var flags []string
	switch {
	case r.flags&write != 0:
		flags = append(flags, "write")
	case r.Keys.Any():
		flags = append(flags, "readonly")
	}
	if r.data != nil && r.data.Timeout != nil {
		flags = append(flags, "blocking")
	}
	if r.Keys.Movable() {
		flags = append(flags, "movablekeys")
	}
	if r.flags&noAuth != 0 {
		flags = append(flags, "no_auth")
	}
	if r.flags&onChannels != 0 {
		flags = append(flags, "pubsub")
	}
	keys := r.routingKeys()
	c.out.Array(10)
	c.out.String(r.Name)
	c.out.Int(int64(r.Arity))
	c.out.Set(len(flags))
	for _, flag := range flags {
		c.out.Status(flag)
	}
	c.out.Int(int64(keys.First))
	c.out.Int(int64(keys.Last))
	c.out.Int(int64(keys.Step))
	c.out.Set(0)   // ACL categories
	c.out.Array(0) // tips
	c.out.Array(0) // key specifications
	c.out.Array(len(parts))
	for _, part := range parts {
		c.describeCommand(part)
	}
}

// routingKeys returns the arguments by which cluster clients choose a node. Shard channels count as keys.
func (r *row) routingKeys() command.Keys {
	switch r.Name {
	case "spublish":
		return command.Keys{First: 1, Last: 1, Step: 1}
	case "ssubscribe", "sunsubscribe":
		return command.Keys{First: 1, Last: -1, Step: 1}
	}
	return r.Keys
}

// commandList handles COMMAND LIST [FILTERBY PATTERN pattern | MODULE name | ACLCAT category]. The last two
// filters match nothing, because a node has no modules or ACL categories.
func commandList(c *conn, args [][]byte) error {
	pattern := []byte("*")
	if len(args) > 2 {
		if len(args) != 5 || !strings.EqualFold(string(args[2]), "FILTERBY") {
			return command.ErrSyntax
		}
		switch strings.ToUpper(string(args[3])) {
		case "PATTERN":
			pattern = bytes.ToLower(args[4])
		case "MODULE", "ACLCAT":
			pattern = nil
		default:
			return command.ErrSyntax
		}
	}
	names := slices.Clone(c.s.commands.Top)
	for _, parts := range c.s.commands.Subcommands {
		names = append(names, parts...)
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !glob.Match(pattern, []byte(name)) })
	c.out.Array(len(names))
	for _, name := range names {
		c.out.String(name)
	}
	return nil
}

func commandDocs(c *conn, args [][]byte) error {
	var names []string
	for _, arg := range args[2:] {
		if name := strings.ToLower(string(arg)); c.s.commands.Has(name) {
			names = append(names, name)
		}
	}
	if len(args) == 2 {
		names = c.s.commands.Top
	}
	c.out.Map(len(names))
	for _, name := range names {
		c.document(name)
	}
	return nil
}

// document writes the name and the description of a command.
func (c *conn) document(name string) {
	r := c.s.commands.ByName[name]
	parts := c.s.commands.Subcommands[name]
	c.out.String(name)
	switch {
	case r == nil:
		c.out.Map(2)
		c.out.String("summary")
		c.out.String("A container for subcommands.")
	case parts == nil:
		c.out.Map(1)
		c.out.String("summary")
		c.out.String(r.Summary)
		return
	default:
		c.out.Map(2)
		c.out.String("summary")
		c.out.String(r.Summary)
	}
	c.out.String("subcommands")
	c.out.Map(len(parts))
	for _, part := range parts {
		c.document(part)
	}
}

func commandGetKeys(c *conn, args [][]byte) error {
	r, err := c.s.commands.Find(args[2:])
	switch {
	case err != nil && c.s.commands.Has(strings.ToLower(string(args[2]))):
		return resp.Error("ERR Invalid number of arguments specified for command")
	case err != nil:
		return resp.Error("ERR Invalid command specified")
	case !r.Keys.Any():
		return resp.Error("ERR The command has no key arguments")
	}
	found := slices.Collect(r.Keys.Of(args[2:]))
	if r.data != nil {
		if _, store := r.data.SortKeys(args[2:]); store != nil {
			found = append(found, store)
		}
	}
	c.out.Array(len(found))
	for _, key := range found {
		c.out.Bulk(key)
	}
	return nil
}
