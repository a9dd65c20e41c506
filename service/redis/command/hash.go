package command

import (
	"math/big"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func hashCommands() []Command {
	const t = collection.Hash
	return []Command{
		define("hset", -4, oneKey, Modify, hSet, "Sets fields of a hash and counts the new ones."),
		define("hmset", -4, oneKey, Modify, hMSet, "Sets fields of a hash."),
		define("hsetnx", 4, oneKey, Modify, hSetNX, "Sets a field that does not exist."),
		define("hdel", -3, oneKey, Modify, removeNames(t), "Deletes fields of a hash."),
		define("hincrby", 4, oneKey, Modify, hIncrBy, "Increments the integer in a field."),
		define("hincrbyfloat", 4, oneKey, Modify, hIncrByFloat, "Increments the floating-point number in a field."),
		define("hget", 3, oneKey, Read, lookupOne(t, valueReply, resp.Null()), "Returns the value of a field."),
		define("hmget", -3, oneKey, Read, lookupMany(t, valueReply, resp.Null()), "Returns the values of several fields."),
		define("hexists", 3, oneKey, Read, lookupOne(t, foundReply, resp.Int(0)), "Reports whether a field exists."),
		define("hstrlen", 3, oneKey, Read, lookupOne(t, valueLength, resp.Int(0)), "Returns the length of a field's value."),
		define("hlen", 2, oneKey, Read, cardinality(t), "Counts the fields of a hash."),
		define("hgetall", 2, oneKey, Read, listAll(t, valueMap), "Returns all fields with their values."),
		define("hkeys", 2, oneKey, Read, listAll(t, nameArray), "Returns all fields of a hash."),
		define("hvals", 2, oneKey, Read, listAll(t, valueArray), "Returns all values of a hash."),
		define("hrandfield", -2, oneKey, Read, randomElements(t, "WITHVALUES", valuePairs), "Returns random fields of a hash."),
		define("hscan", -3, oneKey, Read, scanElements(t, nameReply, valueReply), "Iterates over a hash."),
	}
}

func valueLength(e collection.Element) resp.Value { return resp.Int(len(e.Value)) }

func hSet(ks Keyspace, args [][]byte) resp.Value {
	return setFields(ks, args, "hset", collection.Always)
}

func hSetNX(ks Keyspace, args [][]byte) resp.Value {
	return setFields(ks, args, "hsetnx", collection.IfMissing)
}

func hMSet(ks Keyspace, args [][]byte) resp.Value {
	if reply := setFields(ks, args, "hmset", collection.Always); reply.Err() != nil {
		return reply
	}
	return resp.OK()
}

func setFields(ks Keyspace, args [][]byte, command string, filter collection.Filter) resp.Value {
	if len(args)%2 != 0 {
		return resp.Fail(ArityError(command))
	}
	hash, err := open(ks, args[1], collection.Hash)
	if err != nil {
		return resp.Fail(err)
	}
	fields := make([]collection.Element, 0, usualElements)
	for i := 2; i < len(args); i += 2 {
		fields = append(fields, collection.Element{Name: args[i], Value: args[i+1]})
	}
	added, _ := hash.Put(filter, fields...)
	hash.save(ks)
	return resp.Int(added)
}

func hIncrBy(ks Keyspace, args [][]byte) resp.Value {
	n, err := ParseInt(args[3])
	if err != nil {
		return resp.Fail(err)
	}
	hash, err := open(ks, args[1], collection.Hash)
	if err != nil {
		return resp.Fail(err)
	}
	sum := int64(0)
	old, found := hash.Get(args[2])
	if found {
		if sum, err = ParseInt(old.Value); err != nil {
			return resp.Fail(resp.Error("ERR hash value is not an integer"))
		}
	}
	if overflows(sum, n) {
		return resp.Fail(errOverflow)
	}
	hash.Put(collection.Always, collection.Element{Name: args[2], Value: strconv.AppendInt(nil, sum+n, 10), Expires: old.Expires})
	hash.save(ks)
	return resp.Int(sum + n)
}

func hIncrByFloat(ks Keyspace, args [][]byte) resp.Value {
	n := parseFloat(args[3])
	switch {
	case n == nil:
		return resp.Fail(errNotFloat)
	case n.IsInf():
		return resp.Fail(resp.Error("ERR value is NaN or Infinity"))
	}
	hash, err := open(ks, args[1], collection.Hash)
	if err != nil {
		return resp.Fail(err)
	}
	sum := new(big.Float)
	old, found := hash.Get(args[2])
	if found {
		sum = parseFloat(old.Value)
		if sum == nil {
			return resp.Fail(resp.Error("ERR hash value is not a float"))
		}
	}
	text, err := addFloats(sum, n)
	if err != nil {
		return resp.Fail(err)
	}
	hash.Put(collection.Always, collection.Element{Name: args[2], Value: text, Expires: old.Expires})
	hash.save(ks)
	return resp.Bulk(text)
}
