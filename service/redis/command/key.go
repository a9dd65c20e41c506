package command

import (
	"bytes"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

func keyCommands() []Command {
	return []Command{
		define("del", -2, allKeys, Remove, del, "Deletes keys and counts those that existed."),
		define("unlink", -2, allKeys, Remove, del, "Deletes keys (alias of DEL)."),
		define("delifeq", 3, oneKey, Modify, delIfEq, "Deletes a key if it has a given value."),
		define("exists", -2, allKeys, Read, exists, "Counts the keys that exist."),
		define("touch", -2, allKeys, Read, exists, "Counts the keys that exist."),
		define("type", 2, oneKey, Read, typeOf, "Returns the type of a key."),
		define("copy", -3, twoKeys, MultiKey, copyKey, "Copies a value to another key.").writingTo(copyDestination),
		define("move", 3, oneKey, MultiKey, moveKey, "Moves a key to another database.").writingTo(moveDestination),
		define("rename", 3, twoKeys, MultiKey, rename, "Renames a key."),
		define("renamenx", 3, twoKeys, MultiKey, renameNX, "Renames a key if the new key does not exist."),
		define("dump", 2, oneKey, Read, dump, "Serializes a value for RESTORE."),
		define("restore", -4, oneKey, Modify, restore, "Creates a key from the output of DUMP."),
		restoreAsking(),
		define("object|encoding", 3, subKey, Read, objectEncoding, "Returns the encoding that Redis would use for a value."),
		define("object|refcount", 3, subKey, Read, objectRefCount, "Returns 1 for a key that exists."),
		define("object|idletime", 3, subKey, Read, objectIdleTime, "Returns the seconds since a key was written."),
		define("object|freq", 3, subKey, Read, objectFreq, "Returns an error: access frequency is not tracked."),
		define("memory|usage", -3, subKey, Read, memoryUsage, "Estimates the bytes that a key uses on one replica."),
	}
}

func del(ks Keyspace, args [][]byte) resp.Value {
	count := 0
	for _, key := range args[1:] {
		if ks.Get(key) != nil {
			ks.Delete(key)
			count++
		}
	}
	return resp.Int(count)
}

func delIfEq(ks Keyspace, args [][]byte) resp.Value {
	old := ks.Get(args[1])
	if notString(old) {
		return resp.Fail(errWrongType)
	}
	if old == nil || !bytes.Equal(old.Value, args[2]) {
		return resp.Int(0)
	}
	ks.Delete(args[1])
	return resp.Int(1)
}

func exists(ks Keyspace, args [][]byte) resp.Value {
	count := 0
	for _, key := range args[1:] {
		if ks.Get(key) != nil {
			count++
		}
	}
	return resp.Int(count)
}

func rename(ks Keyspace, args [][]byte) resp.Value {
	source := ks.Get(args[1])
	if source == nil {
		return resp.Fail(errNoSuchKey)
	}
	if !bytes.Equal(args[1], args[2]) {
		ks.Set(args[2], *source)
		ks.Delete(args[1])
	}
	return resp.OK()
}

func renameNX(ks Keyspace, args [][]byte) resp.Value {
	switch {
	case ks.Get(args[1]) == nil:
		return resp.Fail(errNoSuchKey)
	case ks.Get(args[2]) != nil:
		return resp.Int(0)
	}
	rename(ks, args)
	return resp.Int(1)
}

func typeOf(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[1])
	if e == nil {
		return resp.Status("none")
	}
	return resp.Status(collection.TypeOf(e.ContentType).String())
}

func objectEncoding(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[2])
	if e == nil {
		return resp.Null()
	}
	if notString(e) {
		o, err := open(ks, args[2], collection.TypeOf(e.ContentType))
		if err != nil {
			return resp.Fail(err)
		}
		return resp.String(encodingOf(&o.Collection))
	}
	switch _, err := ParseInt(e.Value); {
	case err == nil:
		return resp.String("int")
	case len(e.Value) <= 44:
		return resp.String("embstr")
	default:
		return resp.String("raw")
	}
}

func objectRefCount(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[2])
	if e == nil {
		return resp.Null()
	}
	return resp.Int(1)
}

// objectFreq handles OBJECT FREQ. It replies like a Redis server whose eviction policy is not LFU.
func objectFreq(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[2])
	if e == nil {
		return resp.Null()
	}
	return resp.Fail(resp.Error("ERR An LFU maxmemory policy is not selected, access frequency not tracked. Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."))
}

func objectIdleTime(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[2])
	if e == nil {
		return resp.Null()
	}
	if e.Version.IsZero() { // written earlier in this transaction
		return resp.Int(0)
	}
	return resp.Int(max(0, ks.Now()-e.Version.Wall().UnixMilli()) / 1000)
}

// entryBytes is the approximate overhead of an entry, in addition to its key and value.
const entryBytes = 30

func memoryUsage(ks Keyspace, args [][]byte) resp.Value {
	e := ks.Get(args[2])
	if len(args) > 3 {
		if len(args) != 5 || !strings.EqualFold(string(args[3]), "SAMPLES") {
			return resp.Fail(ErrSyntax)
		}
		if n, err := ParseInt(args[4]); err != nil {
			return resp.Fail(err)
		} else if n < 0 {
			return resp.Fail(ErrSyntax)
		}
	}
	if e == nil {
		return resp.Null()
	}
	size := len(e.Value)
	if collection.TreeOf(e) != 0 {
		var err error
		if _, size, err = collection.Stat(collection.TypeOf(e.ContentType), e.Value); err != nil {
			return resp.Fail(collectionError(err))
		}
	}
	return resp.Int(len(args[2]) + size + entryBytes)
}
