package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

const errTooMany = resp.Error("ERR the command needs more than 256 MiB of memory, or 48 MiB for its reply; ask for fewer elements")

// legacyLimit replaces coordinatorLimit in a cluster without an executor.
var legacyLimit = limit{bytes: 256 << 20, reply: 48 << 20, err: errTooMany}

// checkLevel returns an error reply for a script's call that would store what release 85f0f7e cannot read.
// The client's node checks all other calls.
func (e *Engine) checkLevel(cmd *Command, args [][]byte) error {
	if level, what := cmd.Needs(args); level > feature.Scripts && e.Upgraded != nil && !e.Upgraded() {
		return resp.Error(fmt.Sprintf("ERR %v: %s needs feature level %d on every member; `thunderdb status` says how to finish the upgrade or end a hold", feature.ErrDisabled, what, level))
	}
	return nil
}

// Until all members are upgraded from release 5c5d0bd, a cluster has no transactions. MultiKey commands
// then work as in that release: not atomically, but in an order that loses no value.
//
//  1. Read all its keys, and run the handler on a copy.
//  2. Store the values that it set, each only if its key is unchanged.
//  3. Delete the keys that it deleted, under the same condition.
//
// If a key has changed, the command starts again and ignores its own earlier writes. Those that the
// last attempt does not repeat are rolled back. So of several clients that rename one key, only the
// one that deletes it succeeds.

// contentionLimit is how long a command keeps starting again.
const contentionLimit = 10 * time.Second

// IfVersion returns the condition that a key has a live entry of version v, or none if v is zero.
func IfVersion(v kv.Version) *kv.Condition {
	if v.IsZero() {
		return &kv.Condition{NoneMatchAny: true}
	}
	return &kv.Condition{Match: []kv.Version{v}, Matches: true}
}

// RunMultiKey runs a MultiKey command without a transaction. do performs operations, possibly none, and returns results
// that stay valid.
func (p *Planner) RunMultiKey(g *auth.Grant, cmd *Command, args [][]byte, do func([]kv.Op) []node.Reply) resp.Value {
	w := workspace{do: do, byKey: map[string]*slot{}}
	if err := cmd.Authorize(g, p.DB, args); err != nil {
		return resp.Fail(err)
	}
	for _, key := range cmd.storedKeys(p.DB, args) {
		if w.byKey[string(key)] == nil {
			s := &slot{key: key}
			w.byKey[string(key)], w.slots = s, append(w.slots, s)
		}
	}
	for began := time.Now(); time.Since(began) < timelimit.Of(contentionLimit); {
		if err := w.load(); err != nil {
			return w.abort(err)
		}
		w.environment = p.env
		reply := cmd.Run(database{&w, p.DB}, args)
		done, err := w.commit(kv.Put)
		if err != nil {
			return w.abort(err)
		}
		if done {
			// No rollback after an error here: the new key may now hold the only copy.
			done, err = w.commit(kv.Delete)
		}
		if done {
			err = w.rollBack()
		}
		if err != nil {
			return w.fail(err)
		}
		if done {
			return reply
		}
	}
	return w.abort(resp.Error("TRYAGAIN other clients kept changing the keys"))
}

// workspace is the Keyspace of a MultiKey command, by stored key.
type workspace struct {
	environment
	do    func([]kv.Op) []node.Reply
	slots []*slot
	byKey map[string]*slot
	wrote bool // some write of the command was applied
}

// slot is the state of one key. Entries are nil and versions zero for a missing key.
type slot struct {
	key     []byte
	version kv.Version // as last read
	ours    kv.Version // of this command's last write
	before  *kv.Entry  // the contents without this command's writes
	after   *kv.Entry  // the contents as the handler left them
	read    bool       // the handler looked at the key
}

func (s *slot) changed() bool { return s.after != s.before }

// write returns the operation that makes the key hold e.
func (s *slot) write(e *kv.Entry, condition *kv.Condition) kv.Op {
	if e == nil {
		return kv.Op{Verb: kv.Delete, Entry: kv.Entry{Key: s.key}, If: condition}
	}
	return kv.Op{Verb: kv.Put, Entry: kv.Entry{Key: s.key, Value: e.Value, ContentType: e.ContentType, Expires: e.Expires}, If: condition}
}

func (w *workspace) Get(key []byte) *kv.Entry {
	s := w.byKey[string(key)]
	s.read = true
	return s.after
}

func (w *workspace) Set(key []byte, e kv.Entry) { w.byKey[string(key)].after = &e }
func (w *workspace) Delete(key []byte)          { w.byKey[string(key)].after = nil }

// load reads all keys for a new attempt.
func (w *workspace) load() error {
	ops := make([]kv.Op, len(w.slots))
	for i, s := range w.slots {
		ops[i] = kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: s.key}}
	}
	replies := w.do(ops)
	if err := Failure(ops, replies); err != nil {
		return err
	}
	for i, s := range w.slots {
		switch r := &replies[i]; {
		case r.Err != nil:
			*s = slot{key: s.key}
		case r.Entry.Version == s.ours:
			s.version, s.after, s.read = s.ours, s.before, false
		default:
			*s = slot{key: s.key, version: r.Entry.Version, before: &r.Entry, after: &r.Entry}
		}
	}
	return nil
}

// commit performs the handler's puts or its deletes, and reports whether all were applied.
func (w *workspace) commit(verb kv.Verb) (done bool, err error) {
	var ops []kv.Op
	changed := slices.DeleteFunc(slices.Clone(w.slots), func(s *slot) bool { return !s.changed() })
	for _, s := range changed {
		op := s.write(s.after, IfVersion(s.version))
		if len(changed) == 1 && !s.read { // nothing depends on the old value, not even a rollback
			op.If = nil
		}
		if op.Verb == verb {
			ops = append(ops, op)
		}
	}
	replies := w.do(ops)
	done = true
	for i := range replies {
		switch r := &replies[i]; {
		case r.Err == nil:
			w.wrote, w.byKey[string(ops[i].Key)].ours = true, r.Entry.Version
		case !MayHaveWritten(&ops[i], r) && (errors.Is(r.Err, kv.ErrPrecondition) || errors.Is(r.Err, kv.ErrConflict)):
			done, r.Err = false, nil
		}
	}
	err = Failure(ops, replies)
	return done && err == nil, err
}

// rollBack undoes the writes that the last attempt did not repeat, unless they were overwritten.
func (w *workspace) rollBack() error {
	var ops []kv.Op
	for _, s := range w.slots {
		if !s.ours.IsZero() && !s.changed() {
			ops = append(ops, s.write(s.before, IfVersion(s.ours)))
		}
	}
	replies := w.do(ops)
	for i := range replies {
		if errors.Is(replies[i].Err, kv.ErrPrecondition) {
			replies[i].Err = nil
		}
	}
	return Failure(ops, replies)
}

// abort rolls back all writes and fails the command.
func (w *workspace) abort(err error) resp.Value {
	for _, s := range w.slots {
		s.after = s.before
	}
	return w.fail(cmp.Or(w.rollBack(), err))
}

func (w *workspace) fail(err error) resp.Value {
	if w.wrote {
		err = Partial(err)
	}
	return resp.Fail(err)
}
