package origin

import (
	"time"

	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/txn/format"
)

// An executor drops the results of an origin that has been silent for format.SessionTimeout. Sending such a call
// again would run it twice. So after an outage or a pause, an origin follows these rules:
//
//  1. A call is in doubt if it may have run more than resendLimit ago, and no reply has told.
//  2. A registered waiter runs only during a frame, or after its origin has answered the executor's probe.
//     So one that was idle when its node was paused is not in doubt, however long the pause.
//  3. While calls are in doubt, the origin sends only empty frames. If an executor accepts one, it has kept
//     the session and all its results. If it ignores one, or none answers, the calls in doubt fail.
const (
	resendLimit = format.SessionTimeout / 2
	// checkTimeout is how long rule 3 waits for an answer. The first frames after a pause may meet broken connections.
	checkTimeout = 3 * time.Second
)

// contact is what an origin knows about its exchanges with executors. The client's mutex guards it.
type contact struct {
	// accepted is when the last frame that an executor took was sent.
	accepted time.Time
	// offered is the time since which a waiter may have run by rule 2 without a report. It is zero if none can have.
	offered time.Time
	// probed is when the last probe was answered.
	probed time.Time
	// checking is the time since which rule 3 applies. It is zero if that does not apply.
	checking time.Time
}

// offer records that an executor may now serve waiters.
func (c *contact) offer(now time.Time) {
	if c.offered.IsZero() {
		c.offered = now
	}
}

func (c *contact) probeAnswered(now time.Time) {
	c.probed = now
	c.offer(now)
}

// frameAccepted records the reply to a frame. complete says that it has all the results that the executor held.
func (c *contact) frameAccepted(sent time.Time, complete bool) {
	*c = contact{accepted: sent, offered: sent, probed: c.probed}
	if complete && c.probed.Before(sent) {
		c.offered = time.Time{}
	}
}

// noteSent records that a call is in the next frame. The caller holds the mutex.
func (o *Origin) noteSent(c *Call, now time.Time) {
	switch {
	case c.registered:
		c.exposed = o.contact.offered
	case c.sends == 0:
		c.exposed = now
	}
	c.registered = false
	c.sends++
}

// inDoubt applies rules 1 and 2 to a call. The caller holds the mutex.
func (o *Origin) inDoubt(c *Call, now time.Time) bool {
	isOld := func(t time.Time) bool { return now.Sub(t) >= resendLimit }
	if c.registered {
		return !o.contact.offered.IsZero() && isOld(o.contact.offered)
	}
	return c.sends > 0 && isOld(c.exposed) && isOld(o.contact.accepted)
}

// doubtful returns the calls that are in doubt. The caller holds the mutex.
func (o *Origin) doubtful(now time.Time) (calls []*Call) {
	if now.Sub(o.contact.accepted) < resendLimit {
		return nil
	}
	for _, c := range o.calls {
		if o.inDoubt(c, now) {
			calls = append(calls, c)
		}
	}
	return calls
}

// mustCheckSession reports whether the next frame has to be empty by rule 3. It fails the calls in doubt
// once that has taken too long. The caller holds the mutex.
func (o *Origin) mustCheckSession(now time.Time) bool {
	switch {
	case len(o.doubtful(now)) == 0:
		o.contact.checking = time.Time{}
	case o.contact.checking.IsZero():
		o.contact.checking = now
	case now.Sub(o.contact.checking) >= checkTimeout:
		o.failDoubtful(now)
	}
	return !o.contact.checking.IsZero()
}

// failDoubtful ends the calls that are in doubt with an unknown outcome. The caller holds the mutex.
func (o *Origin) failDoubtful(now time.Time) {
	for _, c := range o.doubtful(now) {
		o.fail(c, peer.ErrUnavailable)
	}
	o.contact.checking = time.Time{}
}
