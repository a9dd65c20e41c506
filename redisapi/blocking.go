package redisapi

import (
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service"
	"github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// errLeft ends a blocked command whose connection is closing. Nothing has failed, so it is not counted as an error.
var errLeft = fmt.Errorf("%w, which was waiting", errHangUp)

// runCommand runs a command on keys that cannot be batched.
func (c *conn) runCommand(cmd *command.Command, args [][]byte) (err error) {
	var reply resp.Value
	job := service.Job{Data: cmd, Args: args, MayBlock: !c.tx.replaying}
	if route := c.session.Route(&job); route == service.Blocking {
		reply, err = c.block(&job)
	} else {
		reply, err = c.session.Run(route, &job, nil)
	}
	if err == nil {
		c.out.Value(reply)
	}
	return err
}

func (c *conn) block(job *service.Job) (resp.Value, error) {
	w := waiter{c: c, began: time.Now()}
	w.timeout, _ = c.session.BlockTime(job)
	defer w.end()
	reply, err := c.session.Run(service.Blocking, job, &w)
	w.end()
	switch {
	case !errors.Is(err, txn.ErrUnblocked):
		return reply, err
	case w.left && w.reason == nil:
		return reply, errLeft
	}
	return resp.NullArray(), w.reason
}

// waiter is a connection while its command is blocked. It keeps reading, to notice if the client leaves.
type waiter struct {
	c       *conn
	timeout time.Duration // 0 for none
	began   time.Time
	reason  error // replaces the reply to a timeout; guarded by c.mu while it is waiting

	expired chan struct{} // nil until the command has blocked
	expire  func()
	timer   *time.Timer

	gone    chan struct{} // nil until it watches the connection
	left    bool          // gone is closed
	reading sync.WaitGroup
	ending  chan struct{}
}

// Gone implements txn.Waiter.
func (w *waiter) Gone() <-chan struct{} {
	if w.gone != nil {
		return w.gone
	}
	c := w.c
	c.out.Flush() // the replies to earlier commands
	w.gone = make(chan struct{})
	w.ending = make(chan struct{})
	c.subs.yield()
	w.reading.Go(func() {
		for c.backlog.grow(c.s.maxPipeline()) {
			if c.in.More(c) == nil {
				continue
			}
			select {
			case <-w.ending:
			default: // the client has left, or the server is shutting down
				c.quit.Store(true)
				w.left = true
				close(w.gone)
			}
			return
		}
	})
	return w.gone
}

// Expired implements txn.Waiter.
func (w *waiter) Expired() <-chan struct{} {
	if w.expired == nil {
		w.expired = make(chan struct{})
		w.expire = sync.OnceFunc(func() { close(w.expired) })
	}
	if w.timeout > 0 {
		w.timer = time.AfterFunc(w.timeout-time.Since(w.began), w.expire)
	}
	w.c.setWaiting(w)
	return w.expired
}

// end returns the connection to its goroutine.
func (w *waiter) end() {
	if w.gone == nil {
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
	c.subs.resume()
	c.setWaiting(nil)
	w.gone = nil
	c.timing.blocked = time.Since(w.began)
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
		c.waiting.expire()
	}
	return c.waiting != nil
}
