package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"

	"github.com/thunderdb/thunderdb/internal/collection/rdb"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

var (
	errUnsupported = errors.New("ThunderDB does not support this command")
	errLibrary     = errors.New("ThunderDB does not support functions")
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

// sourceQueries is implemented by sourceLookup.
type sourceQueries interface {
	keysOf(op) ([]key, error)
	scores(key) []string
}

// translator converts the commands of a replication stream to those for the target.
type translator struct {
	includes func(db int) bool
	source   sourceQueries // It is required if skip is set.
	cluster  bool          // The source is a Redis Cluster.
	skip     bool          // Commands that cannot be applied become units with a refusal, instead of errors.
	db       int           // The stream has selected this database, or rdb.NoDatabase.
}

// translate returns the units for a command, whose name is in upper case. Relative times count from now.
func (t *translator) translate(o op, now int64) (units []unit, err error) {
	switch o.args[0] {
	case "MULTI", "EXEC", "PING", "REPLCONF", "PUBLISH", "SPUBLISH", "SCRIPT":
		return nil, nil
	case "SELECT":
		t.db, err = parseDatabase(o.args[len(o.args)-1])
		return nil, err
	case "FLUSHALL":
		return []unit{{flush: new(namespace.All)}}, nil
	case "FUNCTION":
		return translateFunction(o)
	case "SWAPDB":
		return nil, fmt.Errorf("%w; run the import again to copy a new snapshot", errUnsupported)
	case "EVAL", "EVALSHA":
		return nil, errors.New("the source replicates scripts instead of their effects; set lua-replicate-commands to yes")
	case "CLUSTER":
		if hasOption(o.args[1:], "SETSLOT") {
			return nil, nil // Valkey waits for its acknowledgement. watchTopology notices the move.
		}
		return nil, errResharding
	case "RESTORE-ASKING":
		if t.cluster {
			return nil, errResharding
		}
	}
	switch name := o.args[0]; {
	case t.db == rdb.NoDatabase:
		return nil, errors.New("the source has not said which database it writes to; import from its master")
	case isOneOf(name, "MOVE", "COPY", "RENAME", "RENAMENX"):
		return t.transfer(o)
	case !t.includes(t.db):
		return nil, nil
	case name == "FLUSHDB":
		return []unit{{flush: new(t.db)}}, nil
	case !commands().Has(strings.ToLower(name)):
		return t.unknown(o)
	}
	return t.write(o, now)
}

func translateFunction(o op) ([]unit, error) {
	if len(o.args) < 2 {
		return nil, errSyntax
	}
	last := o.args[len(o.args)-1]
	library := key{libraries, "(from FUNCTION RESTORE)"}
	switch strings.ToUpper(o.args[1]) {
	case "FLUSH":
		return nil, nil
	case "DELETE":
		return []unit{{effect: effect{removed: []key{{libraries, last}}}}}, nil
	case "LOAD":
		library.name = string(rdb.LibraryName([]byte(last)))
	}
	return []unit{{effect: effect{outputs: []key{library}}, refusal: errLibrary}}, nil
}

// unknown translates a command that ThunderDB lacks. It may have changed any of its keys.
func (t *translator) unknown(o op) ([]unit, error) {
	if !t.skip {
		return nil, unstorableError{errUnsupported}
	}
	keys, err := t.source.keysOf(o)
	if err != nil {
		return nil, fmt.Errorf("find the keys to skip: %w; run the import again to copy a new snapshot", err)
	}
	return []unit{{effect: effect{outputs: keys}, refusal: fmt.Errorf("ThunderDB does not support %.64q", o.args[0])}}, nil
}

// write translates a known command that stays in its database.
func (t *translator) write(o op, now int64) (units []unit, err error) {
	parts := split(o)
	if t.skip && isOneOf(o.args[0], "MSET", "MSETNX") {
		parts = splitInto(o, 2) // Each key is stored or skipped by itself.
	}
	for _, part := range parts {
		e, err := effectOf(part)
		if err != nil {
			return nil, err
		}
		u := unit{effect: e, refusal: e.check()}
		if len(o.args) == 2 && len(e.removed) == 1 {
			u.refusal = e.removed[0].check() // The key existed, or the command would not be replicated.
		}
		if len(part.args) > maxLuaArgs {
			u.refusal = fmt.Errorf("the command has %d arguments, and the limit is %d", len(part.args), maxLuaArgs)
		}
		if u.refusal == nil {
			e.replaceInvalidKeys(part)
			u.ops, u.refusal = rewrite(part, now)
		}
		units = append(units, u)
		if u.refusal == nil && storesDistances(part) {
			units = append(units, t.adoptScores(e.outputs[0])...)
		}
	}
	return units, nil
}

func parseDatabase(text string) (int, error) {
	db, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, errSyntax
	}
	return int(db), nil
}

// transfer translates a command that carries a value and its expiry to another key or database.
func (t *translator) transfer(o op) (_ []unit, err error) {
	if len(o.args) < 3 {
		return nil, errSyntax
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
	if err != nil {
		return nil, err
	}
	var u unit
	if t.includes(from.db) && o.args[0] != "COPY" {
		u.removed = []key{from}
		u.ops = []op{call(from.db, "DEL", from.name)}
	}
	if t.includes(to.db) {
		u.inputs = []key{from}
		u.outputs = []key{to}
		u.ops = []op{o, call(to.db, "hold", to.name)} // A sweep that is in progress can miss both names.
	}
	switch {
	case len(u.ops) == 0:
		return nil, nil
	case t.includes(from.db):
		u.refusal = cmp.Or(from.check(), u.check())
	default:
		u.refusal = errors.New("it takes a key from a database that the URL excludes")
	}
	return []unit{u}, nil
}
