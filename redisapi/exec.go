package redisapi

import (
	"bytes"
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// A short EXEC on one key is a single update at that key's coordinator. Any other goes to the executor. Commands
// without keys, such as PUBLISH, run after the commit. Those on a whole database, such as FLUSHDB,
// divide a transaction into parts that are each atomic.

const errCrossSlot = resp.Error("CROSSSLOT Keys in request don't hash to the same slot: " +
	"until all nodes are upgraded, a transaction with WATCH can use only one key")

func execTransaction(c *conn, _ [][]byte) error {
	tx := c.tx
	if tx == nil {
		return resp.Error("ERR EXEC without MULTI")
	}
	defer c.endTransaction()
	if len(c.watches) > 0 {
		c.exchange.unrepeatable = true // a resent transaction would run without its WATCH
	}
	switch key, one := tx.onlyKey(c.planner.DB, c.watches); {
	case tx.aborted != nil:
		return tx.aborted
	case c.exchange.watchFailed:
		return errExecAbort
	case one && c.fitsOneUpdate(tx):
		return c.execOn(key)
	}
	c.tx, c.replaying = nil, true
	defer func() { c.replaying = false }()
	if errors.Is(c.s.transactions.Enabled(), feature.ErrDisabled) {
		return c.execAsPipeline(tx)
	}
	return c.execAtomically(tx)
}

// maxUpdateCommands bounds a transaction at a key's coordinator, where each command copies the whole
// value. The executor moves a growing collection into pages instead.
const maxUpdateCommands = 256

// fitsOneUpdate reports whether a transaction on one key should travel to its coordinator.
func (c *conn) fitsOneUpdate(tx *transaction) bool {
	return c.queued <= c.s.limits.Bytes && (len(tx.rows) <= maxUpdateCommands || c.s.transactions.Enabled() != nil)
}

func (r *row) atomic() bool { return r.data != nil || r.flags&evaluates != 0 }

func (c *conn) execAtomically(tx *transaction) error {
	var watches []command.Watch
	for key, w := range c.watches {
		watches = append(watches, command.Watch{Key: []byte(key), Unchanged: w.condition(c.pin.since)})
	}
	for from := 0; from == 0 || from < len(tx.rows); watches = nil {
		to := len(tx.rows)
		if i := slices.IndexFunc(tx.rows[from:], func(r *row) bool { return r.flags&wholeDatabase != 0 }); i >= 0 {
			to = from + i + 1
		}
		replies, err := c.commit(tx.rows[from:to], tx.commands[from:to], watches)
		switch {
		case from > 0:
		case errors.Is(err, kv.ErrPrecondition):
			c.out.NullArray()
			return nil
		case err != nil:
			return err
		default:
			c.out.Array(len(tx.rows))
		}
		c.answerQueued(tx.rows[from:to], tx.commands[from:to], replies, command.Partial(err))
		from = max(to, 1)
	}
	return nil
}

// commit runs the atomic ones among commands, and returns their replies.
func (c *conn) commit(rows []*row, commands [][][]byte, watches []command.Watch) ([][]byte, error) {
	queued, db := make([]command.Queued, 0, len(rows)), c.planner.DB
	for i, r := range rows {
		if r.atomic() {
			queued = append(queued, command.Queued{DB: db, Args: commands[i]})
		} else if r.Name == "select" {
			if selected, err := command.ParseDB(commands[i][1]); err == nil {
				db = selected
			}
		}
	}
	if len(queued)+len(watches) == 0 {
		return nil, nil
	}
	return c.s.scripts.Exec(c.client(), queued, watches)
}

// answerQueued writes the replies of the atomic commands, or err, and runs the others between them.
func (c *conn) answerQueued(rows []*row, commands [][][]byte, replies [][]byte, err error) {
	took := time.Since(c.about.active)
	for i, r := range rows {
		if !r.atomic() {
			c.dispatch(r, commands[i])
			continue
		}
		c.runBatch()
		if c.s.count(r, took, err); err != nil {
			c.respond(resp.Value{}, err)
		} else {
			c.respond(resp.Encoded(replies[0]), nil)
			replies = replies[1:]
		}
	}
	c.runBatch()
}

// execAsPipeline runs a transaction as release 5c5d0bd does, while the cluster still has such members.
func (c *conn) execAsPipeline(tx *transaction) error {
	if slices.ContainsFunc(tx.rows, func(r *row) bool { return r.flags&evaluates != 0 }) {
		return command.Rejection(c.s.transactions.Enabled())
	}
	if len(c.watches) > 0 && slices.ContainsFunc(tx.rows, (*row).usesKeys) {
		return errCrossSlot
	}
	if same, err := c.watchesUnchanged(); err != nil {
		return err
	} else if !same {
		c.out.NullArray()
		return nil
	}
	c.out.Array(len(tx.commands))
	for i, args := range tx.commands {
		c.dispatch(tx.rows[i], args)
	}
	c.runBatch()
	return nil
}

// onlyKey returns the stored key that all commands and watches share, if the transaction can run there.
func (tx *transaction) onlyKey(db namespace.ID, watches map[string]watched) (key []byte, one bool) {
	for i, r := range tx.rows {
		if r.data == nil {
			return nil, false
		}
		its, ok := r.data.OnlyKey(tx.commands[i])
		if !ok || one && !bytes.Equal(its, key) {
			return nil, false
		}
		key, one = its, true
	}
	key = db.Key(key)
	for other := range watches {
		one = one && other == string(key)
	}
	return key, one
}

// execOn runs the transaction atomically on its only key.
func (c *conn) execOn(key []byte) error {
	ops := []kv.Op{command.Exec(key, c.tx.commands)}
	if err := command.Check(c.grant, &ops[0]); err != nil {
		return err
	}
	w, watching := c.watches[string(key)]
	if watching {
		ops[0].If = w.condition(c.pin.since)
	}
	replies := c.ask(ops, true)
	if w.tombstone && needsUpgrade(replies[0]) {
		ops[0].If = watched{}.condition(0)
		replies = c.ask(ops, true)
	}
	if err := replies[0].Err; watching && !command.MayHaveWritten(&ops[0], &replies[0]) && errors.Is(err, kv.ErrPrecondition) {
		c.out.NullArray()
		return nil
	}
	if err := command.Failure(ops, replies); err != nil {
		return err
	}
	took := time.Since(c.about.active)
	for _, r := range c.tx.rows {
		c.s.count(r, took, nil)
	}
	c.out.Value(resp.Encoded(replies[0].Entry.Value))
	return nil
}
