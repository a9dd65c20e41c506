package command

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/script"
	"github.com/thunderdb/thunderdb/internal/txn"
	"github.com/thunderdb/thunderdb/kv"
)

const (
	// jobProgram takes an encoded job.
	jobProgram = "redis job"
	// readFunction takes a whole command that reads one key. It only exists at the executor.
	readFunction = "redis read"

	// timePerStep extends maxScriptTime for long transactions.
	timePerStep = 100 * time.Microsecond
)

// AddTo adds to a configuration what runs commands at the executor.
func AddTo(cfg *txn.Config) {
	engine := newEngine()
	cfg.Programs[jobProgram] = engine.runProgram
	cfg.Changes[scriptFunction] = func(tx *txn.Tx, _ []byte, args [][]byte) ([]byte, error) {
		answer, err := engine.runProgram(tx, args)
		tx.Abort(err) // discards its writes
		return answer, nil
	}
	exec := newKeyExecutor()
	cfg.Changes[execFunction] = func(tx *txn.Tx, key []byte, args [][]byte) ([]byte, error) {
		answer, err := exec.run(&view{tx: tx, db: namespace.Of(key)}, args, func() bool { return tx.Err() != nil })
		tx.Abort(err)
		return answer, nil
	}
	cfg.Changes[readFunction] = func(tx *txn.Tx, key []byte, args [][]byte) ([]byte, error) {
		cmd, err := exec.commands.Find(args)
		if err != nil || cmd.Access != Read {
			return nil, errJobFormat
		}
		return cmd.answer(&view{tx: tx, db: namespace.Of(key)}, args)
	}
	for _, cmd := range exec.commands.ByName {
		if cmd.Access != Read {
			cfg.Changes[cmd.function] = cmd.change
		}
	}
	for _, name := range [...]string{"lpop", "rpop", "lmpop", "lrem", "ltrim", "hdel", "srem", "spop", "zrem", "zpopmin", "zpopmax", "zmpop",
		"zremrangebyrank", "zremrangebyscore", "zremrangebylex", "xdel", "xtrim", "xack", "xreadgroup"} {
		cfg.Shrinks[exec.commands.ByName[name].function] = true
	}
	cfg.Shrinks[execFunction], cfg.Shrinks[scriptFunction] = true, true
}

// change is apply at the executor.
func (c *Command) change(tx *txn.Tx, stored []byte, rest [][]byte) ([]byte, error) {
	db, key := namespace.Split(stored)
	return c.answer(&view{tx: tx, db: db}, slices.Concat([][]byte{nil, key}[:c.omitted()], rest))
}

// runProgram is jobProgram.
func (e *engine) runProgram(tx *txn.Tx, args [][]byte) ([]byte, error) {
	j, err := decodeJob(args)
	if err != nil {
		return nil, err
	}
	scripts := e.prefetch(tx, j)
	for _, w := range j.watches {
		if !tx.Holds(w.Key, w.Unchanged) {
			return nil, kv.ErrPrecondition
		}
	}
	run := func(budget script.Budget, limit time.Duration) (outcome, error) {
		budget.Deadline = time.Now().Add(limit)
		return (&host{engine: e, job: j, view: &view{tx: tx, grant: j.grant}}).run(&budget)
	}
	var done outcome
	if scripts { // most fit the quick budget, whose interpreters are pooled
		if done, err = run(script.Budget{Quick: true}, quickScriptTime); !errors.As(err, new(script.LimitError)) {
			return done.encode(), err
		}
		tx.Reset()
		done, err = run(script.Budget{Cancel: tx.Interrupted()}, maxScriptTime+time.Duration(len(j.steps))*timePerStep)
	} else {
		done, err = run(script.Budget{}, maxScriptTime+time.Duration(len(j.steps))*timePerStep)
	}
	return done.encode(), err
}

// prefetch announces the keys that a job declares, and reports whether it has scripts.
func (e *engine) prefetch(tx *txn.Tx, j *job) (scripts bool) {
	announce := func(db namespace.ID, key []byte) {
		if len(key) > 0 && len(key) <= MaxKey {
			tx.Prefetch(db.Key(key))
		}
	}
	for _, w := range j.watches {
		tx.Prefetch(w.Key)
	}
	for _, s := range j.steps {
		switch s.kind {
		case stepCommand:
			if cmd, err := e.commands.Find(s.args); err == nil {
				for key := range cmd.Keys.Of(s.args) {
					announce(s.db, key)
				}
			}
		case stepScript, stepReadOnlyScript:
			keys, _, _ := splitScriptArgs(s.args[1:])
			for _, key := range keys {
				announce(s.db, key)
			}
			scripts = true
		case stepError:
		}
	}
	return scripts
}
