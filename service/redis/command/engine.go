package command

import (
	"bytes"
	"cmp"
	"iter"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/pubqueue"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/script"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

const (
	maxScriptMessages = 16 << 20 // bytes of all messages of a job
	// Compiling a source above largeSource takes long, and about compileFactor times its size.
	largeSource, compileFactor = 64 << 10, 32
	// maxInlineWork is how many bytes of a collection a job on one key may rewrite. Each command copies
	// the whole value, whereas the executor moves a growing collection into pages.
	maxInlineWork = 16 << 20

	errNotInScript = resp.Error("ERR This Redis command is not allowed from script")
)

// Engine runs jobs. It is safe for concurrent use.
type Engine struct {
	// Notifications, unless it is nil, says which keyspace events jobs return. It must be set before the first job.
	Notifications *notify.Bus

	queue      *pubqueue.Queue // nil unless this node commits the jobs that the engine runs
	cluster    Cluster
	programs   script.Cache
	compiling  sync.Mutex // held for a large source
	commands   Index[*scriptCallable]
	lastMicros atomic.Int64 // the last result of TIME
}

// scriptCallable is a command that scripts can call. One of data, run and ask is set.
type scriptCallable struct {
	Spec
	data *Command
	run  func(*host, [][]byte) resp.Value
	ask  func(*host, [][]byte) (resp.Value, error) // see clusterCommands
}

// NewEngine returns an engine with an empty cache of compiled scripts.
func NewEngine() *Engine {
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
	for name := range strings.FieldsSeq(`auth client cluster command config discard eval eval_ro evalsha evalsha_ro exec
		flushall flushdb hello multi psubscribe punsubscribe quit reset script slowlog
		ssubscribe subscribe sunsubscribe unsubscribe unwatch watch`) {
		all = append(all, &scriptCallable{Spec: Spec{Name: name, Arity: -1}, run: func(*host, [][]byte) resp.Value {
			return resp.Fail(errNotInScript)
		}})
	}
	for _, cmd := range All() {
		all = append(all, &scriptCallable{Spec: cmd.Spec, data: &cmd})
	}
	return &Engine{commands: NewIndex(append(all, clusterCommands()...))}
}

// Compile compiles a script for a client, one large source at a time.
func (e *Engine) Compile(source []byte) (*script.Program, error) {
	if len(source) > largeSource {
		e.compiling.Lock()
		defer e.compiling.Unlock()
	}
	return e.programs.Compile(source)
}

// RunOnKey runs a job on the entry of its key, and returns the next entry and the answer as a kv.Func does.
func (e *Engine) RunOnKey(j *Job, old *kv.Entry, now int64, budget *script.Budget) (*kv.Entry, []byte, error) {
	h := &host{register: register{entry: old, now: now}, engine: e, job: j}
	if err := h.run(budget); err != nil {
		return old, nil, err
	}
	answer, err := h.out.join()
	if err != nil {
		return old, nil, err
	}
	return h.result(old), answer, nil
}

// host is the script.Host of one run of a job.
type host struct {
	register          // the job's only key, unless view is set
	view              *view
	engine            *Engine
	job               *Job
	declared          iter.Seq[[]byte] // the job's stored keys; set with view
	meter             work.Meter
	out               answerWriter
	discards          [][][]byte // see discardPlan
	short             error      // from Reserve
	messages          []kv.Op
	publication       pubqueue.Publication // see identify
	usedKey           bool
	listings          listings
	uses              map[string]Use // nil unless the job is traced
	published, traced int            // bytes

	// Of the current step:
	db     namespace.ID
	kind   StepKind
	micros int64 // 0 until TIME is called
}

// run writes the job's answer to out. The budget must have a Meter.
func (h *host) run(budget *script.Budget) error {
	h.meter = budget.Meter
	h.log = newEventLog(h.engine.Notifications, 0)
	if h.view != nil {
		h.view.log = h.log
	}
	if h.job.Traced {
		h.uses = map[string]Use{}
	}
	h.out = newAnswerWriter(h.meter, h.view, len(h.job.Steps))
	h.out.number(answerDone)
	h.out.number(len(h.job.Steps))
	for i, s := range h.job.Steps {
		const spread = 0x9e3779b9 // gives each step a distant seed
		reply, err := h.runStep(s, h.job.Seed+uint32(i)*spread, budget)
		if err == nil {
			h.out.number(reply.Size())
			err = h.out.reply(reply, h.messageBytes())
		}
		if err == nil && h.discards != nil {
			h.out.discard(h.discards[i])
		}
		if err == nil && i%16 == 1 {
			err = budget.Check()
		}
		if err != nil {
			return err
		}
	}
	if err := h.meter.Use(work.Scratch, h.messageBytes()); err != nil {
		return err
	}
	h.takeEvents()
	h.out.messages(h.messages)
	h.identify()
	h.out.uses(h.uses)
	return nil
}

// takeEvents moves the keyspace events so far to the messages.
func (h *host) takeEvents() {
	if h.log != nil {
		h.messages = append(h.messages, h.log.Messages...)
		h.log.Messages = nil
	}
}

func (h *host) messageBytes() int {
	if h.log == nil {
		return h.published + h.traced
	}
	return h.published + h.traced + h.log.Bytes
}

func (h *host) runStep(s Step, seed uint32, budget *script.Budget) (resp.Value, error) {
	h.db = s.DB
	h.kind = s.Kind
	h.micros = 0
	switch s.Kind {
	case StepError:
		return resp.Fail(resp.Error(s.Args[0])), nil
	case StepCommand:
		return h.Call(s.Args, script.Caller{})
	case StepFlushDB, StepFlushAll:
		return h.flush(s)
	}
	if len(s.Args[0]) > largeSource {
		if err := h.meter.Use(work.Scratch, compileFactor*len(s.Args[0])); err != nil {
			return resp.Value{}, err
		}
	}
	program, err := h.engine.programs.Compile(s.Args[0])
	if err != nil {
		return resp.Value{}, err
	}
	keys, args, err := SplitScriptArgs(s.Args[1:])
	if err != nil {
		return resp.Value{}, err
	}
	reply, err := program.Run(script.Input{Keys: keys, Args: args, Host: h, Seed: seed}, budget)
	return resp.Encoded(reply), err
}

func (*host) inScript() bool { return true }

// scriptView is a view for a command that a script calls.
type scriptView struct{ *view }

func (scriptView) inScript() bool { return true }

// runData runs a command on keys.
func (h *host) runData(cmd *Command, args [][]byte) (resp.Value, error) {
	if h.log != nil {
		h.log.db = h.db
	}
	if h.view == nil {
		if err := h.claim(cmd, args); err != nil {
			return resp.Value{}, err
		}
		reply := cmd.call(h, args)
		if err := cmp.Or(h.short, h.meter.Use(work.Data, len(valueOf(h.entry)))); err != nil {
			return resp.Value{}, err
		}
		if h.written > maxInlineWork && notString(h.entry) {
			return resp.Value{}, ErrSecondKey
		}
		return reply, nil
	}
	var ks Keyspace = h.view
	h.view.db = h.db
	if h.job.Waits {
		ks = waitingView{h.view, h.job}
	} else if h.kind != StepCommand {
		ks = scriptView{h.view}
	}
	return cmd.call(ks, args), h.view.tx.Err()
}

func (h *host) Reserve(bytes int) error {
	h.short = cmp.Or(h.short, h.meter.Use(work.Scratch, bytes))
	return h.short
}

func (h *host) Call(args [][]byte, from script.Caller) (resp.Value, error) {
	cmd, err := h.engine.commands.Find(args)
	switch {
	case err != nil && h.engine.commands.Has(strings.ToLower(string(args[0]))):
		err = resp.Error("ERR Wrong number of args calling command from script")
	case err != nil:
		err = resp.Error("ERR Unknown command called from script")
	case h.kind == StepReadOnlyScript && cmd.writes(args):
		err = resp.Error("ERR Write commands are not allowed from read-only scripts.")
	default:
		err = h.authorize(cmd, args)
	}
	if err == nil && cmd.data != nil && !h.job.Slots.IsZero() {
		err = cmd.data.CheckInCluster(args)
	}
	if err != nil {
		return resp.Fail(err), nil
	}
	var reply resp.Value
	switch {
	case cmd.ask != nil:
		reply, err = h.askCluster(cmd, args)
	case cmd.data == nil:
		reply = cmd.run(h, args)
		if cmd.publishes() && !from.IgnoresReply() {
			reply, err = h.receivers(cmd.Name == "spublish", args[1])
		}
	case h.uses != nil:
		reply, err = h.runTraced(cmd.data, args)
	default:
		reply, err = h.runData(cmd.data, args)
	}
	if h.published > maxScriptMessages {
		err = script.LimitError("its messages exceed the limit of 16 MiB")
	} else if err == nil && (cmd.publishes() || h.log != nil) {
		err = h.meter.Use(work.Reply, h.messageBytes())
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
		return cmd.data.Authorize(h.job.Grant, h.db, args)
	case cmd.publishes():
		return CheckPublish(h.job.Grant, args[1])
	}
	return nil
}

// claim returns an error unless the command uses only the job's key.
func (h *host) claim(cmd *Command, args [][]byte) error {
	if cmd.Transactional(args) {
		return ErrSecondKey
	}
	for key := range cmd.Keys.Of(args) {
		switch stored := h.db.Key(key); {
		case bytes.Equal(stored, h.job.Key):
			h.usedKey = true
		case h.usedKey:
			return ErrSecondKey
		default:
			return WrongKeyError(stored)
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
		last := h.engine.lastMicros.Load()
		next := now*1000 + time.Now().UnixMicro()%1000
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
	if n != 0 && !h.job.Slots.IsZero() {
		return resp.Fail(ErrSelectInCluster)
	}
	h.db = n
	return resp.OK()
}

// publish holds a message back until the job has committed. Call counts its receivers if the script wants that.
func (h *host) publish(args [][]byte) resp.Value {
	const opBytes = 256
	h.published += opBytes + len(args[1]) + len(args[2])
	sharded := bytes.EqualFold(args[0], []byte("spublish"))
	h.takeEvents()
	h.messages = append(h.messages, opkind.NewPublish(args[1], args[2], sharded))
	return resp.Int(0)
}
