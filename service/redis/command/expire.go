package command

import (
	"math"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

func expireCommands() []Command {
	return []Command{
		define("expire", -3, oneKey, Modify, expire("expire", "EX"), "Sets a key's time to live in seconds.").foldable(),
		define("pexpire", -3, oneKey, Modify, expire("pexpire", "PX"), "Sets a key's time to live in milliseconds.").foldable(),
		define("expireat", -3, oneKey, Modify, expire("expireat", "EXAT"), "Sets a key's expiry time in Unix seconds.").foldable(),
		define("pexpireat", -3, oneKey, Modify, expire("pexpireat", "PXAT"), "Sets a key's expiry time in Unix milliseconds.").foldable(),
		define("persist", 2, oneKey, Modify, persist, "Removes a key's expiry.").foldable(),
		define("ttl", 2, oneKey, Read, ttl(1000), "Returns a key's time to live in seconds.").foldable(),
		define("pttl", 2, oneKey, Read, ttl(1), "Returns a key's time to live in milliseconds.").foldable(),
		define("expiretime", 2, oneKey, Read, expireTime(1000), "Returns a key's expiry time in Unix seconds.").foldable(),
		define("pexpiretime", 2, oneKey, Read, expireTime(1), "Returns a key's expiry time in Unix milliseconds.").foldable(),
	}
}

// ExpireAt returns the operation of PEXPIREAT, which makes a key of any type expire at a Unix millisecond.
func ExpireAt(key []byte, expires int64) kv.Op {
	return updateOp(key, functionOf("pexpireat"), [][]byte{strconv.AppendInt(nil, expires, 10)})
}

// parseExpiry parses the argument of an expiry option, and returns the expiry time in Unix milliseconds. unit
// names the option: EX, PX, EXAT or PXAT. The argument must be positive, but an absolute time may be in the
// past.
func parseExpiry(command, unit string, text []byte, now int64) (int64, error) {
	n, err := ParseInt(text)
	if err != nil {
		return 0, err
	}
	at, ok := moment(unit, n, now)
	if !ok || n <= 0 {
		return 0, expiryError(command)
	}
	return at, nil
}

func expiryError(command string) error {
	return resp.Error("ERR invalid expire time in '" + command + "' command")
}

// moment converts n, the argument of EX, PX, EXAT or PXAT, to a time in Unix milliseconds. It returns false if
// the result overflows an int64.
func moment(unit string, n, now int64) (at int64, ok bool) {
	if unit == "EX" || unit == "EXAT" {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return 0, false
		}
		n *= 1000
	}
	if unit == "EX" || unit == "PX" {
		if n > math.MaxInt64-now {
			return 0, false
		}
		n += now
	}
	return n, true
}

// setExpiry stores e with a new expiry time, 0 for none. A time in the past deletes the key.
func setExpiry(ks Keyspace, key []byte, e *kv.Entry, expires int64) {
	if expires != 0 && expires <= ks.Now() {
		ks.Delete(key)
		return
	}
	next := kv.Entry{Value: e.Value, ContentType: e.ContentType}
	collection.SetKeyExpiry(&next, expires)
	ks.Set(key, next)
}

// expiryCondition holds the options NX, XX, GT and LT of the EXPIRE and HEXPIRE families.
type expiryCondition struct{ nx, xx, gt, lt bool }

// forbids reports whether the options rule out replacing the old expiry, which is 0 for none, with the next.
func (c expiryCondition) forbids(next, old int64) bool {
	if old == 0 {
		return c.xx || c.gt
	}
	failsGT := c.gt && next <= old
	failsLT := c.lt && next >= old
	return c.nx || failsGT || failsLT
}

// expire returns the handler of a command in the EXPIRE family. unit is the equivalent option of SET: EX, PX,
// EXAT or PXAT.
func expire(command, unit string) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		old := ks.Get(args[1])
		var nx, xx, gt, lt bool
		for _, arg := range args[3:] {
			switch strings.ToUpper(string(arg)) {
			case "NX":
				nx = true
			case "XX":
				xx = true
			case "GT":
				gt = true
			case "LT":
				lt = true
			default:
				return resp.Fail(resp.Error("ERR Unsupported option " + string(arg)))
			}
		}
		switch {
		case nx && (xx || gt || lt):
			return resp.Fail(resp.Error("ERR NX and XX, GT or LT options at the same time are not compatible"))
		case gt && lt:
			return resp.Fail(resp.Error("ERR GT and LT options at the same time are not compatible"))
		}
		n, err := ParseInt(args[2])
		if err != nil {
			return resp.Fail(err)
		}
		at, ok := moment(unit, n, ks.Now())
		if !ok {
			return resp.Fail(expiryError(command))
		}
		if old == nil {
			return resp.Int(0)
		}
		condition := expiryCondition{nx: nx, xx: xx, gt: gt, lt: lt}
		if condition.forbids(at, collection.KeyExpiry(old)) {
			return resp.Int(0)
		}
		if at <= ks.Now() {
			ks.Delete(args[1])
			return resp.Int(1)
		}
		setExpiry(ks, args[1], old, at)
		return resp.Int(1)
	}
}

func persist(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if old == nil || collection.KeyExpiry(old) == 0 {
		return resp.Int(0)
	}
	setExpiry(ks, args[1], old, 0)
	return resp.Int(1)
}

func ttl(unit int64) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value { return timeLeft(ks.Get(args[1]), ks.Now(), unit) }
}

func expireTime(unit int64) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value { return timeLeft(ks.Get(args[1]), 0, unit) }
}

// timeLeft returns the time between from and the expiry of e, rounded to unit milliseconds.
func timeLeft(e *kv.Entry, from, unit int64) resp.Value {
	const noKey, noExpiry = -2, -1
	switch {
	case e == nil:
		return resp.Int(noKey)
	case collection.KeyExpiry(e) == 0:
		return resp.Int(noExpiry)
	}
	left := max(0, collection.KeyExpiry(e)-from)
	return resp.Int(left/unit + left%unit*2/unit)
}
