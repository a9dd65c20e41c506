package command

import (
	"cmp"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// Keyspace events follow from a command and its writes. By default each write gives one event, with the
// command's name and the class of the key's type. It follows "new" if the write has created the key, and
// precedes "del" if it has removed the last element.

// eventNames has the commands whose event has another name. "" stands for none.
var eventNames = map[string]string{
	"setnx": "set", "getset": "set", "mset": "set", "msetnx": "set", "bitop": "set", "bitfield": "setbit", "pfmerge": "pfadd",
	"incr": "incrby", "decr": "incrby", "decrby": "incrby", "hmset": "hset", "hsetnx": "hset", "sort": "sortstore",
	"lpushx": "lpush", "rpushx": "rpush", "blpop": "lpop", "brpop": "rpop", "bzpopmin": "zpopmin", "bzpopmax": "zpopmax", "zincrby": "zincr",
	"geoadd": "zadd", "georadius": "georadiusstore", "georadiusbymember": "georadiusstore", "hsetex": "hset",
	"xack": "", "xclaim": "", "xautoclaim": "", "xreadgroup": "",
	"hexpire": "", "hpexpire": "", "hexpireat": "", "hpexpireat": "", "hpersist": "", "hgetex": "", "hgetdel": "", "hash reclaim": "",
}

// alwaysNotify lists the commands that have an event even if they leave an existing key unchanged.
var alwaysNotify = []string{"hset", "hmset", "hincrby", "hincrbyfloat", "lset", "ltrim", "xsetid", "xgroup|setid"}

// eventLog records the events of a run. A nil one records nothing.
type eventLog struct {
	notify.Log
	db     namespace.ID // of the current command
	writes []write      // likewise
	notes  []notify.Event
}

// write is what a command has done to a stored key.
type write struct {
	key              []byte
	class            notify.Flags // of its type, or of the former one if it is deleted
	created, deleted bool
	expires          int64
}

// newEventLog returns nil unless any member wants events.
func newEventLog(bus *notify.Bus, db namespace.ID) *eventLog {
	if wanted := bus.Wanted(); wanted != 0 {
		return &eventLog{Log: notify.Log{Wanted: wanted}, db: db}
	}
	return nil
}

// answer returns a function's answer with the events.
func (l *eventLog) answer(answer []byte) []byte {
	if l == nil {
		return answer
	}
	return l.Answer(answer)
}

// note adds an event that only the handler knows of. It follows the command's own, if that writes anything.
func note(ks Keyspace, class notify.Flags, name string, key []byte) {
	if l := ks.events(); l != nil {
		l.notes = append(l.notes, notify.Event{Class: class, Name: name, Key: l.db.Key(key)})
	}
}

// noteFieldExpiry notes that fields of a hash get an expiry time, 0 or longAgo.
func (o *object) noteFieldExpiry(at int64) {
	note(o.ks, notify.Hash, choose(at == longAgo, "hdel", choose(at == 0, "hpersist", "hexpire")), o.key)
}

// dropsExpiredFields adds the event of a write that removes them, ahead of the command's own.
func (o *object) dropsExpiredFields() {
	if l := o.ks.events(); l != nil {
		l.add(notify.Hash, "hexpired", l.db.Key(o.key))
	}
}

// wrote records that next replaces the live entry old. Either may be nil.
func (l *eventLog) wrote(stored []byte, old, next *kv.Entry, now int64) {
	if described := cmp.Or(next, old); described != nil {
		l.writes = append(l.writes, write{
			key: stored, class: notify.ClassOf(collection.TypeOf(described.ContentType)),
			created: old == nil, deleted: next == nil || !next.Live(now), expires: described.Expires,
		})
	}
}

// call is Run, and records the command's events if the Keyspace has a log.
func (c *Command) call(ks Keyspace, args [][]byte) resp.Value {
	l := ks.events()
	if l == nil {
		return c.Run(ks, args)
	}
	var missing [][]byte
	if l.Wanted&notify.Miss != 0 {
		missing = slices.DeleteFunc(c.lookups(args), func(key []byte) bool { return ks.Get(key) != nil })
	}
	l.writes = l.writes[:0]
	l.notes = l.notes[:0]
	reply := c.Run(ks, args)
	if reply.Err() != nil {
		return reply
	}
	for _, key := range missing {
		l.add(notify.Miss, "keymiss", l.db.Key(key))
	}
	if len(l.writes) == 0 && slices.Contains(alwaysNotify, c.Name) {
		key := c.Keys.first(args)
		l.wrote(l.db.Key(key), ks.Get(key), ks.Get(key), ks.Now())
	}
	if len(l.writes) > 0 {
		l.derive(c, args, ks.Now())
	}
	for _, w := range l.writes {
		if !w.deleted && w.class != notify.String {
			l.add(w.class, notify.Change, w.key)
		}
	}
	return reply
}

// lookups returns the keys that a call only reads, or whose value it returns.
func (c *Command) lookups(args [][]byte) [][]byte {
	keys := slices.Collect(c.Keys.Of(args))
	switch {
	case c.Access == Read, c.Name == "getset", c.Name == "getdel", c.Name == "getex", c.Name == "pfmerge":
		return keys
	case c.Name == "set" && slices.ContainsFunc(args[3:], func(arg []byte) bool { return isOption(arg, "GET") }):
		return keys
	case c.Name == "copy":
		return keys[:1]
	case c.Name == "bitop", strings.HasSuffix(c.Name, "store") && len(keys) > 0:
		return keys[1:]
	}
	return nil
}

func (l *eventLog) add(class notify.Flags, name string, stored []byte) {
	if name != "" {
		l.Add(notify.Event{Class: class, Name: name, Key: stored})
	}
}

// emit adds the event of a write, with those around it.
func (l *eventLog) emit(w write, class notify.Flags, name string) {
	if w.created {
		l.add(notify.New, "new", w.key)
	}
	l.add(class, name, w.key)
	for _, e := range l.notes {
		l.Add(e)
	}
	l.notes = l.notes[:0]
	if w.deleted {
		l.add(notify.Generic, "del", w.key)
	}
}

// derive adds the events of a command that has written.
func (l *eventLog) derive(c *Command, args [][]byte, now int64) {
	name, renamed := eventNames[c.Name]
	if !renamed {
		name = strings.Replace(c.Name, "|", "-", 1)
	}
	first := l.writes[0]
	last := l.writes[len(l.writes)-1]
	switch c.Name {
	case "set", "setex", "psetex":
		l.emit(write{key: first.key, created: first.created}, notify.String, "set")
		if o, _ := parseSet("set", args[3:], now); first.expires != 0 && (c.Name != "set" || o.expiry != "KEEPTTL") {
			l.add(notify.Generic, "expire", first.key)
		}
		if first.deleted {
			l.Add(notify.Expiry(first.key, now))
		}
	case "expire", "pexpire", "expireat", "pexpireat", "persist", "getex":
		name = "expire"
		if c.Name == "persist" || first.expires == 0 {
			name = "persist"
		}
		l.emitGeneric(first, name)
	case "restore", "restore-asking":
		first.created = !first.deleted // Redis deletes a key before it replaces it
		l.emitGeneric(first, "restore")
	case "copy":
		l.emit(write{key: first.key, created: true}, notify.Generic, "copy_to")
	case "rename", "renamenx", "move":
		name = strings.TrimSuffix(name, "nx")
		l.add(notify.New, "new", first.key)
		l.add(notify.Generic, name+"_from", last.key)
		l.add(notify.Generic, name+"_to", first.key)
	case "lmove", "blmove", "rpoplpush", "brpoplpush":
		left := func(at int) bool { return strings.HasSuffix(name, "move") && isOption(args[at], "LEFT") }
		l.emit(last, notify.List, choose(left(4) || strings.HasSuffix(name, "lpush"), "lpush", "rpush"))
		l.emit(first, notify.List, choose(left(3), "lpop", "rpop"))
	case "smove":
		l.emit(first, notify.Set, "srem")
		if len(l.writes) > 1 {
			l.emit(last, notify.Set, "sadd")
		}
	case "lmpop", "blmpop", "zmpop", "bzmpop":
		end := args[c.Keys.CountAt+1+len(slices.Collect(c.Keys.Of(args)))]
		name = map[string]string{"left": "lpop", "right": "rpop", "min": "zpopmin", "max": "zpopmax"}[strings.ToLower(string(end))]
		l.emit(first, first.class, name)
	case "zadd":
		var o addOptions
		_, _ = o.parse(args[2:]) // the handler has accepted them
		l.emit(first, first.class, choose(o.incr, "zincr", name))
	default:
		for _, w := range l.writes {
			removal := w.deleted && (!c.typed || strings.HasSuffix(name, "store")) // of the key, not of its elements
			l.emit(w, w.class, choose(removal, "", name))
		}
	}
}

// emitGeneric adds the event of a command that deletes its key instead if it gets a time in the past.
func (l *eventLog) emitGeneric(w write, name string) {
	l.emit(w, notify.Generic, choose(w.deleted, "", name))
}

func choose(condition bool, yes, no string) string {
	if condition {
		return yes
	}
	return no
}
