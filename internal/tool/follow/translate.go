package follow

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/tool/migrate"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
)

var (
	errUnsupported = errors.New("ThunderDB does not support this command")
	errSyntax      = errors.New("its arguments are invalid")
	errReservedKey = errors.New("this key is reserved for the state of the import; rename it")
)

var commands = sync.OnceValue(func() *command.Index[*command.Command] {
	var rows []*command.Command
	for _, c := range command.All() {
		rows = append(rows, &c)
	}
	return new(command.NewIndex(rows))
})

// translator converts the commands of a replication stream to those for the target.
type translator struct {
	includes func(db int) bool
	cluster  bool // The source is a Redis Cluster.
	db       int  // The stream has selected this database.
}

// translate adds a command, whose name is in upper case, to a unit.
func (t *translator) translate(u *unit, args [][]byte) (err error) {
	o := newOp(t.db, args)
	switch o.args[0] {
	case "PING", "REPLCONF", "PUBLISH", "SPUBLISH", "SCRIPT":
		return nil
	case "SELECT":
		t.db, err = parseDatabase(o.args[len(args)-1])
		return err
	case "FLUSHALL":
		u.flush = new(namespace.All)
		return nil
	case "FLUSHDB":
		if t.includes(t.db) {
			u.flush = new(t.db)
		}
		return nil
	case "FUNCTION":
		if len(args) > 1 && isOneOf(o.args[1], "FLUSH", "DELETE") {
			return nil
		}
		return errUnsupported
	case "SWAPDB":
		return errUnsupported
	case "EVAL", "EVALSHA":
		return errors.New("the source replicates scripts instead of their effects; set lua-replicate-commands to yes")
	case "RESTORE-ASKING":
		if t.cluster {
			return migrate.ErrResharding
		}
	case "MOVE", "COPY", "RENAME", "RENAMENX":
		return t.transfer(u, o)
	}
	if !t.includes(t.db) {
		return nil
	}
	if !commands().Has(strings.ToLower(o.args[0])) {
		return errUnsupported
	}
	cmd, err := commands().Find(args)
	if err != nil {
		return err
	}
	var keys []key
	for name := range cmd.Keys.Of(args) {
		keys = append(keys, key{t.db, string(name)})
	}
	if _, store := cmd.SortKeys(args); store != nil {
		keys = append(keys, key{t.db, string(store)})
	}
	ops, err := rewrite(o, u.arrived.UnixMilli())
	if err != nil {
		return err
	}
	return u.add(keys, ops...)
}

func parseDatabase(text string) (int, error) {
	db, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, errSyntax
	}
	return int(db), nil
}

// add adds the translation of one command.
func (u *unit) add(keys []key, ops ...op) error {
	for _, k := range keys {
		if err := k.check(); err != nil {
			return err
		}
	}
	for _, o := range ops {
		if len(o.args) > maxLuaArgs {
			return fmt.Errorf("it has %d arguments, and the limit is %d", len(o.args), maxLuaArgs)
		}
	}
	u.keys = append(u.keys, keys...)
	u.ops = append(u.ops, ops...)
	u.writes++
	return nil
}

// transfer translates a command that carries a value and its expiry to another key or database.
func (t *translator) transfer(u *unit, o op) (err error) {
	if len(o.args) < 3 {
		return errSyntax
	}
	from := key{t.db, o.args[1]}
	to := key{t.db, o.args[2]}
	if o.args[0] == "MOVE" {
		to.name = from.name
		to.db, err = parseDatabase(o.args[2])
	}
	for i := 3; i+1 < len(o.args); i++ {
		if isOneOf(o.args[i], "DB") {
			to.db, err = parseDatabase(o.args[i+1])
		}
	}
	switch {
	case err != nil:
		return err
	case t.includes(from.db) && t.includes(to.db):
		// A sweep that is in progress can miss both names.
		return u.add([]key{from, to}, o, call(to.db, "hold", to.name))
	case t.includes(to.db):
		return errors.New("it takes a key from a database that the URL excludes")
	case t.includes(from.db) && o.args[0] == "MOVE":
		return u.add([]key{from}, call(from.db, "DEL", from.name))
	}
	return nil
}
