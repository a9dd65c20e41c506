package script

import (
	"fmt"
	"math"
	"math/bits"

	lua "github.com/yuin/gopher-lua"
)

// bitLibrary is the API of Lua BitOp: operations on 32 bits with signed results.
func bitLibrary() library {
	all := functions{"tohex": bitToHex}
	define := func(name string, f func(call) uint32) {
		all[name] = func(c call) int { return c.result(lua.LNumber(int32(f(c)))) }
	}
	define("tobit", func(c call) uint32 { return c.word(1) })
	define("bnot", func(c call) uint32 { return ^c.word(1) })
	define("bswap", func(c call) uint32 { return bits.ReverseBytes32(c.word(1)) })
	define("lshift", func(c call) uint32 { return c.word(1) << (c.word(2) % 32) })
	define("rshift", func(c call) uint32 { return c.word(1) >> (c.word(2) % 32) })
	define("arshift", func(c call) uint32 { return uint32(int32(c.word(1)) >> (c.word(2) % 32)) })
	define("rol", func(c call) uint32 { return bits.RotateLeft32(c.word(1), int(c.word(2)%32)) })
	define("ror", func(c call) uint32 { return bits.RotateLeft32(c.word(1), -int(c.word(2)%32)) })
	define("band", foldWords(func(a, b uint32) uint32 { return a & b }))
	define("bor", foldWords(func(a, b uint32) uint32 { return a | b }))
	define("bxor", foldWords(func(a, b uint32) uint32 { return a ^ b }))
	return library{functions: all}
}

// word rounds an argument modulo 2^32. The addition moves its integer part to the mantissa's low bits.
func (c call) word(arg int) uint32 { return uint32(math.Float64bits(c.number(arg) + 3<<51)) }

func foldWords(op func(a, b uint32) uint32) func(call) uint32 {
	return func(c call) uint32 {
		result := c.word(1)
		for i := 2; i <= c.GetTop(); i++ {
			result = op(result, c.word(i))
		}
		return result
	}
}

func bitToHex(c call) int {
	format := "%08x"
	digits := c.integerOr(2, 8)
	if digits < 0 {
		format = "%08X"
		digits = -digits
	}
	return c.result(lua.LString(fmt.Sprintf(format, c.word(1))[8-min(digits, 8):]))
}
