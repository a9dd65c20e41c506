package command

import (
	"bytes"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func setCommands() []Command {
	const t = collection.Set
	return []Command{
		define("sadd", -3, oneKey, Modify, sAdd, "Adds members to a set."),
		define("srem", -3, oneKey, Modify, removeNames(t), "Removes members from a set."),
		define("spop", -2, oneKey, Modify, sPop, "Removes and returns random members of a set."),
		define("smove", 4, twoKeys, Modify, sMove, "Moves a member between sets."),
		define("scard", 2, oneKey, Read, cardinality(t), "Counts the members of a set."),
		define("sismember", 3, oneKey, Read, lookupOne(t, foundReply, resp.Int(0)), "Reports whether a set has a member."),
		define("smismember", -3, oneKey, Read, lookupMany(t, foundReply, resp.Int(0)), "Reports which of several members a set has."),
		define("smembers", 2, oneKey, Read, listAll(t, nameSet), "Returns all members of a set."),
		define("srandmember", -2, oneKey, Read, randomElements(t, "", nameArray), "Returns random members of a set."),
		define("sscan", -3, oneKey, Read, scanElements(t, nameReply), "Iterates over a set."),
	}
}

func sAdd(ks Keyspace, args [][]byte) resp.Value {
	o, err := open(ks, args[1], collection.Set)
	if err != nil {
		return resp.Fail(err)
	}
	added, _ := o.Put(collection.IfMissing, appendNames(make([]collection.Element, 0, usualElements), args[2:])...)
	o.save(ks)
	return resp.Int(added)
}

func sPop(ks Keyspace, args [][]byte) resp.Value {
	count, counted, err := parsePopCount(args)
	if err != nil {
		return resp.Fail(err)
	}
	o, err := open(ks, args[1], collection.Set)
	if err != nil {
		return resp.Fail(err)
	}
	switch {
	case counted:
		return o.popRandom(ks, atMost(count, o.Len()))
	case o.Len() == 0:
		return resp.Null()
	}
	member, index := o.drawOne(ks)
	o.DeleteAt(index)
	o.save(ks)
	return nameReply(member)
}

// popRandom removes n random members, saves the set, and returns their reply.
func (o *object) popRandom(ks Keyspace, n int) resp.Value {
	if err := reserveIndexes(ks, int64(n)); err != nil {
		return resp.Fail(err)
	}
	indexes := sample(ks, n, o.Len())
	popped := o.shuffledAt(ks, indexes)
	if n > 0 {
		popped.meter.add(0, n*o.pinnedBytes(n)) // the pages that change
	}
	reply := popped.reply(nameSet)
	if reply.Err() == nil {
		o.DeleteAt(indexes...)
		o.save(ks)
	}
	return reply
}

func sMove(ks Keyspace, args [][]byte) resp.Value {
	source, err := open(ks, args[1], collection.Set)
	if err != nil {
		return resp.Fail(err)
	}
	if source.Len() == 0 {
		return resp.Int(0)
	}
	target, err := open(ks, args[2], collection.Set)
	if err != nil {
		return resp.Fail(err)
	}
	member, index := source.Find(args[3])
	if index >= 0 && !bytes.Equal(args[1], args[2]) {
		source.DeleteAt(index)
		target.Put(collection.IfMissing, member)
		saveBoth(ks, &source, &target)
	}
	return resp.Bool(index >= 0)
}
