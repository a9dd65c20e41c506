package script

import (
	"math"

	lua "github.com/yuin/gopher-lua"
)

func mathLibrary() library {
	all := functions{
		"random": mathRandom, "randomseed": mathRandomSeed, "modf": mathModf, "frexp": mathFrexp,

		"max":   extreme(func(a, b float64) bool { return a > b }),
		"min":   extreme(func(a, b float64) bool { return a < b }),
		"ldexp": func(c call) int { return c.result(lua.LNumber(math.Ldexp(c.number(1), c.integer(2)))) },
	}
	for name, f := range map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sqrt": math.Sqrt, "exp": math.Exp, "log": math.Log, "log10": log10,
		"sin": math.Sin, "cos": math.Cos, "tan": math.Tan, "asin": math.Asin, "acos": math.Acos, "atan": math.Atan,
		"sinh": math.Sinh, "cosh": math.Cosh, "tanh": math.Tanh,
		"deg": func(x float64) float64 { return x / (math.Pi / 180) },
		"rad": func(x float64) float64 { return x * (math.Pi / 180) },
	} {
		all[name] = func(c call) int { return c.result(lua.LNumber(f(c.number(1)))) }
	}
	for name, f := range map[string]func(a, b float64) float64{"atan2": math.Atan2, "fmod": math.Mod, "mod": math.Mod, "pow": math.Pow} {
		all[name] = func(c call) int { return c.result(lua.LNumber(f(c.number(1), c.number(2)))) }
	}
	return library{all, map[string]lua.LValue{"pi": lua.LNumber(math.Pi), "huge": lua.LNumber(math.Inf(1))}}
}

// log10 is exact for powers of ten, unlike math.Log10.
func log10(x float64) float64 {
	y := math.Log10(x)
	if rounded := math.Round(y); math.Pow(10, rounded) == x {
		return rounded
	}
	return y
}

func extreme(better func(a, b float64) bool) func(call) int {
	return func(c call) int {
		best := c.number(1)
		for i := 2; i <= c.GetTop(); i++ {
			if n := c.number(i); better(n, best) {
				best = n
			}
		}
		return c.result(lua.LNumber(best))
	}
}

func mathModf(c call) int {
	whole, fraction := math.Modf(c.number(1))
	if math.IsInf(whole, 0) {
		fraction = 0
	}
	return c.results(lua.LNumber(whole), lua.LNumber(fraction))
}

func mathFrexp(c call) int {
	fraction, exponent := math.Frexp(c.number(1))
	return c.results(lua.LNumber(fraction), lua.LNumber(exponent))
}

// rand48 is POSIX's lrand48, so that a seed gives the same numbers as in Redis.
type rand48 uint64

func seed48(seed uint32) rand48 { return rand48(seed)<<16 | 0x330e }

func (r *rand48) float() float64 {
	*r = (*r*0x5deece66d + 0xb) % (1 << 48)
	return float64(*r>>17%math.MaxInt32) / math.MaxInt32
}

func mathRandomSeed(c call) int {
	c.m.random = seed48(uint32(toInt64(c.number(1))))
	return 0
}

func mathRandom(c call) int {
	r := c.m.random.float()
	low := 1
	switch c.GetTop() {
	case 0:
		return c.result(lua.LNumber(r))
	case 1:
	case 2:
		low = c.integer(1)
	default:
		c.fail("wrong number of arguments")
	}
	high := c.integer(c.GetTop())
	c.require(low <= high, c.GetTop(), "interval is empty")
	return c.result(lua.LNumber(low + int(r*float64(high-low+1))))
}
