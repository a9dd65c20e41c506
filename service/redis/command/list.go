package command

import (
	"bytes"
	"cmp"
	"math"
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func listCommands() []Command {
	const t = collection.List
	return []Command{
		define("lpush", -3, oneKey, Modify, listPush(head, true), "Prepends elements to a list."),
		define("rpush", -3, oneKey, Modify, listPush(tail, true), "Appends elements to a list."),
		define("lpushx", -3, oneKey, Modify, listPush(head, false), "Prepends elements to a list that exists."),
		define("rpushx", -3, oneKey, Modify, listPush(tail, false), "Appends elements to a list that exists."),
		define("lpop", -2, oneKey, Modify, listPop("lpop", head), "Removes and returns the first elements of a list."),
		define("rpop", -2, oneKey, Modify, listPop("rpop", tail), "Removes and returns the last elements of a list."),
		define("lmpop", -4, countedKeys, Modify, popFirst(t, "LEFT", "RIGHT", nameArray), "Pops elements from either end of a list."),
		define("lmove", 5, twoKeys, Modify, lMove, "Pops an element and pushes it again."),
		define("rpoplpush", 3, twoKeys, Modify, rPopLPush, "Pops the last element and prepends it."),
		define("linsert", 5, oneKey, Modify, lInsert, "Inserts an element next to another."),
		define("lset", 4, oneKey, Modify, lSet, "Replaces the element at an index."),
		define("lrem", 4, oneKey, Modify, lRem, "Removes occurrences of an element."),
		define("ltrim", 4, oneKey, Modify, lTrim, "Keeps only a range of a list."),
		define("llen", 2, oneKey, Read, cardinality(t), "Counts the elements of a list."),
		define("lindex", 3, oneKey, Read, lIndex, "Returns the element at an index."),
		define("lrange", 4, oneKey, Read, lRange, "Returns a range of a list."),
		define("lpos", -3, oneKey, Read, lPos, "Returns the indexes of an element."),
	}
}

// push adds items to one end of a list, one after the other.
func (o *object) push(end side, items ...[]byte) {
	elements := appendNames(make([]collection.Element, 0, usualElements), items)
	at := o.Len()
	if end == head {
		at = 0
		slices.Reverse(elements)
	}
	o.Splice(at, at, elements...)
}

func listPush(end side, create bool) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		list, err := open(ks, args[1], collection.List)
		if err != nil {
			return resp.Fail(err)
		}
		if create || list.Len() > 0 {
			list.push(end, args[2:]...)
			list.save(ks)
		}
		return resp.Int(list.Len())
	}
}

func listPop(command string, end side) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		if len(args) > 3 {
			return resp.Fail(ArityError(command))
		}
		count, counted, err := parsePopCount(args)
		if err != nil {
			return resp.Fail(err)
		}
		list, err := open(ks, args[1], collection.List)
		switch {
		case err != nil:
			return resp.Fail(err)
		case list.Len() == 0 && counted:
			return resp.NullArray()
		case list.Len() == 0:
			return resp.Null()
		case counted:
			return list.popReply(nameArray, end, count)
		}
		popped := list.pop(end)
		list.save(ks)
		return nameReply(popped[0])
	}
}

func lMove(ks Keyspace, args [][]byte) resp.Value {
	from, err := parseSide(args[3], "LEFT", "RIGHT")
	if err != nil {
		return resp.Fail(err)
	}
	to, err := parseSide(args[4], "LEFT", "RIGHT")
	if err != nil {
		return resp.Fail(err)
	}
	return moveItem(ks, args, from, to)
}

func rPopLPush(ks Keyspace, args [][]byte) resp.Value { return moveItem(ks, args, tail, head) }

func moveItem(ks Keyspace, args [][]byte, from, to side) resp.Value {
	source, err := open(ks, args[1], collection.List)
	if err != nil {
		return resp.Fail(err)
	}
	if source.Len() == 0 {
		return resp.Null()
	}
	item := source.pop(from)[0].Name
	if bytes.Equal(args[1], args[2]) {
		source.push(to, item)
		source.save(ks)
		return resp.Bulk(item)
	}
	target, err := open(ks, args[2], collection.List)
	if err != nil {
		return resp.Fail(err)
	}
	target.push(to, item)
	saveBoth(ks, &source, &target)
	return resp.Bulk(item)
}

func lInsert(ks Keyspace, args [][]byte) resp.Value {
	towards, err := parseSide(args[2], "BEFORE", "AFTER")
	if err != nil {
		return resp.Fail(err)
	}
	list, err := open(ks, args[1], collection.List)
	if err != nil {
		return resp.Fail(err)
	}
	_, at := list.Find(args[3])
	switch {
	case list.Len() == 0:
		return resp.Int(0)
	case at < 0:
		return resp.Int(-1)
	case towards == tail:
		at++
	}
	list.Splice(at, at, collection.Element{Name: args[4]})
	list.save(ks)
	return resp.Int(list.Len())
}

// openAtIndex opens a list and resolves the index after its key, which is -1 if out of range.
func openAtIndex(ks Keyspace, args [][]byte) (list object, index int, err error) {
	if list, err = open(ks, args[1], collection.List); list.Len() == 0 {
		return list, -1, err
	}
	n, err := ParseInt(args[2])
	if from, to := indexRange(n, n, list.Len()); from < to {
		return list, from, err
	}
	return list, -1, err
}

func lIndex(ks Keyspace, args [][]byte) resp.Value {
	list, index, err := openAtIndex(ks, args)
	if err != nil {
		return resp.Fail(err)
	}
	if index < 0 {
		return resp.Null()
	}
	return nameReply(list.At(index))
}

func lSet(ks Keyspace, args [][]byte) resp.Value {
	list, index, err := openAtIndex(ks, args)
	switch {
	case err != nil:
		return resp.Fail(err)
	case list.Len() == 0:
		return resp.Fail(errNoSuchKey)
	case index < 0:
		return resp.Fail(resp.Error("ERR index out of range"))
	}
	list.Splice(index, index+1, collection.Element{Name: args[3]})
	list.save(ks)
	return resp.OK()
}

func lRange(ks Keyspace, args [][]byte) resp.Value {
	list, from, to, err := openRange(ks, args, collection.List, byIndex)
	if err != nil {
		return resp.Fail(err)
	}
	return list.rangeReply(nameArray, from, to, head)
}

func lTrim(ks Keyspace, args [][]byte) resp.Value {
	list, from, to, err := openRange(ks, args, collection.List, byIndex)
	if err != nil {
		return resp.Fail(err)
	}
	list.Splice(to, list.Len())
	list.Splice(0, from)
	list.save(ks)
	return resp.OK()
}

func lRem(ks Keyspace, args [][]byte) resp.Value {
	count, err := ParseInt(args[2])
	if err != nil {
		return resp.Fail(err)
	}
	list, err := open(ks, args[1], collection.List)
	if err != nil {
		return resp.Fail(err)
	}
	var indexes []int
	for index := range list.Occurrences(args[3], count < 0, list.Len()) {
		indexes = append(indexes, index)
		if int64(len(indexes)) == max(count, -count) {
			break
		}
	}
	if count < 0 {
		slices.Reverse(indexes)
	}
	list.DeleteAt(indexes...)
	list.save(ks)
	return resp.Int(len(indexes))
}

// posOptions are those of LPOS. count is -1 if it was not given; 0 means no limit, as for maxLen.
type posOptions struct{ rank, count, maxLen int64 }

func parsePos(args [][]byte) (o posOptions, err error) {
	o = posOptions{rank: 1, count: -1}
	for ; len(args) > 0 && err == nil; args = args[2:] {
		switch {
		case len(args) < 2:
			return o, ErrSyntax
		case isOption(args[0], "RANK"):
			if o.rank, err = parseNegatable(args[1]); err == nil && o.rank == 0 {
				err = resp.Error("ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the end of the list")
			}
		case isOption(args[0], "COUNT"):
			o.count, err = parseAtLeast(args[1], 0, "ERR COUNT can't be negative")
		case isOption(args[0], "MAXLEN"):
			o.maxLen, err = parseAtLeast(args[1], 0, "ERR MAXLEN can't be negative")
		default:
			err = ErrSyntax
		}
	}
	return o, err
}

func lPos(ks Keyspace, args [][]byte) resp.Value {
	o, err := parsePos(args[3:])
	if err != nil {
		return resp.Fail(err)
	}
	list, err := open(ks, args[1], collection.List)
	if err != nil {
		return resp.Fail(err)
	}
	var found []resp.Value
	skip := max(o.rank, -o.rank) - 1
	m := meter{ks: ks}
	for index := range list.Occurrences(args[2], o.rank < 0, atMost(cmp.Or(o.maxLen, math.MaxInt64), list.Len())) {
		skip--
		if skip >= 0 {
			continue
		}
		m.add(1, 0)
		if o.count < 0 {
			return resp.Int(index)
		}
		found = append(found, resp.Int(index))
		if int64(len(found)) == o.count {
			break
		}
	}
	if o.count < 0 {
		return resp.Null()
	}
	return resp.Array(found...)
}
