package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/service/redis/script"
	"github.com/thunderdb/thunderdb/service/redis/scriptstore"
	"github.com/thunderdb/thunderdb/service/watch/notify"
)

// This file has the scripting commands, whose errors are error replies. script_run.go runs a script, and
// package scriptstore makes loaded scripts available to all nodes.

// ScriptCommand is EVAL, one of its variants, or a subcommand of SCRIPT.
type ScriptCommand struct {
	command.Spec
	// Evaluates is set for EVAL and its variants, and ReadOnly for the _RO ones.
	Evaluates, ReadOnly bool

	bySHA bool
	run   func(*Scripting, [][]byte) (resp.Value, error)
}

// ScriptCommands returns the commands that Scripting runs.
func ScriptCommands() []*ScriptCommand {
	eval := func(name, summary string) *ScriptCommand {
		return &ScriptCommand{
			Spec:      command.Spec{Name: name, Arity: -3, Keys: command.Keys{CountAt: 2}, Summary: summary},
			Evaluates: true, ReadOnly: strings.HasSuffix(name, "_ro"), bySHA: strings.Contains(name, "sha"),
		}
	}
	return []*ScriptCommand{
		eval("eval", "Runs a Lua script atomically."),
		eval("eval_ro", "Runs a read-only Lua script."),
		eval("evalsha", "Runs a loaded script atomically."),
		eval("evalsha_ro", "Runs a loaded read-only script."),
		{Spec: command.Spec{Name: "script|load", Arity: 3, Summary: "Loads a script for all nodes."}, run: (*Scripting).load},
		{Spec: command.Spec{Name: "script|exists", Arity: -3, Summary: "Reports which scripts are loaded."}, run: (*Scripting).exists},
		{Spec: command.Spec{Name: "script|show", Arity: 3, Summary: "Returns a script's source."}, run: (*Scripting).show},
		{Spec: command.Spec{Name: "script|flush", Arity: -2, Summary: "Removes all scripts from the cluster."}, run: (*Scripting).flush},
		{Spec: command.Spec{Name: "script|kill", Arity: 2, Summary: "Aborts the long-running scripts on this node, or else those at the executor."}, run: (*Scripting).kill},
	}
}

// Scripts is a node's compiled and loaded scripts. It is safe for concurrent use.
type Scripts struct {
	engine *command.Engine
	store  scriptstore.Store
}

// NewScripts returns the Scripts of a node. They take only a share of its space, unless that is nil.
func NewScripts(space kv.Bounded, bus *notify.Bus) *Scripts {
	s := &Scripts{engine: command.NewEngine()}
	s.engine.Notifications = bus
	s.store.Space = space
	return s
}

// Scripting runs a session's scripting commands, with its client's permissions.
type Scripting struct {
	session *Session
	engine  *command.Engine
	store   scriptStore
	cluster scriptCluster
}

// scriptStore is a scriptstore.Store, or a transaction's view of it.
type scriptStore interface {
	LookUp(c scriptstore.Cluster, sha string) ([]byte, error)
	Fetch(c scriptstore.Cluster, sha string) ([]byte, error)
	Offer(c scriptstore.Cluster, p *script.Program)
	Save(c scriptstore.Cluster, p *script.Program, class scriptstore.Class) error
	Flush(c scriptstore.Cluster) error
}

// scriptCluster implements scriptstore.Cluster for a session.
type scriptCluster struct{ session *Session }

// Perform checks no permissions, and causes no keymiss events.
func (c scriptCluster) Perform(ops ...kv.Op) ([]node.Reply, error) {
	s := c.session
	s.fetch.quiet = true
	defer func() { s.fetch.quiet = false }()
	replies := s.performTraced(ops)
	return replies, command.Failure(ops, replies)
}

func (sc *Scripting) admit() error {
	if err := sc.session.Grant.Check(auth.Read); err != nil {
		return command.Rejection(err)
	}
	return nil
}

// Run runs a scripting command whose arity has been checked. A script may have written before it failed.
func (sc *Scripting) Run(cmd *ScriptCommand, args [][]byte) (resp.Value, error) {
	if err := sc.admit(); err != nil {
		return resp.Value{}, err
	}
	if !cmd.Evaluates {
		return cmd.run(sc, args)
	}
	only, program, err := sc.step(cmd, args)
	if err != nil {
		return resp.Value{}, err
	}
	done, err := sc.newRun(only, program).complete()
	if err != nil {
		return resp.Value{}, err
	}
	sc.session.conclude(&done)
	return done.Replies[0], done.Replies[0].EncodedErr()
}

// step returns the step for an EVAL or one of its variants.
func (sc *Scripting) step(cmd *ScriptCommand, args [][]byte) (command.Step, *script.Program, error) {
	keys, _, err := command.SplitScriptArgs(args[2:])
	if err = cmp.Or(sc.admit(), err); err != nil {
		return command.Step{}, nil, err
	}
	for _, key := range keys {
		if err := sc.session.Grant.CheckKey(key); err != nil {
			return command.Step{}, nil, command.Rejection(err)
		}
	}
	source := args[1]
	if cmd.bySHA {
		if source, err = sc.store.LookUp(sc.cluster, strings.ToLower(string(args[1]))); err != nil {
			return command.Step{}, nil, err
		}
	}
	program, err := sc.engine.Compile(source)
	if err != nil {
		return command.Step{}, nil, err
	}
	if !cmd.bySHA && sc.mayStore(program) {
		wasUnrepeatable := sc.session.Unrepeatable
		sc.store.Offer(sc.cluster, program)
		sc.session.Unrepeatable = wasUnrepeatable // storing a script twice does no harm
	}
	sc.session.request.Script = cmp.Or(sc.session.request.Script, program.SHA)
	if len(keys) > 0 {
		sc.session.request.noteKey(sc.session.DB, keys[0])
	}
	only := command.Step{Kind: command.StepScript, DB: sc.session.DB, Args: append([][]byte{program.Source}, args[2:]...)}
	if cmd.ReadOnly || program.NoWrites {
		only.Kind = command.StepReadOnlyScript
	}
	return only, program, nil
}

func (sc *Scripting) load(args [][]byte) (resp.Value, error) {
	program, err := sc.engine.Compile(args[2])
	if err != nil {
		return resp.Value{}, err
	}
	if !sc.mayStore(program) {
		_, err = sc.store.Fetch(sc.cluster, program.SHA)
		if errors.Is(err, scriptstore.ErrNoScript) {
			err = resp.Error("NOPERM loading a script larger than 16 KiB requires the write permission; run it with EVAL_RO instead")
		}
		return resp.String(program.SHA), err
	}
	class := scriptstore.Loaded
	if sc.session.Grant.Check(auth.Write) != nil { // a reader must not displace the scripts of writers
		class = scriptstore.Evaluated
	}
	return resp.String(program.SHA), sc.store.Save(sc.cluster, program, class)
}

func (sc *Scripting) exists(args [][]byte) (resp.Value, error) {
	var found []resp.Value
	for _, sha := range args[2:] {
		_, err := sc.store.Fetch(sc.cluster, strings.ToLower(string(sha)))
		if err != nil && !errors.Is(err, scriptstore.ErrNoScript) {
			return resp.Value{}, err
		}
		found = append(found, resp.Bool(err == nil))
	}
	return resp.Array(found...), nil
}

func (sc *Scripting) show(args [][]byte) (resp.Value, error) {
	if err := sc.session.Grant.CheckAllKeys(); err != nil {
		return resp.Value{}, command.Rejection(err)
	}
	source, err := sc.store.Fetch(sc.cluster, strings.ToLower(string(args[2])))
	return resp.Bulk(source), err
}

// mayStore reports whether the client may add a script to the replicated store.
func (sc *Scripting) mayStore(p *script.Program) bool {
	const maxReaderSource = 16 << 10
	return len(p.Source) <= maxReaderSource || sc.session.Grant.Check(auth.Write) == nil
}

// checkManages returns an error reply unless the client may affect the scripts of other clients.
func (sc *Scripting) checkManages() error {
	if err := cmp.Or(sc.session.Grant.Check(auth.Write), sc.session.Grant.CheckAllKeys()); err != nil {
		return command.Rejection(err)
	}
	return nil
}

func (sc *Scripting) flush(args [][]byte) (resp.Value, error) {
	unknownMode := len(args) == 3 && !slices.Contains([]string{"sync", "async"}, strings.ToLower(string(args[2])))
	if len(args) > 3 || unknownMode {
		return resp.Value{}, resp.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	if err := sc.checkManages(); err != nil {
		return resp.Value{}, err
	}
	return resp.OK(), sc.store.Flush(sc.cluster)
}

func (sc *Scripting) kill(_ [][]byte) (resp.Value, error) {
	err := sc.checkManages()
	if err == nil && !sc.session.pool.Interrupt() && !sc.session.Transactions.Interrupt(context.Background()) {
		err = resp.Error("NOTBUSY No scripts in execution right now.")
	}
	return resp.OK(), err
}
