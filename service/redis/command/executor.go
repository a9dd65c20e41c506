package command

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/timelimit"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/service/redis/script"
	"github.com/thunderdb/thunderdb/service/watch/notify"
	"github.com/thunderdb/thunderdb/txn"
)

const (
	// jobProgram takes an encoded job.
	jobProgram = "redis job"
	// flushingProgram is jobProgram for a job that flushes.
	flushingProgram = "a flush in MULTI"
	// readFunction takes a whole command that reads one key. It only exists at the executor.
	readFunction = "redis read"

	// timePerStep extends MaxScriptTime for long transactions.
	timePerStep = 100 * time.Microsecond
)

// AddNotifying adds to a configuration what runs commands at the executor. The commands return the keyspace
// events that bus wants, or none if it is nil. The caller fills in the result before the first job.
func AddNotifying(cfg *txn.Config, bus *notify.Bus) *Cluster {
	engine := NewEngine()
	reclaim := reclaimCommand()
	cfg.Bounded = functionsWithin(bus, coordinatorLimit)
	cfg.Changes[reclaim.function] = reclaim.change(bus)
	cfg.Shrinks[reclaim.function] = true
	engine.Notifications = bus
	cfg.Bounded[scriptFunction] = func(old *kv.Entry, args [][]byte, now int64) (*kv.Entry, []byte, error) {
		return engine.apply(coordinatorLimit, old, args, now)
	}
	if cfg.Publications != nil {
		engine.queue = cfg.Publications
		cfg.PublicationOf = publicationOf
		cfg.Functions[commitFunction] = engine.commit
		cfg.Bounded[commitFunction] = engine.commit
	}
	cfg.Programs[jobProgram] = func(tx *txn.Tx, args [][]byte) ([]byte, error) {
		out, err := engine.runJob(tx, args)
		if err != nil {
			return nil, err
		}
		return tx.Return(out.answer()), nil
	}
	cfg.Programs[flushingProgram] = cfg.Programs[jobProgram]
	cfg.Exclusive = append(cfg.Exclusive, flushingProgram)
	cfg.Changes[scriptFunction] = func(tx *txn.Tx, _ []byte, args [][]byte) ([]byte, error) {
		if tx.InBackground() { // Only a request of its own can get more time.
			return []byte{answerSecondKey}, nil
		}
		var answer []byte
		out, err := engine.runJob(tx, args)
		if err == nil {
			answer, err = out.join()
		}
		tx.Abort(err) // discards its writes
		return answer, nil
	}
	exec := newKeyExecutor()
	cfg.Changes[execFunction] = func(tx *txn.Tx, key []byte, args [][]byte) ([]byte, error) {
		v := &view{tx: tx, db: namespace.Of(key), log: newEventLog(bus, 0)}
		answer, err := exec.run(v, tx, args, func() bool { return tx.Err() != nil })
		tx.Abort(err)
		return v.log.answer(answer), nil
	}
	cfg.Changes[readFunction] = func(tx *txn.Tx, key []byte, args [][]byte) ([]byte, error) {
		cmd, err := exec.commands.Find(args)
		if err != nil || cmd.Access != Read {
			return nil, errJobFormat
		}
		return cmd.answer(&view{tx: tx, db: namespace.Of(key)}, tx, args)
	}
	for _, cmd := range exec.commands.ByName {
		if cmd.Access != Read {
			cfg.Changes[cmd.function] = cmd.change(bus)
		}
	}
	for _, name := range [...]string{"lpop", "rpop", "lmpop", "lrem", "ltrim", "hdel", "srem", "spop", "zrem", "zpopmin", "zpopmax", "zmpop",
		"zremrangebyrank", "zremrangebyscore", "zremrangebylex", "xdel", "xtrim", "xack", "xreadgroup",
		"hgetdel", "hgetex", "hpersist", "hexpire", "hpexpire", "hexpireat", "hpexpireat"} {
		cfg.Shrinks[exec.commands.ByName[name].function] = true
	}
	cfg.Shrinks[execFunction] = true
	cfg.Shrinks[scriptFunction] = true
	cfg.Adds = map[string]bool{}
	for _, name := range [...]string{"lpush", "rpush", "lpushx", "rpushx", "linsert", "lset", "hset", "hmset", "hsetnx", "sadd", "zadd", "xadd"} {
		cfg.Adds[exec.commands.ByName[name].function] = true
	}
	return &engine.cluster
}

// change returns apply for the executor.
func (c *Command) change(bus *notify.Bus) txn.Change {
	return func(tx *txn.Tx, stored []byte, rest [][]byte) ([]byte, error) {
		db, key := namespace.Split(stored)
		v := &view{tx: tx, db: db, log: newEventLog(bus, db)}
		answer, err := c.answer(v, tx, slices.Concat([][]byte{nil, key}[:c.omitted()], rest))
		return v.log.answer(answer), err
	}
}

// runJob runs an encoded job at the executor, and returns its answer.
func (e *Engine) runJob(tx *txn.Tx, args [][]byte) (*answerWriter, error) {
	j, err := decodeJob(args)
	if err != nil {
		return nil, err
	}
	if len(j.Attached) > 0 {
		tx.MarkAttached()
	}
	discards := discardPlan(tx, j)
	scripts := prefetch(tx, j)
	for _, w := range j.Watches {
		if !tx.Holds(w.Key, w.Unchanged) {
			return nil, kv.ErrPrecondition
		}
	}
	run := func(budget script.Budget, limit time.Duration) (*answerWriter, error) {
		budget.Deadline = time.Now().Add(timelimit.Of(limit))
		budget.Meter = tx
		for {
			h := &host{engine: e, job: j, declared: j.declaredStoredKeys(), discards: discards, view: &view{tx: tx, grant: j.Grant}}
			if err := h.run(&budget); err != nil || !h.contradicted() {
				tx.Publish(h.publication)
				return &h.out, err
			}
			tx.Reset()
			budget.Deadline = time.Now().Add(timelimit.Of(limit))
		}
	}
	var full script.Budget
	if scripts { // most fit the quick budget, whose interpreters are pooled
		if answer, err := run(script.Budget{Quick: true}, MaxScriptTime); tx.Err() != nil || !errors.As(err, new(script.LimitError)) {
			return answer, err
		}
		tx.Reset()
		full.Cancel = tx.Interrupted()
	}
	return run(full, MaxScriptTime+time.Duration(len(j.Steps))*timePerStep)
}

// prefetch announces the keys that a job declares, and reports whether it has scripts.
func prefetch(tx *txn.Tx, j *Job) (scripts bool) {
	for _, w := range j.Watches {
		tx.Prefetch(w.Key)
	}
	for stored := range j.declaredStoredKeys() {
		tx.Prefetch(stored)
	}
	return slices.ContainsFunc(j.Steps, func(s Step) bool { return s.Kind == StepScript || s.Kind == StepReadOnlyScript })
}
