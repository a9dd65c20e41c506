package command

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func numberCommands() []Command {
	return []Command{
		define("incr", 2, oneKey, Modify, incr, "Increments an integer by one."),
		define("decr", 2, oneKey, Modify, decr, "Decrements an integer by one."),
		define("incrby", 3, oneKey, Modify, incrBy, "Increments an integer by a given amount."),
		define("decrby", 3, oneKey, Modify, decrBy, "Decrements an integer by a given amount."),
		define("incrbyfloat", 3, oneKey, Modify, incrByFloat, "Increments a floating-point number."),
	}
}

// ParseInt parses a 64-bit integer. Like Redis, it accepts only the canonical form.
func ParseInt(text []byte) (int64, error) {
	n, err := strconv.ParseInt(string(text), 10, 64)
	var space [20]byte
	if err != nil || string(strconv.AppendInt(space[:0], n, 10)) != string(text) {
		return 0, errNotInteger
	}
	return n, nil
}

func incr(ks Keyspace, args [][]byte) resp.Value { return add(ks, args[1], 1) }
func decr(ks Keyspace, args [][]byte) resp.Value { return add(ks, args[1], -1) }

func incrBy(ks Keyspace, args [][]byte) resp.Value {
	n, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	return add(ks, args[1], n)
}

func decrBy(ks Keyspace, args [][]byte) resp.Value {
	n, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	if n == math.MinInt64 {
		return resp.Fail(resp.Error("ERR decrement would overflow"))
	}
	return add(ks, args[1], -n)
}

func add(ks Keyspace, key []byte, n int64) resp.Value {
	old := ks.Get(key)
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	sum := int64(0)
	if old != nil {
		var err error
		if sum, err = ParseInt(old.Value); err != nil {
			return resp.Fail(err)
		}
	}
	if overflows(sum, n) {
		return resp.Fail(errOverflow)
	}
	sum += n
	ks.Set(key, withValue(old, strconv.AppendInt(nil, sum, 10)))
	return resp.Int(sum)
}

// overflows reports whether a+b does not fit into an int64.
func overflows(a, b int64) bool {
	tooHigh := b > 0 && a > math.MaxInt64-b
	tooLow := b < 0 && a < math.MinInt64-b
	return tooHigh || tooLow
}

// floatBits is the mantissa size of an x86 long double, which Redis uses for floating-point increments.
const floatBits = 64

// maxExponent is the largest binary exponent of an x86 long double.
const maxExponent = 1 << 14

// parseFloat parses a decimal number, or returns nil if text is invalid. A number too close to zero for a long
// double becomes 0, because it could not affect the formatted result.
func parseFloat(text []byte) *big.Float {
	if len(text) > 5<<10 || bytes.ContainsAny(text, "_pP") {
		return nil
	}
	f, _, err := big.ParseFloat(string(text), 10, floatBits, big.ToNearestEven)
	if err != nil {
		return nil
	}
	if f.MantExp(nil) < -maxExponent {
		f.SetInt64(0)
	}
	return f
}

func incrByFloat(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	sum := new(big.Float).SetPrec(floatBits)
	if old != nil {
		sum = parseFloat(old.Value)
		if sum == nil {
			return resp.Fail(errNotFloat)
		}
	}
	n := parseFloat(args[2])
	if n == nil {
		return resp.Fail(errNotFloat)
	}
	text, err := addFloats(sum, n)
	if err != nil {
		return resp.Fail(err)
	}
	ks.Set(args[1], withValue(old, text))
	return resp.Bulk(text)
}

// addFloats adds n to sum, and returns the result as Redis stores it.
func addFloats(sum, n *big.Float) ([]byte, error) {
	if n.IsInf() || sum.IsInf() || sum.Add(sum, n).MantExp(nil) > maxExponent {
		return nil, resp.Error("ERR increment would produce NaN or Infinity")
	}
	text := sum.Text('f', 17)
	text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	if text == "-0" {
		text = "0"
	}
	return []byte(text), nil
}
