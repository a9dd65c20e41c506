package follow

import (
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/tool/keylog"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/validate"
)

// key is a key and its database.
type key struct {
	db   int
	name string
}

func (k key) String() string { return keylog.Key{DB: k.db, Name: []byte(k.name)}.String() }

// check returns an error if a key cannot be imported.
func (k key) check() error {
	switch {
	case k.db >= namespace.Databases:
		return fmt.Errorf("ThunderDB has only the databases 0 to %d", namespace.Databases-1)
	case k.name == "" || len(k.name) > validate.MaxKey:
		return fmt.Errorf("a key must have 1 to %d bytes", validate.MaxKey)
	case k.reserved():
		return errReservedKey
	}
	return nil
}

// op is a command for the target. A name that starts in lower case is one of the helpers in commit.lua.
type op struct {
	db   int
	args []string
	// If expiryArg is not 0, that argument is the key's expiry. It is filled in from expires for each
	// attempt, because whether it must be held depends on the time.
	expiryArg int
	expires   int64
}

func call(db int, args ...string) op { return op{db: db, args: args} }

func newOp(db int, args [][]byte) op {
	o := op{db: db, args: make([]string, len(args))}
	for i, arg := range args {
		o.args[i] = string(arg)
	}
	return o
}

func (o op) size() (bytes int) {
	for _, arg := range o.args {
		bytes += len(arg)
	}
	return bytes
}

// cannotApply names a command and its first key, but none of its values.
func cannotApply(o op, cause error) error {
	shown := min(len(o.args), 2)
	if len(o.args) > 2 && o.args[0] == "XGROUP" {
		shown = 3
	}
	return fmt.Errorf("cannot apply %.200q in db %d: %w", strings.Join(o.args[:shown], " "), o.db, cause)
}

// maxCallArgs is below the number of values that Lua can pass to a function, and a multiple of 2 and 3.
const maxCallArgs = 3000

// split divides a command with too many arguments into equivalent shorter ones, if that is possible.
func split(o op) []op {
	if len(o.args) <= maxCallArgs {
		return []op{o}
	}
	var head int // This many arguments are repeated in each part.
	switch o.args[0] {
	case "DEL", "UNLINK", "MSET":
		head = 1
	case "RPUSH", "LPUSH", "RPUSHX", "LPUSHX", "SADD", "SREM", "HSET", "HMSET", "HDEL", "ZREM", "PFADD", "XDEL":
		head = 2
	case "XACK":
		head = 3
	case "ZADD", "GEOADD":
		head = 2
		for head < len(o.args) && isOneOf(o.args[head], "NX", "XX", "GT", "LT", "CH") {
			head++
		}
	default:
		return []op{o}
	}
	var parts []op
	for items := range slices.Chunk(o.args[head:], maxCallArgs) {
		parts = append(parts, call(o.db, slices.Concat(o.args[:head], items)...))
	}
	return parts
}

func isOneOf(arg string, options ...string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return strings.EqualFold(arg, option) })
}
