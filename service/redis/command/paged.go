package command

import (
	"errors"

	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// This file has what commands need for collections in pages.

// recovering makes commands turn a collection.Abort into an error reply. Their handlers must write
// only after their last read of a collection.
func recovering(commands []Command) []Command {
	for i := range commands {
		run := commands[i].Run
		commands[i].Run = func(ks Keyspace, args [][]byte) (reply resp.Value) {
			defer func() {
				if r := recover(); r != nil {
					reply = resp.Fail(collectionError(collection.Cause(r)))
				}
			}()
			return run(ks, args)
		}
	}
	return commands
}

// collectionError returns the error reply for an error from package collection.
func collectionError(err error) error {
	if reply, ok := errors.AsType[resp.Error](err); ok {
		return reply
	}
	return resp.Error("ERR " + err.Error())
}

func abortIf(err error) {
	if err != nil {
		collection.Abort(err)
	}
}

// saveBoth saves two collections, or neither if one is damaged.
func saveBoth(ks Keyspace, a, b *object) {
	if b.Changed() {
		abortIf(b.Prepare(ks.Pages()))
	}
	a.save(ks)
	b.save(ks)
}

// duplicate returns the entry at a key for storing in target, with its own copy of any tree.
func duplicate(ks, target Keyspace, key []byte, e kv.Entry) kv.Entry {
	if collection.TreeOf(&e) == 0 {
		return e
	}
	o, err := open(ks, key, collection.TypeOf(e.ContentType))
	abortIf(err)
	(&meter{ks: ks}).add(o.Len(), 2*o.Size())
	clone := o.Clone(target.Pages())
	e.Value, err = clone.Save(target.Pages())
	abortIf(err)
	collection.SetKeyExpiry(&e, o.expires)
	return e
}

// meter reserves memory for data whose size is known only as it is read. It aborts the command if
// there is too much.
type meter struct {
	ks             Keyspace
	used, reserved int64
}

func (m *meter) add(elements, bytes int) {
	m.used += int64(elements)*elementBytes + int64(bytes)
	if m.used <= m.reserved || m.used < minReserved {
		return
	}
	m.reserved = m.used + m.used/16
	if err := reserve(m.ks, 0, m.reserved); err != nil {
		collection.Abort(resp.Error(err.Error()))
	}
}

// release lets later data reuse memory that has been freed.
func (m *meter) release(bytes int) { m.used -= int64(bytes) }

func (m *meter) addElement(e collection.Element) { m.add(1, len(e.Name)+len(e.Value)) }

// Slice returns the elements in [from, to). It reserves the memory of those that it reads from pages.
func (o *object) Slice(from, to int) []collection.Element {
	if !o.Paged() || to-from <= 1 {
		return o.Collection.Slice(from, to)
	}
	m := meter{ks: o.ks}
	m.add(to-from, 0) // fails before anything is read
	m.used = 0
	elements := make([]collection.Element, 0, to-from)
	for e := range o.Range(from, to) {
		m.addElement(e)
		elements = append(elements, e)
	}
	return elements
}

// pinnedBytes returns how much of its page each of n scattered elements keeps in memory.
func (o *object) pinnedBytes(n int) int {
	const leafBytes = 3 << 10
	if !o.Paged() {
		return 0
	}
	return min(leafBytes, o.Size()/n)
}
