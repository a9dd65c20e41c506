package command

import (
	"math"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func fieldExpiryCommands() []Command {
	all := []Command{
		define("hexpire", -6, oneKey, Modify, hExpire("hexpire", "EX"), "Sets the time to live of fields in seconds."),
		define("hpexpire", -6, oneKey, Modify, hExpire("hpexpire", "PX"), "Sets the time to live of fields in milliseconds."),
		define("hexpireat", -6, oneKey, Modify, hExpire("hexpireat", "EXAT"), "Sets the expiry time of fields in Unix seconds."),
		define("hpexpireat", -6, oneKey, Modify, hExpire("hpexpireat", "PXAT"), "Sets the expiry time of fields in Unix milliseconds."),
		define("hpersist", -5, oneKey, Modify, onHash(hPersist), "Removes the expiry of fields."),
		define("httl", -5, oneKey, Read, hTTL("EX"), "Returns the time to live of fields in seconds."),
		define("hpttl", -5, oneKey, Read, hTTL("PX"), "Returns the time to live of fields in milliseconds."),
		define("hexpiretime", -5, oneKey, Read, hTTL("EXAT"), "Returns the expiry time of fields in Unix seconds."),
		define("hpexpiretime", -5, oneKey, Read, hTTL("PXAT"), "Returns the expiry time of fields in Unix milliseconds."),
		define("hgetex", -5, oneKey, Modify, onHash(hGetEx), "Returns the values of fields, and changes their expiry."),
		define("hgetdel", -5, oneKey, Modify, onHash(hGetDel), "Returns the values of fields, and deletes them."),
		define("hsetex", -6, oneKey, Modify, hSetEx, "Sets fields of a hash with their expiry."),
	}
	for i := range all {
		all[i].typed = true
	}
	return all
}

const (
	// maxFieldExpiry is the latest time that Redis's commands accept.
	maxFieldExpiry = collection.MaxExpiry >> 2
	// longAgo is an expiry time that deletes a field.
	longAgo = -1

	// The replies for one field.
	noField, noFieldTTL, fieldUnchanged, fieldChanged, fieldDeleted = -2, -1, 0, 1, 2

	errNoFields   = resp.Error("ERR Mandatory argument FIELDS is missing or not at the right position")
	errFieldCount = resp.Error("ERR Number of fields must be a positive integer")
)

// onHash returns a handler that opens its key before it parses the remaining arguments, as Redis does.
func onHash(run func(hash *object, args [][]byte) (resp.Value, error)) Handler {
	return func(ks Keyspace, args [][]byte) (reply resp.Value) {
		hash, err := open(ks, args[1], collection.Hash)
		if err == nil {
			reply, err = run(&hash, args[2:])
		}
		if err != nil {
			return resp.Fail(err)
		}
		return reply
	}
}

// parseFieldNames parses "FIELDS numfields field...". badCount is the error for an invalid numfields.
func parseFieldNames(args [][]byte, badCount error) (names [][]byte, err error) {
	if len(args) < 2 || !isOption(args[0], "FIELDS") {
		return nil, errNoFields
	}
	switch n, err := ParseInt(args[1]); {
	case err != nil || n < 1:
		return nil, badCount
	case n != int64(len(args)-2):
		return nil, resp.Error("ERR The `numfields` parameter must match the number of arguments")
	}
	return args[2:], nil
}

func isExpiryUnit(option string) bool {
	return option == "EX" || option == "PX" || option == "EXAT" || option == "PXAT"
}

// parseFieldExpiry is parseExpiry for fields, which also accept 0. It returns longAgo for a time that has passed.
func parseFieldExpiry(command, unit string, text []byte, now int64) (int64, error) {
	n, err := ParseInt(text)
	switch at, ok := moment(unit, n, now); {
	case err != nil:
		return 0, err
	case n < 0:
		return 0, resp.Error("ERR invalid expire time, must be >= 0")
	case !ok || at > maxFieldExpiry:
		return 0, expiryError(command)
	case at <= now:
		return longAgo, nil
	default:
		return at, nil
	}
}

// editFields parses "FIELDS numfields field...", and returns a reply for each field in turn. edit gets those
// that exist, and may set their Expires to a future time, 0 or longAgo.
func (o *object) editFields(args [][]byte, badCount error, missing resp.Value, edit func(*collection.Element) resp.Value) (resp.Value, error) {
	names, err := parseFieldNames(args, badCount)
	if err != nil {
		return resp.Value{}, err
	}
	m := meter{ks: o.ks}
	m.add(len(names), 0)
	fields := map[string]*collection.Element{}
	for _, e := range o.GetAll(names) {
		m.add(1, len(e.Name)+len(e.Value)+o.pinnedBytes(len(names)))
		fields[string(e.Name)] = &e
	}
	items := make([]resp.Value, len(names))
	var changed []collection.Element
	var deleted [][]byte
	for i, name := range names {
		e := fields[string(name)]
		if e == nil || e.Expires == longAgo {
			items[i] = missing
			continue
		}
		before := e.Expires
		items[i] = edit(e)
		if e.Expires == longAgo {
			deleted = append(deleted, name)
		} else if e.Expires != before {
			changed = append(changed, *e)
		}
	}
	if len(deleted) > 0 {
		o.noteFieldExpiry(longAgo)
	} else if len(changed) > 0 {
		o.noteFieldExpiry(changed[0].Expires)
	}
	o.Put(collection.Always, changed...)
	o.Delete(deleted...)
	o.save(o.ks)
	return resp.Array(items...), nil
}

// hExpire returns the handler of a command in the HEXPIRE family. unit is as for parseExpiry.
func hExpire(command, unit string) Handler {
	return onHash(func(hash *object, args [][]byte) (resp.Value, error) {
		at, err := parseFieldExpiry(command, unit, args[0], hash.ks.Now())
		if err != nil {
			return resp.Value{}, err
		}
		option := strings.ToUpper(string(args[1]))
		condition := expiryCondition{nx: option == "NX", xx: option == "XX", gt: option == "GT", lt: option == "LT"}
		args = args[1:]
		if slices.Contains([]string{"NX", "XX", "GT", "LT"}, option) {
			args = args[1:]
		}
		const badCount = resp.Error("ERR Parameter `numFields` should be greater than 0")
		return hash.editFields(args, badCount, resp.Int(noField), func(e *collection.Element) resp.Value {
			if condition.forbids(at, e.Expires) {
				return resp.Int(fieldUnchanged)
			}
			e.Expires = at
			if at == longAgo {
				return resp.Int(fieldDeleted)
			}
			return resp.Int(fieldChanged)
		})
	})
}

func hPersist(hash *object, args [][]byte) (resp.Value, error) {
	return hash.editFields(args, errFieldCount, resp.Int(noField), func(e *collection.Element) resp.Value {
		if e.Expires == 0 {
			return resp.Int(noFieldTTL)
		}
		e.Expires = 0
		return resp.Int(fieldChanged)
	})
}

// hTTL returns the handler of a command in the HTTL family. unit is as for parseExpiry. Seconds are rounded up.
func hTTL(unit string) Handler {
	return onHash(func(hash *object, args [][]byte) (resp.Value, error) {
		from, _ := moment(unit, 0, hash.ks.Now())
		step, _ := moment(unit, 1, 0)
		return hash.editFields(args, errFieldCount, resp.Int(noField), func(e *collection.Element) resp.Value {
			if e.Expires == 0 {
				return resp.Int(noFieldTTL)
			}
			return resp.Int((e.Expires - from + step - 1) / step)
		})
	})
}

func hGetDel(hash *object, args [][]byte) (resp.Value, error) {
	return hash.getAndExpire(args, longAgo)
}

// hGetEx is HGETEX key [EX seconds | PX milliseconds | EXAT time | PXAT time | PERSIST] FIELDS numfields field...
func hGetEx(hash *object, args [][]byte) (resp.Value, error) {
	switch option := strings.ToUpper(string(args[0])); {
	case option == "PERSIST":
		return hash.getAndExpire(args[1:], 0)
	case isExpiryUnit(option):
		at, err := parseFieldExpiry("hgetex", option, args[1], hash.ks.Now())
		if err != nil {
			return resp.Value{}, err
		}
		return hash.getAndExpire(args[2:], at)
	}
	return hash.editFields(args, errFieldCount, resp.Null(), func(e *collection.Element) resp.Value { return valueReply(*e) })
}

func (o *object) getAndExpire(args [][]byte, at int64) (resp.Value, error) {
	return o.editFields(args, errFieldCount, resp.Null(), func(e *collection.Element) resp.Value {
		e.Expires = at
		return valueReply(*e)
	})
}

// hSetExCall is HSETEX key [FNX | FXX] [EX seconds | ... | KEEPTTL] FIELDS numfields field value...
type hSetExCall struct {
	condition, expiry string // the options, or ""
	expires           int64
	fields            []collection.Element
}

func parseHSetEx(args [][]byte, now int64) (c hSetExCall, err error) {
	for ; len(args) > 0 && err == nil; args = args[1:] {
		switch option := strings.ToUpper(string(args[0])); {
		case option == "FIELDS":
			return c, c.parsePairs(args[1:])
		case (option == "FNX" || option == "FXX") && c.condition != "":
			err = resp.Error("ERR Only one of FXX or FNX arguments can be specified")
		case option == "FNX", option == "FXX":
			c.condition = option
		case option != "KEEPTTL" && !isExpiryUnit(option):
			err = resp.Error("ERR unknown argument: " + string(args[0][:min(len(args[0]), 128)]))
		case c.expiry != "":
			err = resp.Error("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified")
		case option == "KEEPTTL":
			c.expiry = option
		case len(args) == 1:
			err = resp.Error("ERR missing expire time")
		default:
			c.expiry = option
			args = args[1:]
			c.expires, err = parseFieldExpiry("hsetex", option, args[0], now)
		}
	}
	if err == nil {
		err = errNoFields
	}
	return c, err
}

func (c *hSetExCall) parsePairs(args [][]byte) error {
	if len(args) < 3 {
		return ArityError("hsetex")
	}
	switch n, err := ParseInt(args[0]); {
	case err != nil || n < 1 || n > math.MaxInt32:
		return resp.Error("ERR invalid number of fields")
	case 2*n != int64(len(args)-1):
		return ArityError("hsetex")
	}
	for pair := range slices.Chunk(args[1:], 2) {
		c.fields = append(c.fields, collection.Element{Name: pair[0], Value: pair[1], Expires: c.expires})
	}
	return nil
}

func hSetEx(ks Keyspace, args [][]byte) resp.Value {
	c, err := parseHSetEx(args[2:], ks.Now())
	if err != nil {
		return resp.Fail(err)
	}
	hash, err := open(ks, args[1], collection.Hash)
	if err != nil {
		return resp.Fail(err)
	}
	names := collection.Names(c.fields)
	found := 0
	if c.condition != "" || c.expiry == "KEEPTTL" {
		for i, old := range hash.GetAll(names) {
			found++
			if c.expiry == "KEEPTTL" {
				c.fields[i].Expires = old.Expires
			}
		}
	}
	switch {
	case c.condition == "FNX" && found > 0, c.condition == "FXX" && found < len(names):
		return resp.Int(0)
	case c.expires == longAgo:
		hash.Delete(names...)
	default:
		hash.Put(collection.Always, c.fields...)
	}
	if c.expires != 0 {
		hash.noteFieldExpiry(c.expires)
	}
	hash.save(ks)
	return resp.Int(1)
}
