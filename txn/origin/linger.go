package origin

import "time"

const (
	// nearLinger is the longest wait if the nodes are near and their stores are fast.
	nearLinger = 3 * time.Millisecond
	// maxLinger is an origin's longest wait in any cluster.
	maxLinger = 100 * time.Millisecond
	// slowFsync is the fsync from which a batch mostly waits for the stores.
	slowFsync = time.Millisecond
	// maxSkippedWaits bounds how many frames an origin takes to notice that waiting is useful again.
	maxSkippedWaits = 32
)

// Delays is what a step of a batch waits for without using a CPU. The longer that is, the more it costs to miss a batch.
type Delays struct {
	// Distance is the round trip to other nodes, or 0 if they are near.
	Distance time.Duration
	// Fsync is the duration of a durable write.
	Fsync time.Duration
}

func (c *Client) delays() Delays {
	if c.Delays == nil {
		return Delays{}
	}
	return c.Delays()
}

// Brief returns how long to wait for senders that may not be back, after requests that took some time.
func Brief(took time.Duration) time.Duration { return min(took/2, nearLinger) }

// ForCallers returns how long an origin waits for the callers of a frame that took some time.
func (d Delays) ForCallers(took time.Duration) time.Duration {
	return max(Brief(took), min(took/4, max(d.Distance, d.Fsync), maxLinger))
}

// ForOrigins returns how long an executor waits for busy origins after a batch that took some time. That covers
// their own wait and their round trip, because they would otherwise miss every second batch.
func (d Delays) ForOrigins(took time.Duration) time.Duration {
	if d.Distance == 0 && d.Fsync < slowFsync {
		return Brief(took)
	}
	return (d.ForCallers(took+d.Distance) + d.Distance) * 5 / 4
}

// Linger is a brief wait for senders that are expected back.
//
// A batch costs about the same for few requests as for many. Clients that have just been answered usually send
// their next request at once, but would just miss the next batch. So origins and executors wait for them. The wait
// counts from the last answer, so an idle cluster never waits.
type Linger struct {
	expected int
	until    time.Time
}

// Start expects a number of senders, for at most some time.
func (l *Linger) Start(expected int, wait time.Duration) {
	l.expected = expected
	l.until = time.Now().Add(wait)
}

// Left returns how long to wait, given how many have arrived. It is not positive if the wait is over.
func (l *Linger) Left(arrived int) time.Duration {
	if arrived == 0 || arrived >= l.expected {
		return 0
	}
	return time.Until(l.until)
}

// gather waits until the expected calls are queued. It assumes that at least some have arrived.
func (o *Origin) gather(atLeast int) {
	wait, queued := o.startGathering(atLeast)
	if wait <= 0 {
		return
	}
	select {
	case <-o.wake:
	case <-time.After(wait):
	}
	if queued > 0 { // Otherwise the wait has delayed no call.
		o.client.mu.Lock()
		defer o.client.mu.Unlock()
		o.futile.record(len(o.queue) > queued)
	}
}

// startGathering returns how long to wait, and how many calls are queued already.
func (o *Origin) startGathering(atLeast int) (wait time.Duration, queued int) {
	o.client.mu.Lock()
	defer o.client.mu.Unlock()
	queued = len(o.queue)
	wait = o.linger.Left(max(atLeast, queued))
	if wait > 0 && queued > 0 && o.futile.skips > 0 {
		o.futile.skips--
		o.linger = Linger{}
		wait = 0
	}
	o.gathering = wait > 0
	if o.gathering {
		select {
		case <-o.wake: // the calls that are already queued have signalled
		default:
		}
	}
	return wait, queued
}

// futileWaits makes an origin skip more and more waits while no call arrives during them. A Celery worker, for example,
// has two connections but one thread, so it sends nothing until its queued call is answered.
type futileWaits struct {
	// skips is how many waits to skip before the next try. nextSkips replaces it if that try is futile too.
	skips, nextSkips int
}

// record notes whether any call has arrived during a wait. A single futile wait causes no skips.
func (f *futileWaits) record(arrived bool) {
	if arrived {
		*f = futileWaits{}
		return
	}
	f.skips = f.nextSkips
	f.nextSkips = min(2*f.nextSkips+1, maxSkippedWaits)
}
