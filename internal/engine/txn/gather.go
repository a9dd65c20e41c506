package txn

import "time"

// A batch costs about the same for few requests as for many. Clients that have just been answered
// usually send their next request at once, but would just miss the next batch. So origins and the executor
// wait briefly for them. The wait counts from the last answer, so an idle cluster never waits.

const maxLinger = 3 * time.Millisecond

// linger is a wait for senders that are expected back.
type linger struct {
	expected int // 0 if none is
	until    time.Time
}

// start expects senders for half the time that their last requests took.
func (l *linger) start(expected int, took time.Duration) {
	*l = linger{expected, time.Now().Add(min(took/2, maxLinger))}
}

// left returns how long to wait, given how many have arrived.
func (l *linger) left(arrived int) time.Duration {
	if arrived == 0 || arrived >= l.expected {
		return 0
	}
	return time.Until(l.until)
}

// gather waits until the expected calls are queued.
func (o *origin) gather() {
	o.mu.Lock()
	wait := o.linger.left(len(o.queue))
	if o.gathering = wait > 0; !o.gathering {
		o.mu.Unlock()
		return
	}
	select {
	case <-o.wake: // of the calls that are queued
	default:
	}
	o.mu.Unlock()
	select {
	case <-o.wake:
	case <-time.After(wait):
	}
}

// gather accepts the frames that have arrived, and those that are expected.
func (e *executor) gather() {
	var timeout <-chan time.Time
	for {
		select {
		case x := <-e.frames:
			e.accept(x)
			continue
		default:
		}
		wait := e.linger.left(e.clients.exchanges())
		if wait <= 0 || len(e.clients.queue) == 0 {
			return
		}
		if timeout == nil {
			timeout = time.After(wait)
		}
		select {
		case x := <-e.frames:
			e.accept(x)
		case <-timeout:
			return
		}
	}
}

// exchanges counts the frames in progress.
func (c *clients) exchanges() (n int) {
	for _, s := range c.sessions {
		if s.exchange != nil {
			n++
		}
	}
	return n
}
