package migrate

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/store/namespace"
)

// effect says what a command does with its keys.
type effect struct {
	inputs   []key // The result depends on these keys.
	outputs  []key // It creates or changes these keys.
	removed  []key // It deletes these keys.
	patterns bool  // It also reads keys that it does not name.
	// pop is set if the command moves an element from its first output to its second. It only removes the element.
	pop *op
}

// effectOf returns the effect of a command that stays in its database.
func effectOf(o op) (effect, error) {
	args := make([][]byte, len(o.args))
	for i, arg := range o.args {
		args[i] = []byte(arg)
	}
	cmd, err := commands().Find(args)
	if err != nil {
		return effect{}, err
	}
	var keys []key
	for name := range cmd.Keys.Of(args) {
		keys = append(keys, key{o.db, string(name)})
	}
	if len(keys) == 0 {
		return effect{}, errSyntax
	}
	if patterns, store := cmd.SortKeys(args); store != nil {
		return effect{inputs: keys[:1], outputs: []key{{o.db, string(store)}}, patterns: patterns}, nil
	}
	switch o.args[0] {
	case "DEL", "UNLINK":
		return effect{removed: keys}, nil
	case "SET":
		if !hasOption(o.args[3:], "KEEPTTL") {
			return effect{outputs: keys}, nil
		}
	case "SETNX", "SETEX", "PSETEX", "MSET", "MSETNX", "RESTORE", "RESTORE-ASKING":
		return effect{outputs: keys}, nil
	case "BITOP", "SDIFFSTORE", "SINTERSTORE", "SUNIONSTORE", "ZDIFFSTORE", "ZINTERSTORE", "ZUNIONSTORE", "ZRANGESTORE", "GEOSEARCHSTORE":
		return effect{inputs: keys[1:], outputs: keys[:1]}, nil
	case "PFMERGE":
		return effect{inputs: keys, outputs: keys[:1]}, nil
	case "PFCOUNT": // It is replicated only because it caches its result.
		return effect{inputs: keys}, nil
	}
	return effect{inputs: keys, outputs: keys, pop: popOf(o)}, nil
}

func popOf(o op) *op {
	switch name := o.args[0]; {
	case name == "SMOVE":
		return new(call(o.db, "SREM", o.args[1], o.args[3]))
	case name == "LMOVE" && isOneOf(o.args[3], "LEFT"):
		return new(call(o.db, "LPOP", o.args[1]))
	case name == "LMOVE", name == "RPOPLPUSH":
		return new(call(o.db, "RPOP", o.args[1]))
	}
	return nil
}

// check returns an error if the command needs a key that cannot be stored. A command may name an invalid key that
// it only reads or deletes: had the source created that key, the import would have stopped or skipped it.
func (e effect) check() error {
	for _, k := range e.outputs {
		if err := k.check(); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(e.inputs, key.reserved) || slices.ContainsFunc(e.removed, key.reserved) {
		return errReservedKey
	}
	for _, k := range slices.Concat(e.inputs, e.removed) {
		if k.db >= namespace.Databases {
			return k.check()
		}
	}
	return nil
}

// replaceInvalidKeys makes a command use a key that never exists in place of those that the target would reject.
func (e effect) replaceInvalidKeys(o op) {
	for _, k := range slices.Concat(e.inputs, e.removed) {
		if k.check() == nil {
			continue
		}
		if i := slices.Index(o.args, k.name); i > 0 {
			o.args[i] = absentKey
		}
	}
}
