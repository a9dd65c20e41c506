package command

import (
	"bytes"
	"errors"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

// rangeKind says what the two limits of a range are.
type rangeKind uint8

const (
	byIndex rangeKind = iota + 1
	byScore
	byLex
)

// interval is a parsed range of a list or sorted set.
type interval struct {
	first, last int64    // by index
	low, high   boundary // otherwise
}

// boundary returns the index of the first member after a point in the order of a sorted set.
type boundary func(collection.Collection) int

func parseInterval(kind rangeKind, low, high []byte) (r interval, err error) {
	if kind == byIndex {
		r.first, r.last, err = parseIntPair(low, high)
		return r, err
	}
	parse := parseScoreBoundary
	if kind == byLex {
		parse = parseLexBoundary
	}
	if r.low, err = parse(low, false); err == nil {
		r.high, err = parse(high, true)
	}
	return r, err
}

// Members equal to a limit lie after an inclusive lower boundary and after an exclusive upper one.

func parseScoreBoundary(text []byte, upper bool) (boundary, error) {
	text, exclusive := bytes.CutPrefix(text, []byte("("))
	limit, err := parseLooseFloat(text)
	if errors.Is(err, strconv.ErrSyntax) {
		return nil, resp.Error("ERR min or max is not a float")
	}
	return func(c collection.Collection) int {
		return c.SearchScore(func(score float64) bool { return score > limit || (score == limit && exclusive == upper) })
	}, nil
}

func parseLexBoundary(text []byte, upper bool) (boundary, error) {
	switch {
	case string(text) == "-":
		return func(collection.Collection) int { return 0 }, nil
	case string(text) == "+":
		return func(c collection.Collection) int { return c.Len() }, nil
	case len(text) == 0, text[0] != '(' && text[0] != '[':
		return nil, resp.Error("ERR min or max not valid string range item")
	}
	limit := text[1:]
	exclusive := text[0] == '('
	return func(c collection.Collection) int {
		return c.Search(func(e collection.Element) bool {
			order := bytes.Compare(e.Name, limit)
			return order > 0 || (order == 0 && exclusive == upper)
		})
	}, nil
}

// locate returns the indexes [from, to) of the elements in the interval.
func (r *interval) locate(o *object) (from, to int) {
	if r.low == nil {
		return indexRange(r.first, r.last, o.Len())
	}
	from = r.low(o.Collection)
	return from, max(from, r.high(o.Collection))
}

// openRange opens a collection and locates the range that follows its key.
func openRange(ks Keyspace, args [][]byte, t collection.Type, kind rangeKind) (o object, from, to int, err error) {
	r, err := parseInterval(kind, args[2], args[3])
	if err != nil {
		return o, 0, 0, err
	}
	o, err = open(ks, args[1], t)
	from, to = r.locate(&o)
	return o, from, to, err
}
