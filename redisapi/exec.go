package redisapi

import (
	"errors"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
	"github.com/thunderdb/thunderdb/kv"
)

// The service runs the commands on keys and the scripts of a transaction atomically. Others, such as
// PUBLISH, run after the commit. Those on a whole database, such as FLUSHDB, divide a transaction into
// parts that are each atomic.

func execTransaction(c *conn, _ [][]byte) error {
	tx := c.tx
	if tx == nil {
		return resp.Error("ERR EXEC without MULTI")
	}
	defer c.endTransaction()
	if c.session.Watching() {
		c.session.Unrepeatable = true // a resent transaction would run without its WATCH
	}
	switch {
	case tx.aborted != nil:
		return tx.aborted
	case c.exchange.watchFailed:
		return errExecAbort
	}
	c.tx, c.replaying = nil, true
	defer func() { c.replaying = false }()
	var err error
	switch c.session.Route(&service.Job{Multi: tx.calls, Bytes: c.queued}) {
	case service.OneKeyMulti:
		err = c.execOnKey(tx)
	case service.Unbundled:
		err = c.execUnbundled(tx)
	default:
		err = c.execInParts(tx)
	}
	if errors.Is(err, kv.ErrPrecondition) {
		c.out.NullArray()
		return nil
	}
	return err
}

func (c *conn) execOnKey(tx *transaction) error {
	replies, err := c.session.ExecOnKey(tx.calls)
	if errors.Is(err, service.ErrNeedsExecutor) {
		return c.execInParts(tx)
	}
	if err != nil {
		return err
	}
	took := time.Since(c.about.active)
	for _, r := range tx.rows {
		c.s.count(r, took, nil)
	}
	c.out.Value(replies)
	return nil
}

func (c *conn) execInParts(tx *transaction) error {
	for from := 0; from == 0 || from < len(tx.rows); {
		to := len(tx.rows)
		if i := slices.IndexFunc(tx.rows[from:], func(r *row) bool { return r.flags&wholeDatabase != 0 }); i >= 0 {
			to = from + i + 1
		}
		replies, err := c.session.Exec(tx.calls[from:to], from == 0)
		if from == 0 {
			if err != nil {
				return err
			}
			c.out.Array(len(tx.rows))
		}
		c.answerQueued(tx.rows[from:to], tx.calls[from:to], replies, command.Partial(err))
		from = max(to, 1)
	}
	return nil
}

// answerQueued writes the replies of the atomic commands, or err, and runs the others between them.
func (c *conn) answerQueued(rows []*row, calls []service.Call, replies []resp.Value, err error) {
	took := time.Since(c.about.active)
	for i, r := range rows {
		if !calls[i].Atomic() {
			c.dispatch(r, calls[i].Args)
			continue
		}
		c.runBatch()
		if c.s.count(r, took, err); err != nil {
			c.respond(resp.Value{}, err)
		} else {
			c.respond(replies[0], nil)
			replies = replies[1:]
		}
	}
	c.runBatch()
}
