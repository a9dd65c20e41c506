package command

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

// errSecondKey stops a job on one key that needs the executor instead.
var errSecondKey = errors.New("the script uses a second key or a large collection")

const (
	maxScriptMessages = 16 << 20 // bytes of all messages of a job
	maxScriptReserve  = 64 << 20 // temporary memory of one command
	// maxInlineWork is how many bytes of a collection a job on one key may rewrite. Each command copies
	// the whole value, whereas the executor moves a growing collection into pages.
	maxInlineWork = 16 << 20
)

// job is commands and scripts that run atomically, with all that they depend on but the data and the time.
type job struct {
	// key is the stored key that a single script is expected to use, or nil. The executor ignores it.
	key     []byte
	quick   bool // the key's coordinator gives the script the quick budget
	waits   bool // its only step is a command that may block
	grant   *auth.Grant
	seed    uint32
	watches []Watch
	steps   []step
}

type step struct {
	kind stepKind
	db   namespace.ID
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

// outcome is the result of a job that ran to its end.
type outcome struct {
	replies  [][]byte // one per step
	messages []kv.Op
}

// wrongKeyError stops a job whose first key is this stored key, not the expected one.
type wrongKeyError string

func (wrongKeyError) Error() string { return "the script uses another key" }

// engine runs jobs. It is safe for concurrent use.
type engine struct {
	programs   script.Cache
	commands   Index[*scriptCallable]
	lastMicros atomic.Int64 // the last result of TIME
}

// scriptCallable is a command that scripts can call. Either data or run is set.
type scriptCallable struct {
	Spec
	data *Command
	run  func(*host, [][]byte) resp.Value
}

func newEngine() *engine {
	all := []*scriptCallable{
		{Spec: Spec{Name: "ping", Arity: -1}, run: (*host).ping},
		{Spec: Spec{Name: "echo", Arity: 2}, run: (*host).ping},
		{Spec: Spec{Name: "time", Arity: 1}, run: (*host).time},
		{Spec: Spec{Name: "select", Arity: 2}, run: (*host).selectDB},
		{Spec: Spec{Name: "publish", Arity: 3}, run: (*host).publish},
		{Spec: Spec{Name: "spublish", Arity: 3}, run: (*host).publish},
		// No replica has seen the script's writes yet.
		{Spec: Spec{Name: "wait", Arity: 3}, run: func(*host, [][]byte) resp.Value { return resp.Int(0) }},
	}
	for name := range strings.FieldsSeq(`auth client cluster command config dbsize discard eval eval_ro evalsha evalsha_ro exec
		flushall flushdb hello info keys multi psubscribe pubsub punsubscribe quit randomkey reset scan script slowlog
		ssubscribe subscribe sunsubscribe unsubscribe unwatch watch`) {
		all = append(all, &scriptCallable{Spec: Spec{Name: name, Arity: -1}, run: func(*host, [][]byte) resp.Value {
			return resp.Fail(resp.Error("ERR This Redis command is not allowed from script"))
		}})
	}
	for _, cmd := range All() {
		all = append(all, &scriptCallable{Spec: cmd.Spec, data: &cmd})
	}
	return &engine{commands: NewIndex(all)}
}

// runOnKey runs a job on the entry of its key, and returns the next entry as a kv.Func does.
func (e *engine) runOnKey(j *job, old *kv.Entry, now int64, budget *script.Budget) (*kv.Entry, outcome, error) {
	h := &host{register: register{entry: old, now: now}, engine: e, job: j}
	done, err := h.run(budget)
	if err != nil {
		return old, outcome{}, err
	}
	return h.result(old), done, nil
}

// host is the script.Host of one run of a job.
type host struct {
	register  // the job's only key, unless view is set
	view      *view
	engine    *engine
	job       *job
	outcome   outcome
	usedKey   bool
	published int // bytes

	// Of the current step:
	db     namespace.ID
	kind   stepKind
	micros int64 // 0 until TIME is called
}

func (h *host) run(budget *script.Budget) (outcome, error) {
	h.outcome.replies = make([][]byte, len(h.job.steps))
	size := 0
	for i, s := range h.job.steps {
		const spread = 0x9e3779b9 // gives each step a distant seed
		reply, err := h.runStep(s, h.job.seed+uint32(i)*spread, budget)
		switch h.outcome.replies[i], size = reply, size+len(reply); {
		case err != nil:
			return outcome{}, err
		case size > txn.MaxReplyBytes:
			return outcome{}, errReplyTooLarge
		case i%16 == 1 && time.Until(budget.Deadline) < 0:
			return outcome{}, script.ErrTime
		}
	}
	return h.outcome, nil
}

const errReplyTooLarge = resp.Error("ERR the replies of the transaction exceed the limit of 48 MiB; nothing was changed")

func (h *host) runStep(s step, seed uint32, budget *script.Budget) ([]byte, error) {
	h.db, h.kind, h.micros = s.db, s.kind, 0
	switch s.kind {
	case stepError:
		return resp.Fail(resp.Error(s.args[0])).Append(nil), nil
	case stepCommand:
		reply, err := h.Call(s.args)
		if reply.DataSize() > txn.MaxReplyBytes { // before encoding, because a reply can repeat one value many times
			return nil, errReplyTooLarge
		}
		return reply.Append(nil), err
	}
	program, err := h.engine.programs.Compile(s.args[0])
	if err != nil {
		return nil, err
	}
	keys, args, err := splitScriptArgs(s.args[1:])
	if err != nil {
		return nil, err
	}
	return program.Run(script.Input{Keys: keys, Args: args, Host: h, Seed: seed}, budget)
}

// scriptKeys is the Keyspace of a command that a script calls.
type scriptKeys interface{ inScript() }

func (*host) inScript() {}

// scriptView is a view for such a command.
type scriptView struct{ *view }

func (scriptView) inScript() {}

// runData runs a command on keys.
func (h *host) runData(cmd *Command, args [][]byte) (resp.Value, error) {
	if h.view == nil {
		if err := h.claim(cmd, args); err != nil {
			return resp.Value{}, err
		}
		reply := cmd.Run(h, args)
		if len(valueOf(h.entry)) > script.MaxMemory {
			return resp.Value{}, script.ErrMemory
		}
		if h.written > maxInlineWork && notString(h.entry) {
			return resp.Value{}, errSecondKey
		}
		return reply, nil
	}
	var ks Keyspace = h.view
	if h.view.db = h.db; h.job.waits {
		ks = waitingView{h.view, h.job}
	} else if h.kind != stepCommand {
		ks = scriptView{h.view}
	}
	return cmd.Run(ks, args), h.view.tx.Err()
}

func (h *host) Reserve(bytes int) error {
	if bytes > maxScriptReserve {
		return resp.Error("ERR the command needs more than 64 MiB of memory; run it outside the script")
	}
	return nil
}

func (h *host) Call(args [][]byte) (resp.Value, error) {
	cmd, err := h.engine.commands.Find(args)
	switch {
	case err != nil && h.engine.commands.Has(strings.ToLower(string(args[0]))):
		err = resp.Error("ERR Wrong number of args calling command from script")
	case err != nil:
		err = resp.Error("ERR Unknown command called from script")
	case h.kind == stepReadOnlyScript && cmd.writes(args):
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
	} else {
		reply, err = h.runData(cmd.data, args)
	}
	if h.published > maxScriptMessages {
		err = script.LimitError("its messages exceed the limit of 16 MiB")
	}
	return reply, err
}

func (h *host) Permits(args [][]byte) (bool, error) {
	cmd, err := h.engine.commands.Find(args)
	if err != nil {
		return false, resp.Error("ERR Invalid command passed to redis.acl_check_cmd()")
	}
	return h.authorize(cmd, args) == nil, nil
}

func (c *scriptCallable) publishes() bool { return c.Name == "publish" || c.Name == "spublish" }
func (c *scriptCallable) writes(args [][]byte) bool {
	if c.data == nil {
		return c.publishes()
	}
	_, store := c.data.SortKeys(args)
	return c.data.Access != Read || store != nil
}

func (h *host) authorize(cmd *scriptCallable, args [][]byte) error {
	switch {
	case cmd.data != nil:
		return cmd.data.authorize(h.job.grant, h.db, args)
	case cmd.publishes():
		if err := h.job.grant.CheckPublish(args[1]); err != nil {
			return Rejection(err)
		}
	}
	return nil
}

// claim returns an error unless the command uses only the job's key.
func (h *host) claim(cmd *Command, args [][]byte) error {
	if cmd.Transactional(args) {
		return errSecondKey
	}
	for key := range cmd.Keys.Of(args) {
		switch stored := h.db.Key(key); {
		case bytes.Equal(stored, h.job.key):
			h.usedKey = true
		case h.usedKey:
			return errSecondKey
		default:
			return wrongKeyError(stored)
		}
	}
	return nil
}

func (*host) ping(args [][]byte) resp.Value {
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
func (h *host) time([][]byte) resp.Value {
	const second = 1_000_000
	now := h.now
	if h.view != nil {
		now = h.view.Now()
	}
	for h.micros == 0 {
		last, next := h.engine.lastMicros.Load(), now*1000+time.Now().UnixMicro()%1000
		if last >= next && last < next+second { // otherwise the clock has advanced, or was set back
			next = last + 1
		}
		if h.engine.lastMicros.CompareAndSwap(last, next) {
			h.micros = next
		}
	}
	return resp.Array(resp.String(strconv.FormatInt(h.micros/second, 10)), resp.String(strconv.FormatInt(h.micros%second, 10)))
}

func (h *host) selectDB(args [][]byte) resp.Value {
	n, err := ParseDB(args[1])
	if err != nil {
		return resp.Fail(err)
	}
	h.db = n
	return resp.OK()
}

// publish holds a message back until the job has committed, so it cannot count the receivers.
func (h *host) publish(args [][]byte) resp.Value {
	if len(args[1]) > MaxKey {
		return resp.Fail(resp.Error("ERR the channel is longer than 1024 bytes"))
	}
	const opBytes = 256
	h.published += opBytes + len(args[1]) + len(args[2])
	sharded := bytes.EqualFold(args[0], []byte("spublish"))
	h.outcome.messages = append(h.outcome.messages, kv.Op{Verb: kv.Publish, Entry: kv.Entry{Key: args[1], Value: args[2]}, Blind: sharded})
	return resp.Int(0)
}
