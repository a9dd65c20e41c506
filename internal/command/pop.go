package command

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/resp"
)

// side is an end of a list or sorted set. A sorted set has its lowest score at the head.
type side bool

const head, tail side = false, true

// parseSide parses the name of either end.
func parseSide(arg []byte, headName, tailName string) (side, error) {
	if !isOption(arg, headName) && !isOption(arg, tailName) {
		return head, ErrSyntax
	}
	return side(isOption(arg, tailName)), nil
}

// pop removes up to count elements, and returns them outermost first.
func (o *object) pop(end side, count int64) []collection.Element {
	from, to := 0, atMost(count, o.Len())
	if end == tail {
		from, to = o.Len()-to, o.Len()
	}
	elements := o.Slice(from, to)
	o.Splice(from, to)
	if end == tail {
		slices.Reverse(elements)
	}
	return elements
}

// parsePopCount parses the optional count after the key.
func parsePopCount(args [][]byte) (count int64, given bool, err error) {
	switch len(args) {
	case 2:
		return 1, false, nil
	case 3:
		count, err = parseAtLeast(args[2], 0, errNegative)
		return count, true, err
	}
	return 0, false, ErrSyntax
}

// popFirst returns the handler of LMPOP or ZMPOP: numkeys key... side [COUNT count].
func popFirst(t collection.Type, headName, tailName string, show projection) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		n, err := parseAtLeast(args[1], 1, errNumKeys)
		if err != nil {
			return resp.Fail(err)
		}
		if n >= int64(len(args)-2) {
			return resp.Fail(ErrSyntax)
		}
		keys, options, count := args[2:2+n], args[3+n:], int64(1)
		end, err := parseSide(args[2+n], headName, tailName)
		if err != nil {
			return resp.Fail(err)
		}
		if len(options) >= 2 && isOption(options[0], "COUNT") {
			count, err = parseAtLeast(options[1], 1, "ERR count should be greater than 0")
			if err != nil {
				return resp.Fail(err)
			}
			options = options[2:]
		}
		if len(options) > 0 {
			return resp.Fail(ErrSyntax)
		}
		for _, key := range keys {
			o, err := open(ks, key, t)
			if err != nil {
				return resp.Fail(err)
			}
			if popped := o.pop(end, count); len(popped) > 0 {
				o.save(ks)
				return resp.Array(resp.Bulk(key), resp.Array(project(popped, show)...))
			}
		}
		return resp.NullArray()
	}
}
