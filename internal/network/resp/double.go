package resp

import (
	"bytes"
	"math"
	"strconv"
)

// AppendDouble appends f as Redis 7.2 prints a score: the fewest digits that parse back to f, with an
// exponent only if it is very large or small.
func AppendDouble(dst []byte, f float64) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, "nan"...)
	case math.Signbit(f):
		return AppendDouble(append(dst, '-'), -f)
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case f <= 1<<62 && f == math.Trunc(f):
		return strconv.AppendInt(dst, int64(f), 10)
	}
	var space [32]byte
	mantissa, suffix, _ := bytes.Cut(strconv.AppendFloat(space[:0], f, 'e', -1, 64), []byte("e"))
	exponent, _ := strconv.Atoi(string(suffix))
	lastDigit := exponent - max(0, len(mantissa)-len("1.")) // its power of ten
	needsFewZeros := -7 < lastDigit && lastDigit < 8
	hasSmallExponent := -4 < exponent && exponent < 4
	if needsFewZeros || hasSmallExponent {
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	dst = append(append(dst, mantissa...), 'e', suffix[0])
	return append(dst, bytes.TrimLeft(suffix[1:], "0")...)
}
