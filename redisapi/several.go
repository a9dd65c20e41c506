package redisapi

import (
	"bytes"
	"errors"
	"strings"

	"github.com/thunderdb/thunderdb/kv"
)

// Two keys may be on different nodes, so nothing changes both at once. What concerns several keys
// goes step by step here, in an order that loses nothing: a value is written to its new key first,
// and the old one is deleted only if it still holds exactly that.

const (
	errSameObject = replyError("ERR source and destination objects are the same")
	errNoSuchKey  = replyError("ERR no such key")
)

// read returns what keys hold, nil for nothing. The connection holds it until the command is done.
func (c *conn) read(keys ...[]byte) (found []*kv.Entry, err error) {
	ops := make([]kv.Op, len(keys))
	for i, key := range keys {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}}
		if err := c.check(&ops[i]); err != nil {
			return nil, err
		}
	}
	for held := 0; len(ops) > 0; {
		part := ops[:c.part(ops)]
		ops = ops[len(part):]
		replies, bytes := c.perform(part, held)
		held += bytes
		for i := range replies {
			if err := fault(&replies[i], false); err != nil {
				return nil, err
			}
			reply := replies[i] // that may be the connection's only one
			found = append(found, live(&reply))
		}
		c.value = nil // it may hold what was found
	}
	return found, nil
}

// write performs a write, and returns the version that it leaves. done is false where its condition
// does not hold, or another write was faster: nothing was changed then.
func (c *conn) write(op kv.Op) (v kv.Version, done bool, err error) {
	if err := c.check(&op); err != nil {
		return v, false, err
	}
	reply := c.ask([]kv.Op{op}, true)[0]
	if notDone(reply.Err) {
		return v, false, nil
	}
	return reply.Entry.Version, true, fault(&reply, true)
}

// notDone reports whether a write was not done because of what its key holds, or another write.
func notDone(err error) bool {
	return errors.Is(err, kv.ErrPrecondition) || errors.Is(err, kv.ErrConflict)
}

func versionOf(e *kv.Entry) kv.Version {
	if e == nil {
		return kv.Version{}
	}
	return e.Version
}

// holding is the condition that a key holds the entry of a version; nothing, where that is zero.
func holding(v kv.Version) *kv.Condition {
	if v.IsZero() {
		return &kv.Condition{NoneMatchAny: true}
	}
	return &kv.Condition{Match: []kv.Version{v}, Matches: true}
}

// putTo returns the write that has a key hold what e does.
func putTo(key []byte, e *kv.Entry) kv.Op {
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: key, Value: e.Value, ContentType: e.ContentType, Expires: e.Expires}}
}

// copyKey is COPY source destination [DB 0] [REPLACE].
func copyKey(c *conn, args [][]byte) error {
	replace := false
	for rest := args[3:]; len(rest) > 0; rest = rest[1:] {
		switch word := strings.ToUpper(string(rest[0])); {
		case word == "REPLACE":
			replace = true
		case word == "DB" && len(rest) > 1:
			if err := checkDB(rest[1]); err != nil {
				return err
			}
			rest = rest[1:]
		default:
			return errSyntax
		}
	}
	if bytes.Equal(args[1], args[2]) {
		return errSameObject
	}
	found, err := c.read(args[1])
	if err != nil {
		return err
	}
	done := false
	if found[0] != nil {
		op := putTo(args[2], found[0])
		if !replace {
			op.If = holding(kv.Version{})
		}
		if _, done, err = c.write(op); err != nil {
			return err
		}
	}
	c.out.bool(done)
	return nil
}

func renameKey(c *conn, args [][]byte) error {
	_, err := c.move(args[1], args[2], false)
	if err == nil {
		c.out.ok()
	}
	return err
}

func renameNX(c *conn, args [][]byte) error {
	done, err := c.move(args[1], args[2], true)
	if err == nil {
		c.out.bool(done)
	}
	return err
}

// move has a key hold what another does, and deletes that. With onlyNew it does nothing, and returns
// false, where the key holds something.
//
// Of several that move a key at once, the one that deletes it has moved it. The others take back what
// they have written.
func (c *conn) move(from, to []byte, onlyNew bool) (done bool, err error) {
	remove := kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: from}}
	if err := c.check(&remove); err != nil { // before anything is written
		return false, err
	}
	var before *kv.Entry // what the new key held
	var mine kv.Version  // of what was written to it, zero before that
	defer func() {
		if err != nil && !errors.Is(err, errNoSuchKey) && !mine.IsZero() {
			err = replyError("NOREPLICAS both keys may hold the value now: " + err.Error())
		}
	}()
	for {
		found, err := c.read(from, to)
		if err != nil {
			return false, err
		}
		source, target := found[0], found[1]
		ours := target != nil && target.Version == mine
		if !ours {
			before = target
		}
		switch {
		case source == nil && ours:
			if _, _, err := c.write(restored(to, before, mine)); err != nil {
				return false, err
			}
			return false, errNoSuchKey
		case source == nil:
			return false, errNoSuchKey
		case bytes.Equal(from, to):
			return !onlyNew, nil
		case onlyNew && before != nil:
			return false, nil
		}
		write := putTo(to, source)
		write.If = holding(versionOf(target))
		v, written, err := c.write(write)
		if err != nil {
			return false, err
		}
		if !written {
			continue
		}
		mine, remove.If = v, holding(source.Version)
		if _, done, err := c.write(remove); err != nil || done {
			return done, err
		}
	}
}

// restored returns the write that has a key hold again what it did before it was given the version
// mine.
func restored(key []byte, before *kv.Entry, mine kv.Version) kv.Op {
	op := kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}}
	if before != nil {
		op = putTo(key, before)
	}
	op.If = holding(mine)
	return op
}

// mSetNX is MSETNX key value [key value...]. If a key turns out to exist, those that were set by
// then are deleted again.
func mSetNX(c *conn, args [][]byte) error {
	if len(args)%2 == 0 {
		return arityError("msetnx")
	}
	values := map[string][]byte{} // of a key that is named twice, the last counts
	for i := 1; i < len(args); i += 2 {
		values[string(args[i])] = args[i+1]
	}
	var ops []kv.Op
	for key, value := range values {
		op := kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: []byte(key), Value: value}, If: holding(kv.Version{})}
		if err := c.check(&op); err != nil {
			return err
		}
		ops = append(ops, op)
	}
	var undo []kv.Op
	var failed error
	replies := c.ask(ops, true)
	for i := range replies {
		switch err := replies[i].Err; {
		case err == nil:
			undo = append(undo, restored(ops[i].Key, nil, replies[i].Entry.Version))
		case !notDone(err):
			failed = fault(&replies[i], true)
		}
	}
	done := len(undo) == len(ops)
	if !done && len(undo) > 0 {
		replies = c.ask(undo, true)
		for i := range replies {
			if err := replies[i].Err; err != nil && !notDone(err) {
				failed = replyError("NOREPLICAS some of the keys may stay set: " + err.Error())
			}
		}
	}
	if failed == nil {
		c.out.bool(done)
	}
	return failed
}
