package command

import (
	"math"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func sortedSetCommands() []Command {
	const t = collection.SortedSet
	return []Command{
		define("zadd", -4, oneKey, Modify, zAdd(addOptions{}), "Adds members to a sorted set or updates their scores."),
		define("zincrby", 4, oneKey, Modify, zAdd(addOptions{incr: true}), "Increments the score of a member."),
		define("zrem", -3, oneKey, Modify, removeNames(t), "Removes members from a sorted set."),
		define("zpopmin", -2, oneKey, Modify, zPop(head), "Removes and returns the members with the lowest scores."),
		define("zpopmax", -2, oneKey, Modify, zPop(tail), "Removes and returns the members with the highest scores."),
		define("zmpop", -4, countedKeys, Modify, popFirst(t, "MIN", "MAX", scoreArrays), "Pops members from either end of a sorted set."),
		define("zcard", 2, oneKey, Read, cardinality(t), "Counts the members of a sorted set."),
		define("zscore", 3, oneKey, Read, lookupOne(t, scoreReply, resp.Null()), "Returns the score of a member."),
		define("zmscore", -3, oneKey, Read, lookupMany(t, scoreReply, resp.Null()), "Returns the scores of several members."),
		define("zrank", -3, oneKey, Read, zRank("zrank", head), "Returns a member's index by ascending score."),
		define("zrevrank", -3, oneKey, Read, zRank("zrevrank", tail), "Returns a member's index by descending score."),
		define("zrandmember", -2, oneKey, Read, randomElements(t, "WITHSCORES", scorePairs), "Returns random members of a sorted set."),
		define("zscan", -3, oneKey, Read, scanElements(t, nameReply, scoreText), "Iterates over a sorted set."),
	}
}

func scoreText(e collection.Element) resp.Value { return resp.Bulk(resp.AppendDouble(nil, e.Score)) }

// addOptions are those of ZADD.
type addOptions struct{ nx, xx, gt, lt, ch, incr bool }

// enable turns on the option that arg names, and reports whether there is one.
func (o *addOptions) enable(arg []byte) bool {
	switch {
	case isOption(arg, "NX"):
		o.nx = true
	case isOption(arg, "XX"):
		o.xx = true
	case isOption(arg, "GT"):
		o.gt = true
	case isOption(arg, "LT"):
		o.lt = true
	case isOption(arg, "CH"):
		o.ch = true
	case isOption(arg, "INCR"):
		o.incr = true
	default:
		return false
	}
	return true
}

// parse reads the options, and returns the scores and members that follow them.
func (o *addOptions) parse(args [][]byte) ([][]byte, error) {
	for len(args) > 0 && o.enable(args[0]) {
		args = args[1:]
	}
	switch {
	case len(args) == 0 || len(args)%2 != 0:
		return nil, ErrSyntax
	case o.nx && o.xx:
		return nil, resp.Error("ERR XX and NX options at the same time are not compatible")
	case o.nx && (o.gt || o.lt), o.gt && o.lt:
		return nil, resp.Error("ERR GT, LT, and/or NX options at the same time are not compatible")
	case o.incr && len(args) > 2:
		return nil, resp.Error("ERR INCR option supports a single increment-element pair")
	}
	return args, nil
}

// forbids reports whether the options rule out a member's next score.
func (o *addOptions) forbids(next, old collection.Element, exists bool) bool {
	if !exists {
		return o.xx
	}
	failsGT := o.gt && next.Score <= old.Score
	failsLT := o.lt && next.Score >= old.Score
	return o.nx || failsGT || failsLT
}

// changes is the collection.Filter of ZADD.
func (o *addOptions) changes(next, old collection.Element, exists bool) bool {
	return !o.forbids(next, old, exists) && (!exists || next.Score != old.Score)
}

func zAdd(defaults addOptions) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o := defaults
		pairs, err := o.parse(args[2:])
		if err != nil {
			return resp.Fail(err)
		}
		members := make([]collection.Element, 0, usualElements)
		for ; len(pairs) > 0; pairs = pairs[2:] {
			score, err := parseScore(pairs[0])
			if err != nil {
				return resp.Fail(err)
			}
			members = append(members, collection.Element{Name: pairs[1], Score: score})
		}
		return o.add(ks, args[1], members)
	}
}

func (o *addOptions) add(ks Keyspace, key []byte, members []collection.Element) resp.Value {
	zset, err := open(ks, key, collection.SortedSet)
	if err != nil {
		return resp.Fail(err)
	}
	if o.incr {
		return incrementScore(ks, &zset, members[0], o)
	}
	added, updated := zset.Put(o.changes, members...)
	zset.save(ks)
	if o.ch {
		return resp.Int(added + updated)
	}
	return resp.Int(added)
}

func incrementScore(ks Keyspace, zset *object, member collection.Element, o *addOptions) resp.Value {
	old, exists := zset.Get(member.Name)
	if exists {
		member.Score += old.Score
	}
	switch {
	case o.forbids(member, old, exists):
		return resp.Null()
	case math.IsNaN(member.Score):
		return resp.Fail(resp.Error("ERR resulting score is not a number (NaN)"))
	}
	zset.Put(o.changes, member)
	zset.save(ks)
	return scoreReply(member)
}

func zPop(end side) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		count, counted, err := parsePopCount(args)
		if err != nil {
			return resp.Fail(err)
		}
		zset, err := open(ks, args[1], collection.SortedSet)
		if err != nil {
			return resp.Fail(err)
		}
		if counted {
			return zset.popReply(scorePairs, end, count)
		}
		popped := project(zset.pop(end), nameReply, scoreReply)
		zset.save(ks)
		return resp.Array(popped...)
	}
}

func zRank(command string, from side) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		withScore := len(args) == 4
		switch {
		case len(args) > 4:
			return resp.Fail(ArityError(command))
		case withScore && !isOption(args[3], "WITHSCORE"):
			return resp.Fail(ErrSyntax)
		}
		zset, err := open(ks, args[1], collection.SortedSet)
		if err != nil {
			return resp.Fail(err)
		}
		member, rank := zset.Find(args[2])
		switch {
		case rank < 0 && withScore:
			return resp.NullArray()
		case rank < 0:
			return resp.Null()
		case from == tail:
			rank = zset.Len() - 1 - rank
		}
		if withScore {
			return resp.Array(resp.Int(rank), scoreReply(member))
		}
		return resp.Int(rank)
	}
}
