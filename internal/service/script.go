package service

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/engine/notify"
	"github.com/thunderdb/thunderdb/internal/engine/script"
	"github.com/thunderdb/thunderdb/internal/engine/scriptstore"
	"github.com/thunderdb/thunderdb/internal/vocab/auth"
	"github.com/thunderdb/thunderdb/internal/vocab/feature"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// This file has the scripting commands, whose errors are error replies. script_run.go runs a script, and
// package scriptstore makes loaded scripts available to all nodes.

// ScriptCommand is EVAL, one of its variants, or a subcommand of SCRIPT.
type ScriptCommand struct {
	command.Spec
	// Evaluates is set for EVAL and its variants, and ReadOnly for the _RO ones.
	Evaluates, ReadOnly bool

	bySHA bool
	run   func(*Session, [][]byte) (resp.Value, error)
}

// ScriptCommands returns the commands that RunScript runs.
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
		{Spec: command.Spec{Name: "script|load", Arity: 3, Summary: "Loads a script for all nodes."}, run: (*Session).scriptLoad},
		{Spec: command.Spec{Name: "script|exists", Arity: -3, Summary: "Reports which scripts are loaded."}, run: (*Session).scriptExists},
		{Spec: command.Spec{Name: "script|show", Arity: 3, Summary: "Returns a script's source."}, run: (*Session).scriptShow},
		{Spec: command.Spec{Name: "script|flush", Arity: -2, Summary: "Removes all scripts from the cluster."}, run: (*Session).scriptFlush},
		{Spec: command.Spec{Name: "script|kill", Arity: 2, Summary: "Aborts the long-running scripts on this node, or else those at the executor."}, run: (*Session).scriptKill},
	}
}

// Scripts is a node's compiled and loaded scripts. It is safe for concurrent use.
type Scripts struct {
	engine *command.Engine
	store  scriptstore.Store
}

// NewScripts returns the Scripts of a node. If that is a kv.Bounded, scripts take only a share of its space.
func NewScripts(n Node, bus *notify.Bus) *Scripts {
	s := &Scripts{engine: command.NewEngine()}
	features := optionalOf(n).features
	s.engine.Upgraded = func() bool { return features.CheckFeature(feature.FieldExpiry, "") == nil }
	s.engine.Notifications = bus
	s.store.Space, _ = n.(kv.Bounded)
	return s
}

// Perform implements scriptstore.Cluster. It checks no permissions.
func (s *Session) Perform(ops ...kv.Op) ([]node.Reply, error) {
	s.fetch.quiet = true
	defer func() { s.fetch.quiet = false }()
	replies := s.performAll(ops)
	return replies, command.Failure(ops, replies)
}

func (s *Session) admitScripts() error {
	if err := cmp.Or(s.Grant.Check(auth.Read), s.CheckFeature(feature.Scripts, "Lua scripting")); err != nil {
		return command.Rejection(err)
	}
	return nil
}

// RunScript runs a scripting command whose arity has been checked. A script may have written before it failed.
func (s *Session) RunScript(cmd *ScriptCommand, args [][]byte) (resp.Value, error) {
	if err := s.admitScripts(); err != nil {
		return resp.Value{}, err
	}
	if !cmd.Evaluates {
		return cmd.run(s, args)
	}
	only, program, err := s.scriptStep(cmd, args)
	if err != nil {
		return resp.Value{}, err
	}
	done, err := s.newScriptRun(only, program).complete()
	if err != nil {
		return resp.Value{}, err
	}
	s.conclude(&done)
	return done.Replies[0], done.Replies[0].EncodedErr()
}

// scriptStep returns the step for an EVAL or one of its variants.
func (s *Session) scriptStep(cmd *ScriptCommand, args [][]byte) (command.Step, *script.Program, error) {
	keys, _, err := command.SplitScriptArgs(args[2:])
	if err = cmp.Or(s.admitScripts(), err); err != nil {
		return command.Step{}, nil, err
	}
	for _, key := range keys {
		if err := s.Grant.CheckKey(key); err != nil {
			return command.Step{}, nil, command.Rejection(err)
		}
	}
	source := args[1]
	if cmd.bySHA {
		if source, err = s.Scripts.store.LookUp(s, strings.ToLower(string(args[1]))); err != nil {
			return command.Step{}, nil, err
		}
	}
	program, err := s.Scripts.engine.Compile(source)
	if err != nil {
		return command.Step{}, nil, err
	}
	if !cmd.bySHA && s.mayStoreScript(program) {
		wasUnrepeatable := s.Unrepeatable
		s.Scripts.store.Offer(s, program)
		s.Unrepeatable = wasUnrepeatable // storing a script twice does no harm
	}
	if s.request.Script = cmp.Or(s.request.Script, program.SHA); len(keys) > 0 {
		s.noteKey(s.DB, keys[0])
	}
	only := command.Step{Kind: command.StepScript, DB: s.DB, Args: append([][]byte{program.Source}, args[2:]...)}
	if cmd.ReadOnly || program.NoWrites {
		only.Kind = command.StepReadOnlyScript
	}
	return only, program, nil
}

func (s *Session) scriptLoad(args [][]byte) (resp.Value, error) {
	program, err := s.Scripts.engine.Compile(args[2])
	if err != nil {
		return resp.Value{}, err
	}
	if !s.mayStoreScript(program) {
		if _, err = s.Scripts.store.Fetch(s, program.SHA); errors.Is(err, scriptstore.ErrNoScript) {
			err = resp.Error("NOPERM loading a script larger than 16 KiB requires the write permission; run it with EVAL_RO instead")
		}
		return resp.String(program.SHA), err
	}
	class := scriptstore.Loaded
	if s.Grant.Check(auth.Write) != nil { // a reader must not displace the scripts of writers
		class = scriptstore.Evaluated
	}
	return resp.String(program.SHA), s.Scripts.store.Save(s, program, class)
}

func (s *Session) scriptExists(args [][]byte) (resp.Value, error) {
	var found []resp.Value
	for _, sha := range args[2:] {
		_, err := s.Scripts.store.Fetch(s, strings.ToLower(string(sha)))
		if err != nil && !errors.Is(err, scriptstore.ErrNoScript) {
			return resp.Value{}, err
		}
		found = append(found, resp.Bool(err == nil))
	}
	return resp.Array(found...), nil
}

func (s *Session) scriptShow(args [][]byte) (resp.Value, error) {
	if err := s.Grant.CheckAllKeys(); err != nil {
		return resp.Value{}, command.Rejection(err)
	}
	source, err := s.Scripts.store.Fetch(s, strings.ToLower(string(args[2])))
	return resp.Bulk(source), err
}

// mayStoreScript reports whether the client may add a script to the replicated store.
func (s *Session) mayStoreScript(p *script.Program) bool {
	const maxReaderSource = 16 << 10
	return len(p.Source) <= maxReaderSource || s.Grant.Check(auth.Write) == nil
}

// checkManagesScripts returns an error reply unless the client may affect the scripts of other clients.
func (s *Session) checkManagesScripts() error {
	if err := cmp.Or(s.Grant.Check(auth.Write), s.Grant.CheckAllKeys()); err != nil {
		return command.Rejection(err)
	}
	return nil
}

func (s *Session) scriptFlush(args [][]byte) (resp.Value, error) {
	if len(args) > 3 || len(args) == 3 && !slices.Contains([]string{"sync", "async"}, strings.ToLower(string(args[2]))) {
		return resp.Value{}, resp.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	if err := s.checkManagesScripts(); err != nil {
		return resp.Value{}, err
	}
	return resp.OK(), s.Scripts.store.Flush(s)
}

func (s *Session) scriptKill(_ [][]byte) (resp.Value, error) {
	err := s.checkManagesScripts()
	if err == nil && !s.pool.Interrupt() && !s.Transactions.Interrupt(context.Background()) {
		err = resp.Error("NOTBUSY No scripts in execution right now.")
	}
	return resp.OK(), err
}
