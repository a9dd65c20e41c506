package notify

import (
	"bytes"
	"encoding/binary"
	"errors"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/wire"
	"github.com/thunderdb/thunderdb/internal/collection"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// commandPrefix starts the names of the functions that run Redis commands.
	commandPrefix = "redis "
	// withEvents starts an answer of such a function that has events before it. No other answer starts with it.
	withEvents = 1
)

// Answer returns the answer of a command's function with the events of the log, for [Unwrap].
func (l *Log) Answer(answer []byte) []byte {
	if l.Bytes == 0 {
		return answer
	}
	all := append(make([]byte, 0, 1+binary.MaxVarintLen32+l.Bytes+len(answer)), withEvents)
	all = binary.AppendUvarint(all, uint64(l.Bytes))
	for i := range l.Messages {
		all = append(all, l.Messages[i].Value...)
	}
	return append(all, answer...)
}

// Unwrap removes and returns the events in the result of an operation. Its coordinator adds them if it
// knows of any interest, which this node may not.
func Unwrap(op *kv.Op, r *kv.Result) (events []byte) {
	if op.Verb != kv.Update || !bytes.HasPrefix(r.Entry.Value, []byte{withEvents}) || !strings.HasPrefix(op.Change.Func, commandPrefix) {
		return nil
	}
	in := wire.Reader{Rest: r.Entry.Value[1:]}
	events = in.Bytes()
	r.Entry.Value = in.Rest
	return events
}

// Prepare makes blind writes read their keys, if events depend on what they replace.
func (b *Bus) Prepare(ops []kv.Op) {
	for i := 0; i < len(ops) && b.Wanted()&(New|Expired) != 0; i++ {
		opkind.ReadFirst(&ops[i])
	}
}

// Report sends the events of operations on stored keys that have ended, and unwraps their results.
func (b *Bus) Report(ops []kv.Op, result func(i int) *kv.Result) { b.ReportOnly(^Miss, ops, result) }

// ReportOnly is Report for some classes. With Miss, it takes the reads to be those of commands.
func (b *Bus) ReportOnly(classes Flags, ops []kv.Op, result func(i int) *kv.Result) {
	log := Log{Wanted: b.Wanted() & classes}
	for i := range ops {
		if r := result(i); log.Wanted != 0 {
			b.addOperation(&log, &ops[i], r)
		} else {
			Unwrap(&ops[i], r)
		}
		if len(log.Messages) >= sendMessages {
			b.Send(log.Messages)
			log.Messages = nil
		}
	}
	b.Send(log.Messages)
}

func (b *Bus) addOperation(l *Log, op *kv.Op, r *kv.Result) {
	add := func(class Flags, name string) { l.Add(Event{Class: class, Name: name, Key: op.Key}) }
	missing := (r.Computed && !r.Existed) || errors.Is(r.Err, kv.ErrNotFound)
	if op.Verb == kv.Get && op.If == nil && missing {
		add(Miss, "keymiss")
	}
	if r.Err != nil || !op.Verb.IsWrite() {
		return
	}
	if r.Expired != 0 {
		l.Add(Expiry(op.Key, r.Expired))
	}
	class := String
	name := "set"
	switch t := collection.TypeOf(op.ContentType); {
	case op.Verb == kv.Delete:
		if r.Existed {
			add(Generic, "del")
		}
		return
	case op.Verb == kv.Put && t != collection.String:
		class = Generic
		name = "restore"
		defer add(ClassOf(t), Change)
	case op.Verb == kv.Put:
	case op.Change.Func == "add":
		name = "incrby"
	case op.Change.Func == "append":
		name = "append"
	default:
		for e := range Decode(Unwrap(op, r)) {
			e.Key = op.Key // a function does not know it
			l.Add(e)
		}
		return
	}
	if !r.Existed && opkind.Of(op) != opkind.Blind {
		add(New, "new")
	}
	add(class, name)
	if op.Expires != 0 && class == String {
		add(Generic, "expire")
	}
	if op.Expires != 0 && op.Expires < b.since.Load() { // too long ago for the reaper
		l.Add(Expiry(op.Key, b.node.Now()))
	}
}
