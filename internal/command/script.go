package command

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/internal/txn"
)

// This file has the scripting commands:
//
//   - job.go runs scripts, and checks permissions.
//   - script_route.go runs a script on one key at that key's coordinator, and any other at the executor.
//   - job_wire.go is the part of the peer protocol for that.
//   - script_store.go makes loaded scripts available to all nodes.

const errNoScript = resp.Error("NOSCRIPT No matching script. Please use EVAL.")

// ScriptCommand is EVAL, one of its variants, or a subcommand of SCRIPT.
type ScriptCommand struct {
	Spec
	// Evaluates is set for EVAL and its variants, and ReadOnly for the _RO ones.
	Evaluates, ReadOnly bool

	bySHA bool
	run   func(*Scripts, *Client, [][]byte) (resp.Value, error)
}

// ScriptCommands returns the commands that Scripts runs.
func ScriptCommands() []*ScriptCommand {
	eval := func(name, summary string) *ScriptCommand {
		return &ScriptCommand{
			Spec:      Spec{Name: name, Arity: -3, Keys: Keys{CountAt: 2}, Summary: summary},
			Evaluates: true, ReadOnly: strings.HasSuffix(name, "_ro"), bySHA: strings.Contains(name, "sha"),
		}
	}
	return []*ScriptCommand{
		eval("eval", "Runs a Lua script atomically."),
		eval("eval_ro", "Runs a read-only Lua script."),
		eval("evalsha", "Runs a loaded script atomically."),
		eval("evalsha_ro", "Runs a loaded read-only script."),
		{Spec: Spec{Name: "script|load", Arity: 3, Summary: "Loads a script for all nodes."}, run: (*Scripts).load},
		{Spec: Spec{Name: "script|exists", Arity: -3, Summary: "Reports which scripts are loaded."}, run: (*Scripts).exists},
		{Spec: Spec{Name: "script|show", Arity: 3, Summary: "Returns a script's source."}, run: (*Scripts).show},
		{Spec: Spec{Name: "script|flush", Arity: -2, Summary: "Removes all scripts from the cluster."}, run: (*Scripts).flush},
		{Spec: Spec{Name: "script|kill", Arity: 2, Summary: "Aborts the long-running scripts of this node's clients, or else the executor's."}, run: (*Scripts).kill},
	}
}

// Scripts runs the scripting commands of a server's clients. It is safe for concurrent use.
type Scripts struct {
	node     any // for feature.Check
	clock    func() time.Time
	commands Index[*ScriptCommand]
	engine   *engine
	store    scriptStore
	long     longRuns
}

// NewScripts returns the Scripts of a node. clock is the one by which keys expire.
func NewScripts(node any, clock func() time.Time) *Scripts {
	return &Scripts{
		node: node, clock: clock, commands: NewIndex(ScriptCommands()), engine: newEngine(),
		long: longRuns{slots: make(chan struct{}, maxLongRuns), killed: make(chan struct{})},
	}
}

func (s *Scripts) admit(c *Client) error {
	if err := cmp.Or(c.Grant.Check(auth.Read), feature.Check(s.node, feature.Scripts, "Lua scripting")); err != nil {
		return Rejection(err)
	}
	return nil
}

// Run runs a command whose arity has been checked. A script may have written before it failed.
func (s *Scripts) Run(c *Client, cmd *ScriptCommand, args [][]byte) (resp.Value, error) {
	if err := s.admit(c); err != nil {
		return resp.Value{}, err
	}
	if !cmd.Evaluates {
		return cmd.run(s, c, args)
	}
	only, program, err := s.scriptStep(c, cmd, args)
	if err != nil {
		return resp.Value{}, err
	}
	done, err := s.newRequest(c, only, program).complete()
	if err != nil {
		return resp.Value{}, err
	}
	if len(done.messages) > 0 {
		c.Publish(done.messages)
	}
	return decodeReply(done.replies[0])
}

// scriptStep returns the step for an EVAL or one of its variants.
func (s *Scripts) scriptStep(c *Client, cmd *ScriptCommand, args [][]byte) (step, *script.Program, error) {
	keys, _, err := splitScriptArgs(args[2:])
	if err = cmp.Or(s.admit(c), err); err != nil {
		return step{}, nil, err
	}
	for _, key := range keys {
		if err := c.Grant.CheckKey(key); err != nil {
			return step{}, nil, Rejection(err)
		}
	}
	source := args[1]
	if cmd.bySHA {
		if source, err = s.store.lookUp(c, strings.ToLower(string(args[1]))); err != nil {
			return step{}, nil, err
		}
	}
	program, err := s.engine.programs.Compile(source)
	if err != nil {
		return step{}, nil, err
	}
	if !cmd.bySHA && c.mayStore(program) {
		s.store.offer(c, program)
	}
	only := step{kind: stepScript, db: c.DB, args: append([][]byte{program.Source}, args[2:]...)}
	if cmd.ReadOnly || program.NoWrites {
		only.kind = stepReadOnlyScript
	}
	return only, program, nil
}

// splitScriptArgs splits "numkeys key... arg...".
func splitScriptArgs(args [][]byte) (keys, rest [][]byte, err error) {
	switch n, err := ParseInt(args[0]); {
	case err != nil:
		return nil, nil, err
	case n < 0:
		return nil, nil, resp.Error("ERR Number of keys can't be negative")
	case n >= int64(len(args)):
		return nil, nil, resp.Error("ERR Number of keys can't be greater than number of args")
	default:
		return args[1 : 1+n], args[1+n:], nil
	}
}

func (s *Scripts) load(c *Client, args [][]byte) (resp.Value, error) {
	program, err := s.engine.programs.Compile(args[2])
	if err != nil {
		return resp.Value{}, err
	}
	if !c.mayStore(program) {
		if _, err = s.store.fetch(c, program.SHA); errors.Is(err, errNoScript) {
			err = resp.Error("NOPERM loading a script larger than 16 KiB requires the write permission; run it with EVAL_RO instead")
		}
		return resp.String(program.SHA), err
	}
	class := loadedScript
	if c.Grant.Check(auth.Write) != nil { // a reader must not displace the scripts of writers
		class = evaluatedScript
	}
	return resp.String(program.SHA), s.store.save(c, program, class)
}

func (s *Scripts) exists(c *Client, args [][]byte) (resp.Value, error) {
	var found []resp.Value
	for _, sha := range args[2:] {
		_, err := s.store.fetch(c, strings.ToLower(string(sha)))
		if err != nil && !errors.Is(err, errNoScript) {
			return resp.Value{}, err
		}
		found = append(found, resp.Bool(err == nil))
	}
	return resp.Array(found...), nil
}

func (s *Scripts) show(c *Client, args [][]byte) (resp.Value, error) {
	if err := c.Grant.CheckAllKeys(); err != nil {
		return resp.Value{}, Rejection(err)
	}
	source, err := s.store.fetch(c, strings.ToLower(string(args[2])))
	return resp.Bulk(source), err
}

// mayStore reports whether the client may add a script to the replicated store.
func (c *Client) mayStore(p *script.Program) bool {
	const maxReaderSource = 16 << 10
	return len(p.Source) <= maxReaderSource || c.Grant.Check(auth.Write) == nil
}

// checkManages returns an error reply unless the client may affect the scripts of other clients.
func (c *Client) checkManages() error {
	if err := cmp.Or(c.Grant.Check(auth.Write), c.Grant.CheckAllKeys()); err != nil {
		return Rejection(err)
	}
	return nil
}

func (s *Scripts) flush(c *Client, args [][]byte) (resp.Value, error) {
	if len(args) > 3 || len(args) == 3 && !slices.Contains([]string{"sync", "async"}, strings.ToLower(string(args[2]))) {
		return resp.Value{}, resp.Error("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	}
	if err := c.checkManages(); err != nil {
		return resp.Value{}, err
	}
	return resp.OK(), s.store.flush(c)
}

func (s *Scripts) kill(c *Client, _ [][]byte) (resp.Value, error) {
	err := c.checkManages()
	if err == nil && !s.long.kill() && !txn.Of(s.node).Interrupt(context.Background()) {
		err = resp.Error("NOTBUSY No scripts in execution right now.")
	}
	return resp.OK(), err
}
