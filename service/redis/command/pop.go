package command

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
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

// outermost returns the range of up to count elements at one end.
func (o *object) outermost(end side, count int64) (from, to int) {
	n := atMost(count, o.Len())
	if end == tail {
		return o.Len() - n, o.Len()
	}
	return 0, n
}

// popReply removes up to count elements, saves the collection, and returns their reply, outermost first.
func (o *object) popReply(f replyForm, end side, count int64) resp.Value {
	from, to := o.outermost(end, count)
	return o.removeReplied(from, to, o.rangeReply(f, from, to, end))
}

// removeReplied removes the elements in [from, to) and saves the collection, unless their reply is an error.
func (o *object) removeReplied(from, to int, reply resp.Value) resp.Value {
	if reply.Err() != nil {
		return reply
	}
	if o.Type() == collection.SortedSet && o.Paged() { // Splice decodes the members that it removes, or those that stay
		if err := reserve(o.ks, int64(min(to-from, o.Len()-(to-from))), int64(reply.DataSize())); err != nil {
			return resp.Fail(err)
		}
	}
	o.Splice(from, to)
	o.save(o.ks)
	return reply
}

// pop removes the outermost element, if there is one, and returns it.
func (o *object) pop(end side) []collection.Element {
	from, to := o.outermost(end, 1)
	elements := o.Slice(from, to)
	o.Splice(from, to)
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

// multiPop holds the arguments of LMPOP and its relatives.
type multiPop struct {
	keys  [][]byte
	end   side
	count int64
}

// parseMultiPop parses numkeys key... side [COUNT count].
func parseMultiPop(args [][]byte, headName, tailName string) (m multiPop, err error) {
	n, err := parseAtLeast(args[0], 1, errNumKeys)
	if err != nil {
		return m, err
	}
	if n >= int64(len(args)-1) {
		return m, ErrSyntax
	}
	m.keys = slices.Clip(args[1 : 1+n])
	m.count = 1
	if m.end, err = parseSide(args[1+n], headName, tailName); err != nil {
		return m, err
	}
	options := args[2+n:]
	if len(options) >= 2 && isOption(options[0], "COUNT") {
		if m.count, err = parseAtLeast(options[1], 1, "ERR count should be greater than 0"); err != nil {
			return m, err
		}
		options = options[2:]
	}
	if len(options) > 0 {
		return m, ErrSyntax
	}
	return m, nil
}

// take pops from a collection that is not empty.
func (m *multiPop) take(ks Keyspace, source *object, form replyForm) resp.Value {
	from, to := source.outermost(m.end, m.count)
	sizeHint := len(source.key) + source.bytesOf(to-from) + (3+to-from)*framingBytes
	key := source.key
	elements := source.rangeFrom(m.end, from, to)
	reply := buildReply(&meter{ks: ks}, sizeHint, func(b *resp.Builder) {
		b.Array(2)
		b.Bulk(key)
		form.addAll(b, to-from, elements)
	})
	return source.removeReplied(from, to, reply)
}

// popFirst returns the handler of LMPOP or ZMPOP.
func popFirst(t collection.Type, headName, tailName string, form replyForm) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		m, err := parseMultiPop(args[1:], headName, tailName)
		if err != nil {
			return resp.Fail(err)
		}
		for _, key := range m.keys {
			o, err := open(ks, key, t)
			if err != nil {
				return resp.Fail(err)
			}
			if o.Len() > 0 {
				return m.take(ks, &o, form)
			}
		}
		return resp.NullArray()
	}
}
