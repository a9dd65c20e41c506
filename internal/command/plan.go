package command

import (
	"bytes"
	"math/rand/v2"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// Planner turns commands into node operations and their results into replies. It does no I/O, so
// its caller can send the operations of many commands together. It is not safe for concurrent use.
type Planner struct {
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

	run   Handler
	reply resp.Value // of an Overwrite or a folded command
}

// Plan appends a command's operations to ops, unless it returns an error reply. MultiKey commands
// go to RunMultiKey instead.
func (p *Planner) Plan(g *auth.Grant, cmd *Command, args [][]byte, ops *[]kv.Op) (Plan, error) {
	plan, all := Plan{Access: cmd.Access, run: cmd.Run}, *ops
	switch cmd.Access {
	case Read:
		for key := range cmd.Keys.Of(args) {
			all = append(all, kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: key}})
		}
	case Remove:
		// Even an empty condition sends a delete through consensus, so that only one of several
		// concurrent deletes sees the value.
		always := &kv.Condition{}
		for key := range cmd.Keys.Of(args) {
			all = append(all, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}, If: always})
		}
	case Overwrite:
		p.recorder = recorder{environment: p.env, ops: all}
		plan.reply = cmd.Run(&p.recorder, args)
		all, p.recorder.ops = p.recorder.ops, nil
		if p.recorder.read {
			plan, all = Plan{Access: Modify}, append(*ops, cmd.update(args))
		}
	case Modify:
		all = append(all, cmd.update(args))
	default:
		panic("command " + cmd.Name + " cannot be planned")
	}
	err := plan.reply.Err()
	for i := len(*ops); i < len(all) && err == nil; i++ {
		err = Check(g, &all[i])
	}
	if err == nil {
		*ops = all
	}
	return plan, err
}

// Fold tries to merge a planned command into previous, the operation just before it on the same key.
// That works after a plain write, which determines the key's contents: SET followed by EXPIRE becomes
// one write. A folded command's own operation must be dropped, and it fails if previous does.
func (p *Planner) Fold(plan *Plan, cmd *Command, args [][]byte, previous *kv.Op) bool {
	if !cmd.folds || previous.Verb != kv.Put || previous.If != nil {
		return false
	}
	ks := register{now: p.env.clock().UnixMilli()}
	ks.Set(previous.Key, previous.Entry)
	reply := cmd.Run(&ks, args)
	if ks.entry == nil {
		return false
	}
	previous.Expires, plan.reply, plan.Folded = ks.entry.Expires, reply, true
	return true
}

// Reply returns a command's reply, given its operations and their results.
func (p *Planner) Reply(plan *Plan, args [][]byte, ops []kv.Op, replies []node.Reply) resp.Value {
	if err := Failure(ops, replies); err != nil {
		return resp.Fail(err)
	}
	switch {
	case plan.Access == Overwrite, plan.Folded:
		return plan.reply
	case plan.Access == Modify:
		return resp.Encoded(replies[0].Entry.Value)
	}
	p.snapshot = snapshot{environment: p.env, ops: ops, replies: replies}
	reply := plan.run(&p.snapshot, args)
	p.snapshot.ops, p.snapshot.replies = nil, nil
	return reply
}

// environment provides time and memory to one run of a handler.
type environment struct {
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
	ops  []kv.Op
	read bool
}

func (r *recorder) Get([]byte) *kv.Entry {
	r.read = true
	return nil
}

func (r *recorder) Set(key []byte, e kv.Entry) {
	r.ops = append(r.ops, kv.Op{Verb: kv.Put, Blind: true, Entry: stored(key, &e)})
}

func (r *recorder) Delete(key []byte) {
	r.ops = append(r.ops, kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: key}})
}

// stored returns the part of e that Keyspace.Set stores under key.
func stored(key []byte, e *kv.Entry) kv.Entry {
	return kv.Entry{Key: key, Value: e.Value, ContentType: e.ContentType, Expires: e.Expires}
}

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
		op, r := &s.ops[s.next], &s.replies[s.next]
		if s.next++; s.next == len(s.ops) {
			s.next = 0
		}
		switch {
		case !bytes.Equal(op.Key, key):
		case r.Err != nil, op.Verb == kv.Delete && !r.Existed:
			return nil
		default:
			return &r.Entry
		}
	}
	panic("command read a key that it did not declare")
}

func (*snapshot) Set([]byte, kv.Entry) { panic("command set a key without declaring write access") }

func (s *snapshot) Delete([]byte) {
	if s.ops[0].Verb != kv.Delete { // otherwise the key is already deleted
		panic("command deleted a key without declaring write access")
	}
}
