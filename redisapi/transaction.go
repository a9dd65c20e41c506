package redisapi

import (
	"cmp"
	"slices"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/resp"
)

// This file queues the commands of a transaction, and exec.go runs them.

const (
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
		return errTransactionSize(c.s.maxTransaction())
	}
	for i, arg := range args {
		kept[i], contents = contents[:len(arg):len(arg)], contents[len(arg):]
	}
	c.tx.commands, c.tx.rows = append(c.tx.commands, kept), append(c.tx.rows, r)
	return c.work(0)
}

func errTransactionSize(limit int) error {
	return resp.Error("ERR the transaction exceeds the size limit of " + humanize.IBytes(uint64(limit)) + "; split it, or use a pipeline without MULTI")
}
