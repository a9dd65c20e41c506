package redisapi

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/namespace"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// A transaction on one key is a single atomic update, conditional on the watched version if there
// is one. A transaction on several keys runs like a pipeline: many clients wrap every pipeline in
// MULTI and need no more. With WATCH they do need more, so that combination is refused.

const (
	errCrossSlot = resp.Error("CROSSSLOT Keys in request don't hash to the same slot: a transaction with WATCH can use only one key")
	errExecAbort = resp.Error("EXECABORT Transaction discarded because of previous errors.")

	// queuedArgBytes is the memory that a queued argument takes beyond its contents.
	queuedArgBytes = 40
)

// transaction holds the commands queued since MULTI.
type transaction struct {
	commands [][][]byte
	rows     []*row
	aborted  error // the reply to EXEC, if a command could not be queued
}

// maxTransaction returns how many bytes of commands may be queued.
func (s *Server) maxTransaction() int { return max(s.limits.Bytes, int(s.memory.Size()/4)) }

func multi(c *conn, _ [][]byte) error {
	if c.tx != nil {
		return resp.Error("ERR MULTI calls can not be nested")
	}
	c.tx = &transaction{}
	c.out.OK()
	return nil
}

func discard(c *conn, _ [][]byte) error {
	if c.tx == nil {
		return resp.Error("ERR DISCARD without MULTI")
	}
	c.endTransaction()
	c.out.OK()
	return nil
}

// endTransaction drops the queued commands and the watched keys.
func (c *conn) endTransaction() {
	c.tx, c.queued = nil, 0
	c.clearWatches()
	c.rest()
}

// abort drops the queued commands and makes EXEC fail with reply.
func (c *conn) abort(reply error) {
	*c.tx, c.queued = transaction{aborted: cmp.Or(c.tx.aborted, reply)}, 0
	c.rest()
}

// queue keeps a command for EXEC, or aborts the transaction if err is set.
func (c *conn) queue(r *row, args [][]byte, err error) {
	c.progress()
	if err != nil {
		c.abort(errExecAbort)
	} else if c.tx.aborted == nil {
		if err = c.keep(r, args); err != nil { // some clients show only the reply to EXEC
			c.abort(resp.Error("EXECABORT Transaction discarded because of: " + err.Error()))
		}
	}
	c.respond(resp.Status("QUEUED"), err)
}

// keep copies a command out of the input buffer.
func (c *conn) keep(r *row, args [][]byte) error {
	contents, kept := slices.Concat(args...), make([][]byte, len(args))
	if c.queued += len(contents) + len(args)*queuedArgBytes; c.queued > c.s.maxTransaction() {
		return errTransactionSize("the transaction", c.s.maxTransaction())
	}
	for i, arg := range args {
		kept[i], contents = contents[:len(arg):len(arg)], contents[len(arg):]
	}
	c.tx.commands, c.tx.rows = append(c.tx.commands, kept), append(c.tx.rows, r)
	return c.work(0)
}

func errTransactionSize(what string, limit int) error {
	return resp.Error("ERR " + what + " exceeds the size limit of " + humanize.IBytes(uint64(limit)) + "; split it, or use a pipeline without MULTI")
}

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
	case one:
		return c.execOn(key)
	}
	if done, err := c.execScripts(); done {
		return err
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
	c.tx = nil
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
	if c.queued > c.s.limits.Bytes { // it travels as one operation
		return errTransactionSize("a transaction on one key", c.s.limits.Bytes)
	}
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
