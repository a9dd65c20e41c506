package command

import (
	"hash/crc32"
	"math/rand/v2"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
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
	// maxExecReply limits the replies of a transaction on one key, in bytes.
	maxExecReply = 16 << 20
	// maxExecWork limits the bytes of all its intermediate values, and so how long it blocks the key.
	maxExecWork = 32 << 30
)

// Functions returns the functions that every node must have, by name.
func Functions() map[string]kv.Func {
	functions := scriptFunctions()
	x := newKeyExecutor()
	for _, cmd := range x.commands.ByName {
		if cmd.Access != Read {
			functions[cmd.function] = cmd.apply
		}
	}
	functions[execFunction] = x.exec
	return functions
}

// update returns the operation that runs a command at its key's coordinator.
func (c *Command) update(args [][]byte) kv.Op {
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: c.Keys.first(args)}, Change: &kv.Change{Func: c.function, Args: args[c.omitted():]}}
}

// omitted returns how many leading arguments do not travel: the name, and usually the key.
func (c *Command) omitted() int {
	if c.sameKey || c.namesKey {
		return 1
	}
	return 2
}

// apply is the kv.Func of a command. The handler gets the omitted arguments empty.
func (c *Command) apply(old *kv.Entry, rest [][]byte, now int64) (*kv.Entry, []byte, error) {
	ks := register{entry: old, now: now}
	answer, err := c.answer(&ks, append(make([][]byte, c.omitted(), 2+len(rest)), rest...))
	if err != nil {
		return nil, nil, err
	}
	return ks.result(old), answer, nil
}

// answer runs the command, and returns its encoded reply or a kv.Refusal.
func (c *Command) answer(ks Keyspace, args [][]byte) ([]byte, error) {
	reply := c.Run(ks, args)
	if err := reply.Err(); err != nil {
		return nil, kv.Refusal(err.Error())
	}
	if reply.DataSize() > txn.MaxReplyBytes { // before encoding, because a reply can repeat one value many times
		if v, ok := ks.(*view); ok {
			v.tx.Abort(errReplyTooLarge)
		}
		return nil, kv.Refusal(errReplyTooLarge)
	}
	return reply.Append(nil), nil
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
	change := &kv.Change{Func: execFunction}
	for _, args := range commands {
		change.Args = append(append(change.Args, strconv.AppendInt(nil, int64(len(args)), 10)), args...)
	}
	return kv.Op{Verb: kv.Update, Entry: kv.Entry{Key: key}, Change: change}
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

// exec is the kv.Func of Exec.
func (x *keyExecutor) exec(old *kv.Entry, encoded [][]byte, now int64) (*kv.Entry, []byte, error) {
	ks := register{entry: old, now: now}
	answer, err := x.run(&ks, encoded, func() bool { return ks.written > maxExecWork })
	if err != nil {
		return nil, nil, err
	}
	return ks.result(old), answer, nil
}

// run stops once exhausted is true. As in Redis, a command that fails does not stop the others.
func (x *keyExecutor) run(ks Keyspace, encoded [][]byte, exhausted func() bool) ([]byte, error) {
	const unsupported = kv.Refusal("ERR the key's coordinator does not support a command in this transaction; upgrade all nodes")
	const tooLarge = kv.Refusal("ERR the replies of a transaction on one key exceed the limit of 16 MiB; split it")
	var replies []byte
	count := int64(0)
	for ; len(encoded) > 0; count++ {
		n, err := strconv.Atoi(string(encoded[0]))
		if err != nil || n < 1 || n >= len(encoded) {
			return nil, unsupported
		}
		args := encoded[1 : n+1]
		encoded = encoded[n+1:]
		cmd, err := x.commands.Find(args)
		if err != nil {
			return nil, unsupported
		}
		if _, ok := cmd.OnlyKey(args); !ok {
			return nil, unsupported
		}
		reply := cmd.Run(ks, args)
		if reply.DataSize() > maxExecReply { // before encoding, because a reply can repeat one value many times
			return nil, tooLarge
		}
		switch replies = reply.Append(replies); {
		case len(replies) > maxExecReply:
			return nil, tooLarge
		case exhausted():
			return nil, kv.Refusal("ERR the intermediate values of a transaction on one key exceed the limit of 32 GiB; split it")
		}
	}
	return append(resp.AppendHeader(nil, '*', count), replies...), nil
}

// register is a Keyspace of one key.
type register struct {
	entry   *kv.Entry
	now     int64
	wasSet  bool
	written int64      // bytes of all values set
	random  *rand.Rand // nil until first used
}

func (r *register) Now() int64           { return r.now }
func (r *register) Get([]byte) *kv.Entry { return r.entry }
func (r *register) Delete([]byte)        { r.entry = nil }
func (r *register) Reserve(int) error    { return nil }

// Random is seeded from the time and the entry, which keeps a kv.Func pure.
func (r *register) Random(n int) int {
	if r.random == nil {
		var version, contents uint64
		if r.entry != nil {
			version, contents = r.entry.Version.Time, uint64(crc32.ChecksumIEEE(r.entry.Value))
		}
		r.random = rand.New(rand.NewPCG(uint64(r.now)^contents<<32, version))
	}
	return r.random.IntN(n)
}

func (r *register) Set(_ []byte, e kv.Entry) {
	r.entry, r.wasSet = &e, true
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
