package command

import (
	"errors"
	"hash/crc32"
	"math/rand/v2"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

// Commands that modify one key travel to its coordinator as a kv.Update and run there under
// consensus. The format is part of the peer protocol, shared with other releases:
//
//   - "redis NAME" takes the arguments after the key, or all arguments if its syntax has several
//     keys. It answers with resp.Value.Append, or fails with a kv.Refusal that holds the error reply.
//   - "redis exec" takes whole commands, each preceded by its argument count in decimal. It answers
//     with an array of their replies, errors included.

const (
	execFunction = "redis exec"
	// maxExecWork limits the bytes of all intermediate values of a transaction on one key, and so how long it blocks the key.
	maxExecWork = 32 << 30

	errUnsupported = kv.Refusal("ERR the key's coordinator does not support a command in this transaction; upgrade all nodes")
)

// Functions returns the functions that every node must have, by name.
func Functions() map[string]kv.Func { return functionsWithin(nil, defaultLimit) }

// functionsWithin returns the functions under a limit.
func functionsWithin(bus *notify.Bus, l limit) map[string]kv.Func {
	functions := scriptFunctions(bus, l)
	reclaim := reclaimCommand()
	functions[reclaim.function] = onRegister(bus, l, reclaim.apply)
	x := newKeyExecutor()
	for _, cmd := range x.commands.ByName {
		if cmd.Access != Read {
			functions[cmd.function] = onRegister(bus, l, cmd.apply)
		}
	}
	functions[execFunction] = onRegister(bus, l, x.exec)
	return functions
}

// onRegister returns the kv.Func that runs f on its key.
func onRegister(bus *notify.Bus, l limit, f func(*register, [][]byte) ([]byte, error)) kv.Func {
	return func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		ks := register{entry: old, now: now, limit: l.beside(old, args), log: newEventLog(bus, 0)}
		answer, err := f(&ks, args)
		if ks.limit.exceeded && errors.Is(l.err, txn.ErrOutgrown) {
			err = l.err
		}
		if reply, ok := errors.AsType[resp.Error](err); ok {
			err = kv.Refusal(reply)
		}
		if err != nil {
			return nil, nil, err
		}
		return ks.result(old), ks.log.answer(answer), nil
	}
}

// update returns the operation that runs a command at its key's coordinator.
func (c *Command) update(args [][]byte) kv.Op {
	return updateOp(c.Keys.first(args), c.function, args[c.omitted():])
}

// functionOf returns the name under which other nodes run a command.
func functionOf(command string) string { return "redis " + command }

// omitted returns how many leading arguments do not travel: the name, and usually the key.
func (c *Command) omitted() int {
	if c.sameKey || c.namesKey {
		return 1
	}
	return 2
}

// apply runs a command at its key's coordinator. The handler gets the omitted arguments empty.
func (c *Command) apply(ks *register, rest [][]byte) ([]byte, error) {
	return c.answer(ks, &ks.limit, append(make([][]byte, c.omitted(), 2+len(rest)), rest...))
}

// answer runs the command, and returns its encoded reply, a kv.Refusal or the meter's error.
func (c *Command) answer(ks Keyspace, m work.Meter, args [][]byte) ([]byte, error) {
	reply := c.call(ks, args)
	if err := reply.Err(); err != nil {
		return nil, kv.Refusal(err.Error())
	}
	if err := m.Use(work.Reply, reply.Size()); err != nil {
		return nil, err
	}
	return reply.Portable(), nil
}

// OnlyKey returns the key of a call that can be part of an Exec, and false for any other call.
func (c *Command) OnlyKey(args [][]byte) (key []byte, ok bool) {
	switch {
	case c.Transactional(args):
		return nil, false
	case c.sameKey:
		return c.Keys.first(args), true
	}
	count := 0
	for key = range c.Keys.Of(args) {
		count++
	}
	return key, count == 1
}

// Exec returns the operation that atomically runs commands whose OnlyKey is key. The value of its
// result is for resp.Encoded.
func Exec(key []byte, commands [][][]byte) kv.Op {
	var encoded [][]byte
	for _, args := range commands {
		encoded = append(append(encoded, strconv.AppendInt(nil, int64(len(args)), 10)), args...)
	}
	return updateOp(key, execFunction, encoded)
}

// keyExecutor runs transactions on one key.
type keyExecutor struct{ commands Index[*Command] }

func newKeyExecutor() *keyExecutor {
	var commands []*Command
	for _, cmd := range All() {
		if cmd.Access != MultiKey {
			commands = append(commands, &cmd)
		}
	}
	return &keyExecutor{NewIndex(commands)}
}

// exec runs an Exec at its key's coordinator.
func (x *keyExecutor) exec(ks *register, encoded [][]byte) ([]byte, error) {
	return x.run(ks, &ks.limit, encoded, func() bool { return ks.written > maxExecWork })
}

// run stops once exhausted is true. As in Redis, a command that fails does not stop the others.
func (x *keyExecutor) run(ks Keyspace, m work.Meter, encoded [][]byte, exhausted func() bool) ([]byte, error) {
	commands, ok := splitCommands(encoded)
	if !ok {
		return nil, errUnsupported
	}
	w := newAnswerWriter(m, ks.transaction(), len(commands))
	var space [32]byte
	w.Raw(resp.AppendHeader(space[:0], '*', int64(len(commands))))
	for _, args := range commands {
		cmd, err := x.commands.Find(args)
		if err != nil {
			return nil, errUnsupported
		}
		if _, ok := cmd.OnlyKey(args); !ok {
			return nil, errUnsupported
		}
		if err := w.reply(cmd.call(ks, args), 0); err != nil {
			return nil, err
		}
		if exhausted() {
			return nil, kv.Refusal("ERR the intermediate values of a transaction on one key exceed the limit of 32 GiB; split it")
		}
	}
	return w.join()
}

// splitCommands returns the commands in the arguments of an Exec, and whether those are well-formed.
func splitCommands(encoded [][]byte) (commands [][][]byte, ok bool) {
	commands = make([][][]byte, 0, len(encoded)/3)
	for len(encoded) > 0 {
		n, err := strconv.Atoi(string(encoded[0]))
		if err != nil || n < 1 || n >= len(encoded) {
			return nil, false
		}
		commands = append(commands, encoded[1:n+1])
		encoded = encoded[n+1:]
	}
	return commands, true
}

// register is a Keyspace of one key.
type register struct {
	Plain
	entry   *kv.Entry
	now     int64
	limit   limit
	wasSet  bool
	written int64      // bytes of all values set
	random  *rand.Rand // nil until first used
	log     *eventLog
}

func (r *register) Now() int64           { return r.now }
func (r *register) Get([]byte) *kv.Entry { return r.entry }
func (r *register) events() *eventLog    { return r.log }

func (r *register) Delete(key []byte) {
	if r.log != nil {
		r.log.wrote(r.log.db.Key(key), r.entry, nil, r.now)
	}
	r.entry = nil
}

func (r *register) Reserve(bytes int) error { return r.limit.Use(work.Scratch, bytes) }

// Random is seeded from the time and the entry, which keeps a kv.Func pure.
func (r *register) Random(n int) int {
	if r.random == nil {
		var version, contents uint64
		if r.entry != nil {
			version = r.entry.Version.Time
			contents = uint64(crc32.ChecksumIEEE(r.entry.Value))
		}
		r.random = rand.New(rand.NewPCG(uint64(r.now)^contents<<32, version))
	}
	return r.random.IntN(n)
}

func (r *register) Set(key []byte, e kv.Entry) {
	if r.log != nil {
		r.log.wrote(r.log.db.Key(key), r.entry, &e, r.now)
	}
	r.entry = &e
	r.wasSet = true
	r.written += int64(len(e.Value))
	if !e.Live(r.now) {
		r.entry = nil
	}
}

// result returns the next entry for a kv.Func that started with old.
func (r *register) result(old *kv.Entry) *kv.Entry {
	if old == nil && r.entry == nil && r.wasSet {
		// The key was created and removed again. nil would mean "unchanged"; an expired entry
		// gets a new version, which WATCH sees.
		return &kv.Entry{Expires: 1}
	}
	return r.entry
}
