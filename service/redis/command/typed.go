package command

import (
	"slices"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// This file has what the commands on hashes, lists, sets and sorted sets share.

const (
	errWrongType = resp.Error("WRONGTYPE Operation against a key holding the wrong kind of value")
	errNegative  = resp.Error("ERR value is out of range, must be positive")
	errNumKeys   = resp.Error("ERR numkeys should be greater than 0")
)

// collectionCommands returns the commands on the types other than strings.
func collectionCommands() []Command {
	all := slices.Concat(hashCommands(), listCommands(), setCommands(), sortedSetCommands(), rangeCommands(),
		algebraCommands(), sortCommands(), hyperLogLogCommands(), blockingCommands(), streamCommands(), geoCommands())
	for i := range all {
		all[i].typed = true
		all[i].sameKey = all[i].Keys != oneKey
		if slices.Contains([]string{"xreadgroup", "xack", "xclaim", "xautoclaim", "xdel", "xtrim"}, all[i].Name) {
			all[i].Run = wakingNobody(all[i].Run)
		}
	}
	return all
}

// notString reports whether a key exists with another type than string.
func notString(e *kv.Entry) bool {
	return e != nil && collection.TypeOf(e.ContentType) != collection.String
}

// object is the collection at a key, which is empty if the key is missing.
type object struct {
	collection.Collection
	key     []byte
	expires int64    // of the key
	expired int      // the fields of a hash that had expired when it was opened
	ks      Keyspace // for reserving memory
}

// open reads a key that must be missing or have one of the given types.
func open(ks Keyspace, key []byte, types ...collection.Type) (object, error) {
	e := ks.Get(key)
	if e == nil {
		return object{Collection: collection.New(types[0]), key: key, ks: ks}, nil
	}
	t := collection.TypeOf(e.ContentType)
	if !slices.Contains(types, t) {
		return object{}, errWrongType
	}
	var pages collection.Pages
	if collection.IsStub(e.Value) {
		pages = ks.Pages()
	}
	c, err := collection.OpenPaged(t, e.Value, pages)
	if err != nil {
		return object{}, collectionError(err)
	}
	o := object{Collection: c, key: key, expires: e.Expires, ks: ks}
	if o.HasTTLs() {
		o.expires = collection.KeyExpiry(e)
		o.expired = o.Expire(ks.Now())
	}
	return o, nil
}

// save writes any changes. Removing the last element deletes the key.
func (o *object) save(ks Keyspace) {
	if !o.Changed() {
		return
	}
	if o.expired > 0 && !o.Paged() {
		o.dropsExpiredFields()
	}
	value, err := o.Save(ks.Pages())
	abortIf(err)
	if value == nil {
		ks.Delete(o.key)
	} else {
		e := kv.Entry{Value: value, ContentType: o.Type().ContentType()}
		collection.SetKeyExpiry(&e, o.expires)
		ks.Set(o.key, e)
	}
}

// overwrite replaces a key of any type with elements, which are in order, and returns their number.
func overwrite(ks Keyspace, key []byte, t collection.Type, elements []collection.Element) resp.Value {
	m := &meter{ks: ks}
	return storeElements(m, key, t, len(elements), func(i int) collection.Element { return elements[i] })
}

// storeElements is overwrite for count elements that need not be in a slice.
func storeElements(m *meter, key []byte, t collection.Type, count int, at func(index int) collection.Element) resp.Value {
	if count == 0 {
		m.ks.Delete(key)
		return resp.Int(0)
	}
	o := object{key: key, ks: m.ks}
	o.Collection = collection.Build(t, count, at, m.ks.Pages(), func(bytes int) { m.add(0, bytes) })
	o.save(m.ks)
	return resp.Int(count)
}

// cardinality returns the handler of HLEN, LLEN, SCARD or ZCARD.
func cardinality(t collection.Type) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		return resp.Int(o.Len())
	}
}

// removeNames returns the handler of HDEL, SREM or ZREM.
func removeNames(t collection.Type) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		removed := o.Delete(args[2:]...)
		o.save(ks)
		return resp.Int(removed)
	}
}

// projection turns an element into a reply.
type projection func(collection.Element) resp.Value

func nameReply(e collection.Element) resp.Value  { return resp.Bulk(e.Name) }
func valueReply(e collection.Element) resp.Value { return resp.Bulk(e.Value) }
func scoreReply(e collection.Element) resp.Value { return resp.Double(e.Score) }
func foundReply(collection.Element) resp.Value   { return resp.Int(1) }

// project returns the given parts of each element, in one flat slice.
func project(elements []collection.Element, parts ...projection) []resp.Value {
	items := make([]resp.Value, 0, len(elements)*len(parts))
	for _, e := range elements {
		for _, part := range parts {
			items = append(items, part(e))
		}
	}
	return items
}

// lookupOne returns the handler of a command that looks up one name, such as HGET.
func lookupOne(t collection.Type, found projection, missing resp.Value) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		if e, ok := o.Get(args[2]); ok {
			return found(e)
		}
		return missing
	}
}

// lookupMany returns the handler of a command that looks up several names, such as HMGET.
func lookupMany(t collection.Type, found projection, missing resp.Value) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		items := make([]resp.Value, len(args)-2)
		m := meter{ks: ks}
		m.add(len(items), 0)
		for i := range items {
			items[i] = missing
		}
		for i, e := range o.GetAll(args[2:]) {
			items[i] = found(e)
			m.add(0, len(e.Value)+o.pinnedBytes(len(items)))
		}
		return resp.Array(items...)
	}
}

// listAll returns the handler of a command that returns parts of every element, such as HGETALL.
func listAll(t collection.Type, form replyForm) Handler {
	return func(ks Keyspace, args [][]byte) resp.Value {
		o, err := open(ks, args[1], t)
		if err != nil {
			return resp.Fail(err)
		}
		return o.wholeReply(form)
	}
}
