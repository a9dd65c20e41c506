package redisapi

import (
	"cmp"
	"slices"
	"sync/atomic"

	"github.com/dustin/go-humanize"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/internal/store/namespace"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// This file queues the commands of a transaction, and exec.go runs them.

const (
	errExecAbort = resp.Error("EXECABORT Transaction discarded because of previous errors.")

	// queuedArgBytes is the memory that a queued argument takes beyond its contents.
	queuedArgBytes = 40
)

// transaction is a connection's state for MULTI, EXEC and WATCH. Only the goroutine that serves the
// connection uses it. The session holds the watched keys.
type transaction struct {
	c *conn
	// queue is nil outside of MULTI, and while EXEC runs its commands.
	queue *commandQueue
	// bytes is the memory that the queued commands take. It is held until EXEC has finished.
	bytes int
	// replaying is set while EXEC runs its commands, which must not block.
	replaying bool
	// received counts MULTI and the commands since. Other goroutines read it for CLIENT LIST.
	received atomic.Int64
}

// commandQueue holds the commands queued since MULTI.
type commandQueue struct {
	calls   []service.Call
	rows    []*row       // Each call has its row at the same index.
	db      namespace.ID // This database is selected after the last call.
	aborted error        // EXEC fails with this error if a command could not be queued.
}

// maxTransaction returns how many bytes of commands may be queued.
func (s *Server) maxTransaction() int { return max(s.limits.Bytes, int(s.memory.Size()/4)) }

func multi(c *conn, _ [][]byte) error {
	if c.tx.queuing() {
		return resp.Error("ERR MULTI calls can not be nested")
	}
	c.tx.begin()
	c.out.OK()
	return nil
}

func discard(c *conn, _ [][]byte) error {
	if !c.tx.queuing() {
		return resp.Error("ERR DISCARD without MULTI")
	}
	c.tx.end()
	c.out.OK()
	return nil
}

func watch(c *conn, args [][]byte) error {
	if c.tx.queuing() {
		return resp.Error("ERR WATCH inside MULTI is not allowed")
	}
	if err := c.tx.watch(args[1:]); err != nil {
		return err
	}
	c.out.OK()
	return nil
}

func unwatch(c *conn, _ [][]byte) error {
	c.tx.unwatch()
	c.out.OK()
	return nil
}

// queuing reports whether the connection is between MULTI and EXEC.
func (tx *transaction) queuing() bool { return tx.queue != nil }

// begin starts to queue commands.
func (tx *transaction) begin() {
	tx.queue = &commandQueue{db: tx.c.session.DB}
	tx.received.Store(1)
}

// watch makes the next EXEC conditional on the keys being unchanged.
func (tx *transaction) watch(keys [][]byte) error {
	var err error = command.ErrLoading
	if !tx.c.s.awaitsData() {
		err = tx.c.session.Watched.Add(keys)
	}
	if err != nil {
		tx.c.exchange.watchFailed = true // An EXEC that was already sent must not run unguarded.
	}
	return err
}

// unwatch forgets the watched keys, and any WATCH that failed.
func (tx *transaction) unwatch() {
	tx.c.session.Watched.Clear()
	tx.c.exchange.watchFailed = false
}

// end drops the queued commands and the watched keys.
func (tx *transaction) end() {
	tx.queue = nil
	tx.received.Store(0)
	tx.bytes = 0
	tx.unwatch()
	tx.c.rest()
}

// abort drops the queued commands and makes EXEC fail with reply.
func (tx *transaction) abort(reply error) {
	*tx.queue = commandQueue{aborted: cmp.Or(tx.queue.aborted, reply)}
	tx.bytes = 0
	tx.c.rest()
}

// add queues a command for EXEC, or aborts the transaction if err is set. It replies in either case.
func (tx *transaction) add(r *row, args [][]byte, err error) {
	tx.c.progress()
	tx.received.Add(1)
	if err == nil {
		err = tx.c.checkQueuedFlush(r, tx.queue.db)
	}
	if err != nil {
		tx.abort(errExecAbort)
	} else if tx.queue.aborted == nil {
		err = tx.keep(r, args)
		if err != nil { // Some clients show only the reply to EXEC.
			tx.abort(resp.Error("EXECABORT Transaction discarded because of: " + err.Error()))
		}
	}
	tx.c.respond(resp.Status("QUEUED"), err)
}

// keep copies a command out of the input buffer.
func (tx *transaction) keep(r *row, args [][]byte) error {
	contents := slices.Concat(args...)
	tx.bytes += len(contents) + len(args)*queuedArgBytes
	if limit := tx.c.s.maxTransaction(); tx.bytes > limit {
		return errTransactionSize(limit)
	}
	kept := make([][]byte, len(args))
	for i, arg := range args {
		kept[i] = contents[:len(arg):len(arg)]
		contents = contents[len(arg):]
	}
	q := tx.queue
	q.calls = append(q.calls, service.Call{Data: r.data, Script: r.script, DB: q.db, Args: kept})
	q.rows = append(q.rows, r)
	q.db = tx.c.dbAfter(q.db, r, args)
	return tx.c.hold(0)
}

func errTransactionSize(limit int) error {
	return resp.Error("ERR the transaction exceeds the size limit of " + humanize.IBytes(uint64(limit)) + "; split it, or use a pipeline without MULTI")
}
