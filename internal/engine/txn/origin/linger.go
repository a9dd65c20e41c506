package origin

import "time"

const maxLinger = 3 * time.Millisecond

// Linger is a brief wait for senders that are expected back.
//
// A batch costs about the same for few requests as for many. Clients that have just been answered usually send
// their next request at once, but would just miss the next batch. So origins and executors wait for them. The wait
// counts from the last answer, so an idle cluster never waits.
type Linger struct {
	expected int
	until    time.Time
}

// Start expects a number of senders, for half the time that their last requests took.
func (l *Linger) Start(expected int, took time.Duration) {
	l.expected = expected
	l.until = time.Now().Add(min(took/2, maxLinger))
}

// Left returns how long to wait, given how many have arrived. It is not positive if the wait is over.
func (l *Linger) Left(arrived int) time.Duration {
	if arrived == 0 || arrived >= l.expected {
		return 0
	}
	return time.Until(l.until)
}

// gather waits until the expected calls are queued.
func (o *Origin) gather() {
	wait := o.startGathering()
	if wait <= 0 {
		return
	}
	select {
	case <-o.wake:
	case <-time.After(wait):
	}
}

func (o *Origin) startGathering() time.Duration {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	wait := o.linger.Left(len(o.queue))
	o.gathering = wait > 0
	if o.gathering {
		select {
		case <-o.wake: // the calls that are already queued have signalled
		default:
		}
	}
	return wait
}
