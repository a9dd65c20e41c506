package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/ingest"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/validate"
)

// key is a key and its database.
type key struct {
	db   int
	name string
}

func (k key) String() string {
	switch k.db {
	case libraries:
		return fmt.Sprintf("function library %.128q", k.name)
	case moduleData:
		return fmt.Sprintf("module data %q", k.name)
	}
	return ingest.LoggedKey{DB: k.db, Name: []byte(k.name)}.String()
}

// check returns an error if a key cannot be imported.
func (k key) check() error {
	switch {
	case k.db == libraries:
		return errLibrary
	case k.db == moduleData:
		return errors.New("modules are not supported")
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

func (o op) size() (bytes int) {
	for _, arg := range o.args {
		bytes += len(arg)
	}
	return bytes
}

// changesData reports whether an op may write a key other than the import's own.
func (o op) changesData() bool { return len(o.args) < 2 || !(key{o.db, o.args[1]}).reserved() }

// applyError is the failure of a command. Resuming before that command would fail again.
type applyError struct{ error }

func (e applyError) Unwrap() error { return e.error }

// cannotApply names a command and its first key, but none of its values.
func cannotApply(o op, cause error) error {
	shown := min(len(o.args), 2)
	if len(o.args) > 2 && o.args[0] == "XGROUP" {
		shown = 3
	}
	return applyError{fmt.Errorf("cannot apply %.200q in db %d: %w", strings.Join(o.args[:shown], " "), o.db, cause)}
}

const (
	// maxCallArgs is below the number of values that Lua can pass to a function.
	maxCallArgs = 3000
	// maxCallBytes is the size above which a command is divided.
	maxCallBytes = 1 << 20
)

// split divides a long or large command into equivalent smaller ones, if that is possible.
func split(o op) []op { return splitInto(o, maxCallArgs) }

// splitInto divides a command into parts with at most maxArgs arguments besides the repeated ones.
func splitInto(o op, maxArgs int) (parts []op) {
	head, width := itemsOf(o)
	small := len(o.args) <= head+maxArgs && o.size() <= maxCallBytes
	if small || width == 0 || len(o.args) <= head {
		return []op{o}
	}
	var count, size int
	for item := range slices.Chunk(o.args[head:], width) {
		itemSize := op{args: item}.size()
		if len(parts) == 0 || count+width > maxArgs || size+itemSize > maxCallBytes {
			parts = append(parts, call(o.db, slices.Clone(o.args[:head])...))
			count = 0
			size = 0
		}
		last := &parts[len(parts)-1]
		last.args = append(last.args, item...)
		count += width
		size += itemSize
	}
	return parts
}

// itemsOf returns the number of arguments before a command's independent items, and in each item.
// The width is 0 if the command cannot be divided.
func itemsOf(o op) (head, width int) {
	switch o.args[0] {
	case "DEL", "UNLINK":
		return 1, 1
	case "MSET", "MSETNX":
		return 1, 2
	case "RPUSH", "LPUSH", "RPUSHX", "LPUSHX", "SADD", "SREM", "HDEL", "ZREM", "PFADD", "XDEL":
		return 2, 1
	case "HSET", "HMSET":
		return 2, 2
	case "XACK":
		return 3, 1
	case "ZADD":
		width = 2
	case "GEOADD":
		width = 3
	default:
		return 0, 0
	}
	head = 2
	for head < len(o.args) && isOneOf(o.args[head], "NX", "XX", "GT", "LT", "CH", "INCR") {
		head++
	}
	return head, width
}

func hasOption(args []string, option string) bool { return isOneOf(option, args...) }

func isOneOf(arg string, options ...string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return strings.EqualFold(arg, option) })
}
