package command

import (
	"bytes"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

func stringCommands() []Command {
	return []Command{
		define("get", 2, oneKey, Read, get, "Returns the value of a key.").foldable(),
		define("set", -3, oneKey, Overwrite, set, "Sets the value of a key."),
		define("setnx", 3, oneKey, Modify, setNX, "Sets the value of a key that does not exist."),
		define("setex", 4, oneKey, Overwrite, setEX("setex", "EX"), "Sets a value and its time to live in seconds."),
		define("psetex", 4, oneKey, Overwrite, setEX("psetex", "PX"), "Sets a value and its time to live in milliseconds."),
		define("getset", 3, oneKey, Modify, getSet, "Sets a value and returns the previous one."),
		define("getex", -2, oneKey, Modify, getEX, "Returns a value and changes its expiry."),
		define("getdel", 2, oneKey, Modify, getDel, "Returns a value and deletes its key."),
		define("mget", -2, allKeys, Read, mGet, "Returns the values of several keys."),
		define("mset", -3, keyPairs, Overwrite, mSet, "Sets several keys."),
		define("msetnx", -3, keyPairs, MultiKey, mSetNX, "Sets several keys if none of them exists.").withoutReadPermission(),
		define("append", 3, oneKey, Modify, appendTo, "Appends a string to a value."),
		define("strlen", 2, oneKey, Read, strLen, "Returns the length of a value."),
		define("getrange", 4, oneKey, Read, getRange, "Returns a substring of a value."),
		define("substr", 4, oneKey, Read, getRange, "Returns a substring of a value (alias of GETRANGE)."),
		define("setrange", 4, oneKey, Modify, setRange, "Overwrites part of a value."),
		define("lcs", -3, twoKeys, Read, lcs, "Finds the longest common subsequence of two values."),
	}
}

// maxString bounds the bytes that a handler allocates for a value, whatever the node's limit.
const maxString = 64 << 20

// withValue returns an entry with a new value, and the content type and expiry of old, if any.
func withValue(old *kv.Entry, value []byte) kv.Entry {
	if old == nil {
		return kv.Entry{Value: value}
	}
	return kv.Entry{Value: value, ContentType: old.ContentType, Expires: old.Expires}
}

// valueOf returns the value of an entry, or nil if e is nil.
func valueOf(e *kv.Entry) []byte {
	if e == nil {
		return nil
	}
	return e.Value
}

func bulkOrNull(e *kv.Entry) resp.Value {
	if e == nil {
		return resp.Null()
	}
	return resp.Bulk(e.Value)
}

func get(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	return bulkOrNull(e)
}

// setOptions holds the options of SET and GETEX.
type setOptions struct {
	when    string // NX, XX, IFEQ or "" for always
	equals  []byte // the value that IFEQ compares with
	expiry  string // EX, PX, EXAT, PXAT, KEEPTTL, PERSIST or ""
	expires int64  // expiry time in Unix milliseconds, from EX, PX, EXAT or PXAT; otherwise 0
	get     bool
}

// parseSet parses the options of command, which is "set" or "getex". now is in Unix milliseconds.
func parseSet(command string, args [][]byte, now int64) (o setOptions, err error) {
	for len(args) > 0 {
		word := strings.ToUpper(string(args[0]))
		args = args[1:]
		into := &o.expiry
		switch word {
		case "NX", "XX", "IFEQ":
			into = &o.when
			fallthrough
		case "KEEPTTL", "GET":
			if command != "set" {
				return o, ErrSyntax
			}
		case "PERSIST":
			if command != "getex" {
				return o, ErrSyntax
			}
		case "EX", "PX", "EXAT", "PXAT":
		default:
			return o, ErrSyntax
		}
		if word == "GET" {
			o.get = true
			continue
		}
		if *into != "" && *into != word {
			return o, ErrSyntax // The option conflicts with an earlier one.
		}
		*into = word
		switch word {
		case "NX", "XX", "KEEPTTL", "PERSIST":
			continue
		}
		if len(args) == 0 {
			return o, ErrSyntax
		}
		if word == "IFEQ" {
			o.equals = args[0]
		} else if o.expires, err = parseExpiry(command, word, args[0], now); err != nil {
			return o, err
		}
		args = args[1:]
	}
	return o, nil
}

// permits reports whether a key's entry, which is nil if it is missing, meets the condition of a SET.
func (o *setOptions) permits(old *kv.Entry) bool {
	switch o.when {
	case "NX":
		return old == nil
	case "XX":
		return old != nil
	case "IFEQ":
		return old != nil && bytes.Equal(old.Value, o.equals)
	}
	return true
}

// set reads the key only if an option requires it, so that a plain SET is a plain write.
func set(ks Keyspace, args [][]byte) resp.Value {
	key := args[1]
	next := kv.Entry{Value: args[2]}
	if len(args) == 3 {
		ks.Set(key, next)
		return resp.OK()
	}
	o, err := parseSet("set", args[3:], ks.Now())
	if err != nil {
		return resp.Fail(err)
	}
	var old *kv.Entry
	if o.when != "" || o.get || o.expiry == "KEEPTTL" {
		old = ks.Get(key)
	}
	if (o.get || o.when == "IFEQ") && notString(old) {
		return resp.Fail(errWrongType)
	}
	applied := resp.OK()
	skipped := resp.Null()
	if o.get {
		applied = bulkOrNull(old)
		skipped = bulkOrNull(old)
	}
	if !o.permits(old) {
		return skipped
	}
	next.Expires = o.expires
	if o.expiry == "KEEPTTL" && old != nil {
		next.Expires = collection.KeyExpiry(old)
	}
	ks.Set(key, next)
	return applied
}

func setEX(name, unit string) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		expires, err := parseExpiry(name, unit, args[2], ks.Now())
		if err != nil {
			return resp.Fail(err)
		}
		ks.Set(args[1], kv.Entry{Value: args[3], Expires: expires})
		return resp.OK()
	}
}

func setNX(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if old != nil {
		return resp.Int(0)
	}
	ks.Set(args[1], kv.Entry{Value: args[2]})
	return resp.Int(1)
}

func getSet(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	ks.Set(args[1], kv.Entry{Value: args[2]})
	return bulkOrNull(old)
}

func getDel(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	ks.Delete(args[1])
	return bulkOrNull(old)
}

func getEX(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	o, err := parseSet("getex", args[2:], ks.Now())
	if err != nil {
		return resp.Fail(err)
	}
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	if old == nil || o.expiry == "" {
		return bulkOrNull(old)
	}
	if o.expiry == "PERSIST" && old.Expires == 0 {
		return bulkOrNull(old)
	}
	setExpiry(ks, args[1], old, o.expires)
	return bulkOrNull(old)
}

func mGet(ks Keyspace, args [][]byte) resp.Value {
	values := make([]resp.Value, len(args)-1)
	for i, key := range args[1:] {
		if e := ks.Get(key); !notString(e) {
			values[i] = bulkOrNull(e)
		}
	}
	return resp.Array(values...)
}

func mSet(ks Keyspace, args [][]byte) resp.Value {
	if len(args)%2 == 0 {
		return resp.Fail(ArityError("mset"))
	}
	for i := 1; i < len(args); i += 2 {
		ks.Set(args[i], kv.Entry{Value: args[i+1]})
	}
	return resp.OK()
}

func mSetNX(ks Keyspace, args [][]byte) resp.Value {
	if len(args)%2 == 0 {
		return resp.Fail(ArityError("msetnx"))
	}
	for key := range keyPairs.Of(args) {
		if ks.Get(key) != nil {
			return resp.Int(0)
		}
	}
	mSet(ks, args)
	return resp.Int(1)
}

func appendTo(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	was := valueOf(old)
	value := append(append(make([]byte, 0, len(was)+len(args[2])), was...), args[2]...)
	ks.Set(args[1], withValue(old, value))
	return resp.Int(len(value))
}

func strLen(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	return resp.Int(len(valueOf(e)))
}

func getRange(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	first, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	last, err := ParseInt(args[3])
	if err != nil {
		return resp.Fail(err)
	}
	if notString(e) {
		return resp.Fail(errWrongType)
	}
	value := valueOf(e)
	from, to := within(first, last, int64(len(value)), true)
	return resp.Bulk(value[from:to])
}

// within converts the inclusive indices first and last to a range [from, to), clamped to length. Negative
// indices count from the end. If ordered is set, two negative indices with first > last always give an empty
// range, even if both would be clamped to 0.
func within(first, last, length int64, ordered bool) (from, to int64) {
	if ordered && first < 0 && last < 0 && first > last {
		return 0, 0
	}
	if first < 0 {
		first = max(0, first+length)
	}
	if last < 0 {
		last = max(0, last+length)
	}
	last = min(last, length-1)
	if first > last || length == 0 {
		return 0, 0
	}
	return first, last + 1
}

func setRange(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	at, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	was := valueOf(old)
	part := args[3]
	switch {
	case at < 0:
		return resp.Fail(resp.Error("ERR offset is out of range"))
	case notString(old):
		return resp.Fail(errWrongType)
	case len(part) == 0:
		return resp.Int(len(was))
	case at > maxString-int64(len(part)):
		return resp.Fail(resp.ErrTooLarge)
	}
	value := make([]byte, max(len(was), int(at)+len(part)))
	copy(value, was)
	copy(value[at:], part)
	ks.Set(args[1], withValue(old, value))
	return resp.Int(len(value))
}
