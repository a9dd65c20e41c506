package migrate

import (
	"slices"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/collection/rdb"
)

// rewrite returns the commands that have the same effect on the target as o had on the source. o has a
// valid number of arguments. Relative times, which Redis 6 sends, count from now.
//
// A master sends a conditional write to a key only if it succeeded, so the condition is dropped.
func rewrite(o op, now int64) ([]op, error) {
	args := o.args
	switch name := args[0]; name {
	case "SET":
		return rewriteSet(o, now)
	case "SETNX", "MSETNX":
		args[0] = strings.TrimSuffix(name, "NX")
	case "SETEX":
		return rewriteSet(call(o.db, "SET", args[1], args[3], "EX", args[2]), now)
	case "PSETEX":
		return rewriteSet(call(o.db, "SET", args[1], args[3], "PX", args[2]), now)
	case "EXPIRE", "PEXPIRE", "EXPIREAT", "PEXPIREAT":
		at, err := parseTime(timeUnit(name), args[2], now)
		return []op{withExpiry(call(o.db, "PEXPIREAT", args[1]), at)}, err
	case "HEXPIRE", "HPEXPIRE", "HEXPIREAT", "HPEXPIREAT":
		at, err := parseTime(timeUnit(name[1:]), args[2], now)
		args[0] = "HPEXPIREAT"
		args[2] = itoa(hold(at))
		return []op{o, noteHeldFields()}, err
	case "HSETEX", "HGETEX":
		return rewriteFieldOptions(o, now)
	case "RESTORE", "RESTORE-ASKING":
		return rewriteRestore(o, now)
	case "XADD", "XTRIM":
		o = withoutLimit(o)
	}
	return []op{o}, nil
}

func itoa[T int | int64](n T) string { return strconv.FormatInt(int64(n), 10) }

// withExpiry appends the argument for a key's expiry.
func withExpiry(o op, at int64) op {
	return op{db: o.db, args: append(o.args, ""), expiryArg: len(o.args), expires: at}
}

// timeUnit returns the option of SET that corresponds to a command of the EXPIRE family.
func timeUnit(name string) string {
	switch name {
	case "EXPIRE":
		return "EX"
	case "PEXPIRE":
		return "PX"
	case "EXPIREAT":
		return "EXAT"
	}
	return "PXAT"
}

func isTimeUnit(arg string) bool { return isOneOf(arg, "EX", "PX", "EXAT", "PXAT") }

// parseTime returns a positive time in Unix milliseconds.
func parseTime(unit, text string, now int64) (int64, error) {
	at, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return 0, errSyntax
	}
	if isOneOf(unit, "EX", "EXAT") {
		at *= 1000
	}
	if isOneOf(unit, "EX", "PX") {
		at += now
	}
	return max(at, 1), nil
}

func rewriteSet(o op, now int64) ([]op, error) {
	set := call(o.db, "SET", o.args[1], o.args[2])
	for i := 3; i < len(o.args); i++ {
		switch option := o.args[i]; {
		case isOneOf(option, "NX", "XX", "GET"):
		case isOneOf(option, "IFEQ", "IFNE", "IFDEQ", "IFDNE"):
			i++
		case isTimeUnit(option) && i+1 < len(o.args):
			i++
			at, err := parseTime(option, o.args[i], now)
			if err != nil {
				return nil, err
			}
			set = withExpiry(call(o.db, "SET", o.args[1], o.args[2], "PXAT"), at)
		default:
			set.args = append(set.args, option)
		}
	}
	return []op{set}, nil
}

func rewriteFieldOptions(o op, now int64) ([]op, error) {
	for i := 2; i+1 < len(o.args) && !isOneOf(o.args[i], "FIELDS"); i++ {
		if isTimeUnit(o.args[i]) {
			at, err := parseTime(o.args[i], o.args[i+1], now)
			o.args[i] = "PXAT"
			o.args[i+1] = itoa(hold(at))
			return []op{o, noteHeldFields()}, err
		}
	}
	return []op{o}, nil
}

func rewriteRestore(o op, now int64) ([]op, error) {
	payload, held, err := holdPayload(o.args[3])
	if err != nil {
		return nil, err
	}
	ops := []op{call(o.db, "RESTORE", o.args[1], "0", payload, "REPLACE")}
	if held {
		ops = append(ops, noteHeldFields())
	}
	if o.args[2] == "0" {
		return ops, nil
	}
	unit := "PX"
	if hasOption(o.args[4:], "ABSTTL") {
		unit = "PXAT"
	}
	at, err := parseTime(unit, o.args[2], now)
	return append(ops, withExpiry(call(o.db, "PEXPIREAT", o.args[1]), at)), err
}

// holdPayload holds the field expiries in a DUMP payload, and reports whether it had any.
func holdPayload(payload string) (_ string, held bool, err error) {
	value := rdb.OpenPayload(strings.NewReader(payload), int64(len(payload)), nil)
	if value.Type != collection.Hash {
		return payload, false, nil
	}
	var fields []collection.Element
	err = value.Read(func(e collection.Element) error {
		held = held || e.Expires != 0
		fields = append(fields, holdField(e))
		return nil
	})
	if err != nil || !held {
		return payload, false, err
	}
	dumped, err := rdb.Dump(collection.Hash, slices.Values(fields))
	return string(dumped), true, err
}

// withoutLimit removes the LIMIT of XADD or XTRIM. A master makes approximate trimming exact but leaves
// this option in place, a combination that only replicas accept.
func withoutLimit(o op) op {
	for i := 2; i+1 < len(o.args); {
		switch arg := o.args[i]; {
		case isOneOf(arg, "LIMIT"):
			o.args = slices.Delete(o.args, i, i+2)
		case isOneOf(arg, "NOMKSTREAM"):
			i++
		case !isOneOf(arg, "MAXLEN", "MINID"):
			return o
		case o.args[i+1] == "=":
			i += 3
		default:
			i += 2
		}
	}
	return o
}
