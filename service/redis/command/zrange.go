package command

import (
	"cmp"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func rangeCommands() []Command {
	return []Command{
		define("zrange", -4, oneKey, Read, zRange(rangeQuery{}), "Returns members by index, score or name."),
		define("zrevrange", -4, oneKey, Read, zRange(rangeQuery{kind: byIndex, reverse: true}), "Returns members by index, highest score first."),
		define("zrangebyscore", -4, oneKey, Read, zRange(rangeQuery{kind: byScore}), "Returns members by score."),
		define("zrevrangebyscore", -4, oneKey, Read, zRange(rangeQuery{kind: byScore, reverse: true}), "Returns members by score, highest first."),
		define("zrangebylex", -4, oneKey, Read, zRange(rangeQuery{kind: byLex}), "Returns members by name."),
		define("zrevrangebylex", -4, oneKey, Read, zRange(rangeQuery{kind: byLex, reverse: true}), "Returns members by name, in reverse order."),
		define("zrangestore", -5, twoKeys, Modify, zRangeStore, "Stores a range of a sorted set."),
		define("zcount", 4, oneKey, Read, zCount(byScore), "Counts the members in a range of scores."),
		define("zlexcount", 4, oneKey, Read, zCount(byLex), "Counts the members in a range of names."),
		define("zremrangebyrank", 4, oneKey, Modify, zRemRange(byIndex), "Removes the members in a range of indexes."),
		define("zremrangebyscore", 4, oneKey, Modify, zRemRange(byScore), "Removes the members in a range of scores."),
		define("zremrangebylex", 4, oneKey, Modify, zRemRange(byLex), "Removes the members in a range of names."),
	}
}

// rangeQuery is a command in the ZRANGE family.
type rangeQuery struct {
	kind                       rangeKind // 0 if options select the kind and direction
	reverse, store, withScores bool
	offset, count              int64 // of LIMIT; a negative count means all
}

func (q *rangeQuery) parseOptions(args [][]byte) (err error) {
	general := q.kind == 0
	for q.count = -1; len(args) > 0; args = args[1:] {
		switch {
		case !q.store && isOption(args[0], "WITHSCORES"):
			q.withScores = true
		case len(args) > 2 && isOption(args[0], "LIMIT"):
			if q.offset, q.count, err = parseIntPair(args[1], args[2]); err != nil {
				return err
			}
			args = args[2:]
		case general && !q.reverse && isOption(args[0], "REV"):
			q.reverse = true
		case q.kind == 0 && isOption(args[0], "BYSCORE"):
			q.kind = byScore
		case q.kind == 0 && isOption(args[0], "BYLEX"):
			q.kind = byLex
		default:
			return ErrSyntax
		}
	}
	q.kind = cmp.Or(q.kind, byIndex)
	switch {
	case q.kind == byIndex && q.count != -1:
		return resp.Error("ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX")
	case q.kind == byLex && q.withScores:
		return resp.Error("ERR syntax error, WITHSCORES not supported in combination with BYLEX")
	}
	return nil
}

// locate returns the sorted set and the indexes [from, to) that the query selects. args starts with the key.
func (q *rangeQuery) locate(ks Keyspace, args [][]byte) (zset object, from, to int, err error) {
	if err := q.parseOptions(args[3:]); err != nil {
		return zset, 0, 0, err
	}
	low := args[1]
	high := args[2]
	if q.reverse && q.kind != byIndex {
		low, high = high, low
	}
	r, err := parseInterval(q.kind, low, high)
	if err != nil {
		return zset, 0, 0, err
	}
	zset, err = open(ks, args[0], collection.SortedSet)
	if err != nil {
		return zset, 0, 0, err
	}
	from, to = r.locate(&zset)
	if q.kind == byIndex {
		if q.reverse {
			from, to = zset.Len()-to, zset.Len()-from
		}
		return zset, from, to, nil
	}
	switch skip, end := limitRange(q.offset, q.count, to-from); {
	case q.offset < 0:
		to = from
	case q.reverse:
		from, to = to-end, to-skip
	default:
		from, to = from+skip, from+end
	}
	return zset, from, to, nil
}

// limitRange returns the part [from, to) of length results that LIMIT selects.
func limitRange(offset, count int64, length int) (from, to int) {
	from = atMost(max(0, offset), length)
	if count < 0 {
		return from, length
	}
	return from, from + atMost(count, length-from)
}

func zRange(defaults rangeQuery) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		q := defaults
		zset, from, to, err := q.locate(ks, args[1:])
		if err != nil {
			return resp.Fail(err)
		}
		if q.reverse {
			return zset.rangeReply(scoredForm(q.withScores), from, to, tail)
		}
		return zset.rangeReply(scoredForm(q.withScores), from, to, head)
	}
}

func zRangeStore(ks Keyspace, args [][]byte) resp.Value {
	q := rangeQuery{store: true}
	zset, from, to, err := q.locate(ks, args[2:])
	if err != nil {
		return resp.Fail(err)
	}
	members := newMemberList(ks)
	members.addAll(zset.Range(from, to))
	return members.store(args[1], collection.SortedSet)
}

func zCount(kind rangeKind) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		_, from, to, err := openRange(ks, args, collection.SortedSet, kind)
		if err != nil {
			return resp.Fail(err)
		}
		return resp.Int(to - from)
	}
}

func zRemRange(kind rangeKind) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		zset, from, to, err := openRange(ks, args, collection.SortedSet, kind)
		if err != nil {
			return resp.Fail(err)
		}
		zset.Splice(from, to)
		zset.save(ks)
		return resp.Int(to - from)
	}
}
