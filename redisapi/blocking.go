package redisapi

import (
	"errors"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/command"
	"github.com/thunderdb/thunderdb/internal/feature"
	"github.com/thunderdb/thunderdb/internal/httpconn"
	"github.com/thunderdb/thunderdb/internal/resp"
	"github.com/thunderdb/thunderdb/internal/txn"
)

// needsExecutor reports whether a call of a command on keys cannot run in a batch.
func (c *conn) needsExecutor(cmd *command.Command, args [][]byte) bool {
	if cmd.Timeout != nil && !c.replaying {
		if _, blocks := cmd.Timeout(args, c.s.cfg.Now().UnixMilli()); blocks {
			return true
		}
	}
	return cmd.Transactional(args)
}

// runAtExecutor runs a call for which needsExecutor is true.
func (c *conn) runAtExecutor(cmd *command.Command, args [][]byte) (err error) {
	var reply resp.Value
	var timeout time.Duration
	blocks := false
	if cmd.Timeout != nil && !c.replaying {
		timeout, blocks = cmd.Timeout(args, c.s.cfg.Now().UnixMilli())
	}
	switch {
	case blocks:
		w := waiter{c: c, timeout: timeout, began: time.Now()}
		defer w.end()
		reply, err = c.client().Transact(cmd, args, w.wait)
		if w.end(); errors.Is(err, txn.ErrUnblocked) {
			reply, err = resp.NullArray(), w.reason
		}
	case cmd.Access == command.MultiKey && errors.Is(c.s.transactions.Enabled(), feature.ErrDisabled):
		reply = c.planner.RunMultiKey(c.grant, cmd, args, c.performAll)
		err = reply.Err()
	default:
		reply, err = c.client().Transact(cmd, args, nil)
	}
	if err == nil {
		c.out.Value(reply)
	}
	return err
}

// transact sends a request to the executor.
func (c *conn) transact(req txn.Request) ([]byte, error) {
	ctx := httpconn.NewTimeout(c.ctx, c.timing.arrival, max(c.s.timeout, req.Timeout()-requestTimeout+c.s.timeout))
	answer, err := c.s.transactions.Do(ctx, req)
	if req.Wait == nil {
		c.release(ctx)
	} else {
		ctx.End() // its duration says nothing about a pause of the process
	}
	c.exchange.unrepeatable = c.exchange.unrepeatable || command.MayHaveCommitted(err)
	return answer, err
}

// waiter is a connection while its command is blocked. It keeps reading, to notice if the client leaves.
type waiter struct {
	c       *conn
	timeout time.Duration // 0 for none
	began   time.Time
	reason  error // replaces the reply to a timeout; guarded by c.mu while it is waiting

	stop    func() // nil unless it is waiting
	timer   *time.Timer
	reading sync.WaitGroup
	ending  chan struct{}
}

// wait implements txn.Request.Wait.
func (w *waiter) wait() <-chan struct{} {
	c, stopped := w.c, make(chan struct{})
	c.out.Flush() // the replies to earlier commands
	w.stop, w.ending = sync.OnceFunc(func() { close(stopped) }), make(chan struct{})
	if w.timeout > 0 {
		w.timer = time.AfterFunc(w.timeout-time.Since(w.began), w.stop)
	}
	c.setWaiting(w)
	if c.sub != nil {
		c.sub.turn.Unlock() // messages are written meanwhile
	}
	w.reading.Go(func() {
		for c.grow(c.s.maxPipeline()) {
			if c.in.More(c) == nil {
				continue
			}
			select {
			case <-w.ending:
			default: // the client has left, or the server is shutting down
				c.quit.Store(true)
				w.stop()
			}
			return
		}
	})
	return stopped
}

// end returns the connection to its goroutine.
func (w *waiter) end() {
	if w.stop == nil {
		return
	}
	c := w.c
	close(w.ending)
	_ = c.SetReadDeadline(time.Unix(1, 0)) // interrupts the read
	w.reading.Wait()
	_ = c.SetReadDeadline(time.Time{})
	if w.timer != nil {
		w.timer.Stop()
	}
	if c.sub != nil {
		c.sub.resume()
	}
	c.setWaiting(nil)
	w.stop, c.timing.blocked = nil, time.Since(w.began)
}

func (c *conn) setWaiting(w *waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiting = w
}

// stopWaiting ends a blocked command with reason, or as if it had timed out if that is nil, and reports
// whether there was one. A command that is being served still gets its result.
func (c *conn) stopWaiting(reason error) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting != nil {
		c.waiting.reason = reason
		c.waiting.stop()
	}
	return c.waiting != nil
}
