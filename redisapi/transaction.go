package redisapi

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/engine/command"
	"github.com/thunderdb/thunderdb/internal/service"
	"github.com/thunderdb/thunderdb/internal/vocab/namespace"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

// This file queues the commands of a transaction, and exec.go runs them.

const (
	errExecAbort = resp.Error("EXECABORT Transaction discarded because of previous errors.")

	// queuedArgBytes is the memory that a queued argument takes beyond its contents.
	queuedArgBytes = 40
)

// transaction holds the commands queued since MULTI.
type transaction struct {
	calls   []service.Call
	rows    []*row       // of the calls
	db      namespace.ID // after the last of them
	aborted error        // the reply to EXEC, if a command could not be queued
}

// maxTransaction returns how many bytes of commands may be queued.
func (s *Server) maxTransaction() int { return max(s.limits.Bytes, int(s.memory.Size()/4)) }

func multi(c *conn, _ [][]byte) error {
	if c.tx != nil {
		return resp.Error("ERR MULTI calls can not be nested")
	}
	c.tx = &transaction{db: c.session.DB}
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

func watch(c *conn, args [][]byte) error {
	if c.tx != nil {
		return resp.Error("ERR WATCH inside MULTI is not allowed")
	}
	if err := c.session.Watch(args[1:]); err != nil {
		c.exchange.watchFailed = true // an EXEC that was already sent must not run unguarded
		return err
	}
	c.out.OK()
	return nil
}

func unwatch(c *conn, _ [][]byte) error {
	c.clearWatches()
	c.out.OK()
	return nil
}

func (c *conn) clearWatches() {
	c.session.Unwatch()
	c.exchange.watchFailed = false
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
		return errTransactionSize(c.s.maxTransaction())
	}
	for i, arg := range args {
		kept[i], contents = contents[:len(arg):len(arg)], contents[len(arg):]
	}
	tx := c.tx
	tx.calls, tx.rows = append(tx.calls, service.Call{Data: r.data, Script: r.script, DB: tx.db, Args: kept}), append(tx.rows, r)
	if r.Name == "select" {
		if db, err := command.ParseDB(args[1]); err == nil {
			tx.db = db
		}
	}
	return c.hold(0)
}

func errTransactionSize(limit int) error {
	return resp.Error("ERR the transaction exceeds the size limit of " + humanize.IBytes(uint64(limit)) + "; split it, or use a pipeline without MULTI")
}
