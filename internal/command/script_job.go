package command

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/kv"
)

// ErrSecondKey is the reply to a script that uses more than one key.
const ErrSecondKey = resp.Error("ERR script aborted, nothing was changed: a script can use only one key")

const (
	maxScriptMessages = 16 << 20 // bytes of all messages of a job
	maxScriptReserve  = 64 << 20 // temporary memory of one command
)

// scriptJob is one script, or a transaction with scripts, and all that it depends on but the key's
// entry and the time.
type scriptJob struct {
	key   []byte // the stored key that it is expected to use, or nil
	db    namespace.ID
	grant *auth.Grant
	seed  uint32
	steps []scriptStep
}

type scriptStep struct {
	kind stepKind
	args [][]byte
}

// stepKind is part of the peer protocol.
type stepKind byte

const (
	stepScript         stepKind = 's' // source, numkeys, keys and arguments
	stepReadOnlyScript stepKind = 'r' // the same
	stepCommand        stepKind = 'c' // name and arguments
	stepError          stepKind = 'e' // the error reply
)

// scriptOutcome is the result of a job that ran to its end.
type scriptOutcome struct {
	replies  []byte // one per step
	messages []kv.Op
}

// wrongKeyError stops a job whose first key is this stored key, not the expected one.
type wrongKeyError string

func (wrongKeyError) Error() string { return "the script uses another key" }

// scriptEngine runs jobs. It is safe for concurrent use.
type scriptEngine struct {
	programs   script.Cache
	commands   Index[*scriptCallable]
	lastMicros atomic.Int64 // the last result of TIME
}

// scriptCallable is a command that scripts can call. Either data or run is set.
type scriptCallable struct {
	Spec
	data *Command
	run  func(*scriptHost, [][]byte) resp.Value
}

func newScriptEngine() *scriptEngine {
	all := []*scriptCallable{
		{Spec: Spec{Name: "ping", Arity: -1}, run: (*scriptHost).ping},
		{Spec: Spec{Name: "echo", Arity: 2}, run: (*scriptHost).ping},
		{Spec: Spec{Name: "time", Arity: 1}, run: (*scriptHost).time},
		{Spec: Spec{Name: "select", Arity: 2}, run: (*scriptHost).selectDB},
		{Spec: Spec{Name: "publish", Arity: 3}, run: (*scriptHost).publish},
		{Spec: Spec{Name: "spublish", Arity: 3}, run: (*scriptHost).publish},
		// No replica has seen the script's writes yet.
		{Spec: Spec{Name: "wait", Arity: 3}, run: func(*scriptHost, [][]byte) resp.Value { return resp.Int(0) }},
	}
	for name := range strings.FieldsSeq(`auth client cluster command config dbsize discard eval eval_ro evalsha evalsha_ro exec
		flushall flushdb hello info keys multi psubscribe pubsub punsubscribe quit randomkey reset scan script slowlog
		ssubscribe subscribe sunsubscribe unsubscribe unwatch watch`) {
		all = append(all, &scriptCallable{Spec: Spec{Name: name, Arity: -1}, run: func(*scriptHost, [][]byte) resp.Value {
			return resp.Fail(resp.Error("ERR This Redis command is not allowed from script"))
		}})
	}
	for _, cmd := range All() {
		all = append(all, &scriptCallable{Spec: cmd.Spec, data: &cmd})
	}
	return &scriptEngine{commands: NewIndex(all)}
}

// run runs a job on the entry of its key, and returns the next entry as a kv.Func does.
func (e *scriptEngine) run(job *scriptJob, old *kv.Entry, now int64, budget *script.Budget) (*kv.Entry, scriptOutcome, error) {
	h := &scriptHost{register: register{entry: old, now: now}, engine: e, job: job}
	for i, step := range job.steps {
		const spread = 0x9e3779b9 // gives each step a distant seed
		reply, err := h.runStep(step, job.seed+uint32(i)*spread, budget)
		switch h.outcome.replies = append(h.outcome.replies, reply...); {
		case err != nil:
			return old, scriptOutcome{}, err
		case len(h.outcome.replies) > maxExecReply:
			return old, scriptOutcome{}, script.ErrReply
		case i > 0 && time.Until(budget.Deadline) < 0:
			return old, scriptOutcome{}, script.ErrTime
		}
	}
	return h.result(old), h.outcome, nil
}

// scriptHost is the script.Host and the Keyspace of one run of a job.
type scriptHost struct {
	register
	engine    *scriptEngine
	job       *scriptJob
	outcome   scriptOutcome
	usedKey   bool
	published int // bytes

	// Of the current step:
	db       namespace.ID
	readOnly bool
	micros   int64 // 0 until TIME is called
}

func (h *scriptHost) runStep(step scriptStep, seed uint32, budget *script.Budget) ([]byte, error) {
	h.db, h.readOnly, h.micros = h.job.db, step.kind == stepReadOnlyScript, 0
	switch step.kind {
	case stepError:
		return resp.Fail(resp.Error(step.args[0])).Append(nil), nil
	case stepCommand:
		reply, err := h.Call(step.args)
		if reply.DataSize() > maxExecReply {
			return nil, script.ErrReply
		}
		return reply.Append(nil), err
	}
	program, err := h.engine.programs.Compile(step.args[0])
	if err != nil {
		return nil, err
	}
	keys, args, err := splitScriptArgs(step.args[1:])
	if err != nil {
		return nil, err
	}
	return program.Run(script.Input{Keys: keys, Args: args, Host: h, Seed: seed}, budget)
}

func (h *scriptHost) Reserve(bytes int) error {
	if bytes > maxScriptReserve {
		return resp.Error("ERR the command needs more than 64 MiB of memory; run it outside the script")
	}
	return nil
}

func (h *scriptHost) Call(args [][]byte) (resp.Value, error) {
	cmd, err := h.engine.commands.Find(args)
	switch {
	case err != nil && h.engine.commands.Has(strings.ToLower(string(args[0]))):
		err = resp.Error("ERR Wrong number of args calling command from script")
	case err != nil:
		err = resp.Error("ERR Unknown command called from script")
	case h.readOnly && cmd.writes():
		err = resp.Error("ERR Write commands are not allowed from read-only scripts.")
	default:
		err = h.authorize(cmd, args)
	}
	if err != nil {
		return resp.Fail(err), nil
	}
	var reply resp.Value
	if cmd.data == nil {
		reply = cmd.run(h, args)
	} else if err = h.claim(cmd.data, args); err == nil {
		reply = cmd.data.Run(h, args)
	}
	if len(valueOf(h.entry)) > script.MaxMemory {
		return resp.Value{}, script.ErrMemory
	}
	if h.published > maxScriptMessages {
		err = script.LimitError("its messages exceed the limit of 16 MiB")
	}
	return reply, err
}

func (h *scriptHost) Permits(args [][]byte) (bool, error) {
	cmd, err := h.engine.commands.Find(args)
	if err != nil {
		return false, resp.Error("ERR Invalid command passed to redis.acl_check_cmd()")
	}
	return h.authorize(cmd, args) == nil, nil
}

func (c *scriptCallable) publishes() bool { return c.Name == "publish" || c.Name == "spublish" }
func (c *scriptCallable) writes() bool {
	return c.data != nil && c.data.Access != Read || c.publishes()
}

func (h *scriptHost) authorize(cmd *scriptCallable, args [][]byte) error {
	if cmd.publishes() {
		if err := h.job.grant.CheckPublish(args[1]); err != nil {
			return Rejection(err)
		}
	}
	op := kv.Op{Verb: kv.Get}
	if cmd.writes() {
		op.Verb = kv.Update
	}
	for op.Key = range cmd.Keys.Of(args) {
		if err := Check(h.job.grant, h.db.Op(&op)); err != nil {
			return err
		}
	}
	return nil
}

// claim returns an error unless the command uses only the job's key.
func (h *scriptHost) claim(cmd *Command, args [][]byte) error {
	if cmd.Name == "move" || cmd.Name == "copy" { // they can name one key in two databases
		return ErrSecondKey
	}
	for key := range cmd.Keys.Of(args) {
		switch stored := h.db.Key(key); {
		case bytes.Equal(stored, h.job.key):
			h.usedKey = true
		case h.usedKey:
			return fmt.Errorf("%w, but it used %.40q and %.40q", ErrSecondKey, namespace.ClientKey(h.job.key), key)
		default:
			return wrongKeyError(stored)
		}
	}
	return nil
}

func (*scriptHost) ping(args [][]byte) resp.Value {
	switch len(args) {
	case 1:
		return resp.Status("PONG")
	case 2:
		return resp.Bulk(args[1])
	}
	return resp.Fail(ArityError("ping"))
}

// time is constant during a script. Rate limiters use it as a unique ID, but a batch of scripts
// shares one millisecond, so the local clock supplies the microseconds, and never the same twice.
func (h *scriptHost) time([][]byte) resp.Value {
	const second = 1_000_000
	for h.micros == 0 {
		last, next := h.engine.lastMicros.Load(), h.now*1000+time.Now().UnixMicro()%1000
		if last >= next && last < next+second { // otherwise the clock has advanced, or was set back
			next = last + 1
		}
		if h.engine.lastMicros.CompareAndSwap(last, next) {
			h.micros = next
		}
	}
	return resp.Array(resp.String(strconv.FormatInt(h.micros/second, 10)), resp.String(strconv.FormatInt(h.micros%second, 10)))
}

func (h *scriptHost) selectDB(args [][]byte) resp.Value {
	n, err := ParseDB(args[1])
	if err != nil {
		return resp.Fail(err)
	}
	h.db = n
	return resp.OK()
}

// publish holds a message back until the job has committed, so it cannot count the receivers.
func (h *scriptHost) publish(args [][]byte) resp.Value {
	if len(args[1]) > MaxKey {
		return resp.Fail(resp.Error("ERR the channel is longer than 1024 bytes"))
	}
	const opBytes = 256
	h.published += opBytes + len(args[1]) + len(args[2])
	sharded := bytes.EqualFold(args[0], []byte("spublish"))
	h.outcome.messages = append(h.outcome.messages, kv.Op{Verb: kv.Publish, Entry: kv.Entry{Key: args[1], Value: args[2]}, Blind: sharded})
	return resp.Int(0)
}
