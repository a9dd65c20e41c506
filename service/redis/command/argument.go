package command

import (
	"bytes"
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// isOption reports whether arg is an option's name, ignoring case.
func isOption(arg []byte, name string) bool {
	return len(arg) == len(name) && strings.EqualFold(string(arg), name)
}

// parseAtLeast parses an integer, and returns invalid if it is malformed or below least.
func parseAtLeast(text []byte, least int64, invalid resp.Error) (int64, error) {
	n, err := ParseInt(text)
	if err != nil || n < least {
		return 0, invalid
	}
	return n, nil
}

// parseNegatable parses an integer whose sign selects a mode, so that it must have a negation.
func parseNegatable(text []byte) (int64, error) {
	n, err := ParseInt(text)
	if n == math.MinInt64 {
		return 0, resp.Error("ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807")
	}
	return n, err
}

func parseIntPair(first, second []byte) (a, b int64, err error) {
	if a, err = ParseInt(first); err == nil {
		b, err = ParseInt(second)
	}
	return a, b, err
}

// atMost limits a count that is not negative to a length.
func atMost(count int64, length int) int { return int(min(count, int64(length))) }

// indexRange converts inclusive indexes, which count from the end if negative, to [from, to).
func indexRange(first, last int64, length int) (from, to int) {
	n := int64(length)
	if first < 0 {
		first = max(0, first+n)
	}
	if last < 0 {
		last += n
	}
	last = min(last, n-1)
	if first > last {
		return 0, 0
	}
	return int(first), int(last) + 1
}

// parseScore parses a float64 that is not NaN and neither overflows nor underflows.
func parseScore(text []byte) (float64, error) {
	f, err := strtod(string(text))
	if err != nil {
		return 0, errNotFloat
	}
	if f == 0 {
		if i := bytes.IndexAny(text, "eEpP"); i > 0 && bytes.ContainsAny(text[:i], "123456789") {
			return 0, errNotFloat
		}
	}
	return f, nil
}

// parseLooseFloat parses a float64 as Redis does in ranges and SORT: leading spaces are skipped, and
// an empty string is 0. On overflow it returns an infinity and strconv.ErrRange.
func parseLooseFloat(text []byte) (float64, error) {
	if len(text) == 0 {
		return 0, nil
	}
	return strtod(strings.TrimLeft(string(text), " \t\n\v\f\r"))
}

// strtod parses the floating-point syntax of C, except NaN.
func strtod(text string) (float64, error) {
	f, err := strconv.ParseFloat(text, 64)
	if errors.Is(err, strconv.ErrSyntax) {
		f, err = strconv.ParseFloat(text+"p0", 64) // Go requires an exponent in hexadecimal
	}
	if math.IsNaN(f) || strings.Contains(text, "_") {
		return 0, strconv.ErrSyntax
	}
	return f, err
}

// appendNames appends an element for each name.
func appendNames(dst []collection.Element, names [][]byte) []collection.Element {
	for _, name := range names {
		dst = append(dst, collection.Element{Name: name})
	}
	return dst
}

// usualElements is the capacity that keeps the elements of most commands on the stack.
const usualElements = 4
