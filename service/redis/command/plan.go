package command

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/internal/store/opkind"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Planner turns commands into node operations and their results into replies. It does no I/O, so
// its caller can send the operations of many commands together. It is not safe for concurrent use.
type Planner struct {
	// DB is the selected database. The operations of a plan have stored keys.
	DB namespace.ID

	env      environment
	recorder recorder // reused, so that GET and SET allocate nothing
	snapshot snapshot
}

// NewPlanner returns a planner with the clock that keys expire by. reserve implements
// Keyspace.Reserve.
func NewPlanner(clock func() time.Time, reserve func(bytes int) error) *Planner {
	return &Planner{env: environment{clock: clock, reserve: reserve}}
}

// Plan is a command whose operations are known.
type Plan struct {
	// Access is the command's, or Modify for an Overwrite that reads its key.
	Access Access
	// Folded is set by Fold.
	Folded bool
	// Reply is valid after Finish.
	Reply resp.Value

	run   Handler
	typed bool // a command on a collection
}

// Plan fills the zero plan and appends the command's operations to ops. After an error reply, the
// caller must drop them. The call must not be Transactional.
func (p *Planner) Plan(plan *Plan, g *auth.Grant, cmd *Command, args [][]byte, ops *[]kv.Op) error {
	before := len(*ops)
	plan.Access = cmd.Access
	plan.run = cmd.Run
	plan.typed = cmd.typed
	switch cmd.Access {
	case Read:
		if cmd.typed || cmd.Keys == subKey || cmd.Name == "dump" { // one read, however often the key is named
			addOp(ops, kv.Get, cmd.Keys.first(args)).Change = &kv.Change{Func: readFunction, Args: args}
			break
		}
		for key := range cmd.Keys.Of(args) {
			if op := addOp(ops, kv.Get, key); cmd.Name == "exists" {
				opkind.OmitValue(op)
			}
		}
	case Remove:
		// Even an empty condition sends a delete through consensus, so that only one of several
		// concurrent deletes sees the value.
		always := &kv.Condition{}
		for key := range cmd.Keys.Of(args) {
			addOp(ops, kv.Delete, key).If = always
		}
	case Overwrite:
		r := &p.recorder
		r.environment = p.env
		r.ops = ops
		r.read = false
		plan.Reply = cmd.Run(r, args)
		if r.read {
			*plan = Plan{Access: Modify}
			*ops = append((*ops)[:before], cmd.update(args))
		}
	case Modify:
		*ops = append(*ops, cmd.update(args))
	default:
		panic("command " + cmd.Name + " cannot be planned")
	}
	err := plan.Reply.Err()
	for i := before; i < len(*ops) && err == nil; i++ {
		op := &(*ops)[i]
		op.Key = p.DB.Key(op.Key)
		err = Check(g, op)
	}
	return err
}

// Operations returns how many operations Plan makes of a valid call. It returns 1 for a Transactional one.
func (c *Command) Operations(args [][]byte) int {
	switch {
	case c.typed, c.sameKey, c.Access == MultiKey, c.Keys.First == c.Keys.Last:
		return 1
	case c.Keys.Last < 0:
		return (len(args) - c.Keys.First) / c.Keys.Step
	}
	return c.Keys.Last - c.Keys.First + 1
}

// addOp appends an operation and returns it. Filling it in place saves copies of a large struct.
func addOp(ops *[]kv.Op, verb kv.Verb, key []byte) *kv.Op {
	*ops = append(*ops, kv.Op{})
	op := &(*ops)[len(*ops)-1]
	op.Verb = verb
	op.Key = key
	return op
}

// Fold tries to merge a planned command into previous, the operation just before it on the same key.
// That works after a plain write, which determines the key's contents: SET followed by EXPIRE becomes
// one write. A folded command's own operation must be dropped, and it fails if previous does.
func (p *Planner) Fold(plan *Plan, cmd *Command, args [][]byte, previous *kv.Op) bool {
	if !cmd.folds || previous.Verb != kv.Put || previous.If != nil {
		return false
	}
	ks := register{now: p.env.clock().UnixMilli(), limit: defaultLimit}
	ks.Set(previous.Key, previous.Entry)
	reply := cmd.Run(&ks, args)
	if ks.entry == nil {
		return false
	}
	previous.Expires = ks.entry.Expires
	plan.Reply = reply
	plan.Folded = true
	return true
}

// Finish sets plan.Reply from the command's operations and their results, or returns an error reply.
func (p *Planner) Finish(plan *Plan, args [][]byte, ops []kv.Op, replies []node.Reply) error {
	if err := Failure(ops, replies); err != nil {
		if plan.typed && errors.Is(err, resp.ErrTooLarge) { // Redis's text is about strings
			return resp.Error("ERR the collection is unchanged because it would exceed --max-value: " + replies[0].Err.Error())
		}
		return err
	}
	switch s := &p.snapshot; {
	case plan.Access == Overwrite, plan.Folded: // the handler has already run
	case plan.Access == Modify, len(replies) == 1 && replies[0].Computed:
		plan.Reply = resp.Encoded(replies[0].Entry.Value)
	default:
		s.environment = p.env
		s.ops = ops
		s.replies = replies
		s.next = 0
		plan.Reply = plan.run(s, args)
		s.ops = nil
		s.replies = nil
	}
	return plan.Reply.Err()
}

// environment provides time and memory to one run of a handler.
type environment struct {
	Plain
	clock   func() time.Time
	reserve func(bytes int) error
	now     int64 // 0 until first used
}

func (e *environment) Reserve(bytes int) error { return e.reserve(bytes) }

// Random needs no seed, because no command that runs here writes a random result.
func (*environment) Random(n int) int { return rand.IntN(n) }

func (e *environment) Now() int64 {
	if e.now == 0 {
		e.now = e.clock().UnixMilli()
	}
	return e.now
}

// recorder is the Keyspace of an Overwrite. It records writes as operations, which are only valid
// if the handler read nothing.
type recorder struct {
	environment
	ops  *[]kv.Op
	read bool
}

func (r *recorder) Get([]byte) *kv.Entry {
	r.read = true
	return nil
}

func (r *recorder) Set(key []byte, e kv.Entry) {
	op := addOp(r.ops, kv.Put, key)
	op.Value = e.Value
	op.ContentType = e.ContentType
	op.Expires = e.Expires
	opkind.MakeBlind(op)
}

func (r *recorder) Delete(key []byte) { addOp(r.ops, kv.Delete, key) }

// snapshot is the Keyspace of a Read or Remove: the keys as its finished operations found them.
type snapshot struct {
	environment
	ops     []kv.Op
	replies []node.Reply
	next    int
}

// Get searches from the previous match. Handlers read keys in order, so this takes constant time,
// and a key that is named twice gets each of its results in turn.
func (s *snapshot) Get(key []byte) *kv.Entry {
	for range s.ops {
		op := &s.ops[s.next]
		r := &s.replies[s.next]
		s.next++
		if s.next == len(s.ops) {
			s.next = 0
		}
		if !bytes.Equal(namespace.ClientKey(op.Key), key) {
			continue
		}
		deletedNothing := op.Verb == kv.Delete && !r.Existed
		if r.Err != nil || deletedNothing {
			return nil
		}
		return &r.Entry
	}
	panic("command read a key that it did not declare")
}

func (*snapshot) Set([]byte, kv.Entry) { panic("command set a key without declaring write access") }

func (s *snapshot) Delete([]byte) {
	if s.ops[0].Verb != kv.Delete { // otherwise the key is already deleted
		panic("command deleted a key without declaring write access")
	}
}
