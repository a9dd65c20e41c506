package overload

import (
	"bytes"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/internal/network/socket"
)

const (
	// longPending is the wait from which a growing queue of connections counts as flooded.
	longPending = time.Second
	// maxPending is the longest wait. It exceeds the usual client timeouts, and leaves part of the request timeout.
	maxPending = 5500 * time.Millisecond
	// minReviews is how many more connections an update may review than it adds. Closing all at once would delay the others.
	minReviews = 16
	// peekBytes is how much input is examined before a connection is dropped.
	peekBytes = 16 << 10
	// kernelTick is the coarsest resolution of the times in a socket.State.
	kernelTick = 10 * time.Millisecond
)

// expectsReply is false if the input may contain CLIENT REPLY.
func expectsReply(input []byte) bool {
	firstLine, _, _ := bytes.Cut(input, []byte("\r\n"))
	if helloSize(input) > 0 || bytes.HasSuffix(firstLine, []byte(" HTTP/1.1")) {
		return true
	}
	return len(input) < peekBytes && !bytes.Contains(bytes.ToLower(input), []byte("reply"))
}

type pendingConn struct {
	socket.Pending
	since time.Time
	// expectsReply describes the input at that time.
	expectsReply bool
}

// pendingQueue holds the connections that one listener has accepted but not opened. The oldest goes first, unless
// the queue is flooded. Then the newest does. While many clients leave, their connections are closed unread.
// It is not safe for concurrent use.
type pendingQueue struct {
	gate     *Gate
	capacity int
	// probes and quiet limit the connections that skip the queue; see probe.go.
	probes, quiet allowance
	sources       map[source]int

	// silent connections had sent nothing when they were accepted, and are examined once more.
	silent []socket.Pending
	// waiting is sorted by age, oldest first.
	waiting []pendingConn
	// urgent connections, and then the due ones, are opened even while the gate is crowded.
	urgent, due []socket.Pending

	flooded bool
	// patience follows the longest time that recent clients stayed before they left. It is 0 if few do.
	patience time.Duration
	// departures counts an opened connection as served. arrived fades with it.
	departures departures
	arrived    int

	buffer [peekBytes]byte
}

func (q *pendingQueue) len() int { return len(q.silent) + len(q.waiting) + len(q.urgent) + len(q.due) }

// space returns how many connections may be added. It is positive, so that one listener cannot block another.
func (q *pendingQueue) space() int { return max(1, q.capacity-int(q.gate.pending.Load())) }

// update adds connections, and reviews the oldest ones.
func (q *pendingQueue) update(accepted []socket.Pending) {
	now := time.Now()
	q.gate.noteQueueing(now)
	q.fade(now)
	q.gate.pending.Add(int64(len(accepted)))
	for _, c := range q.silent {
		q.add(now, c, c.Peek(q.buffer[:]))
	}
	q.silent = nil
	for _, c := range accepted {
		if head := c.Peek(q.buffer[:]); len(head) > 0 {
			q.add(now, c, head)
		} else {
			q.silent = append(q.silent, c)
		}
	}
	q.detectFlood(now)
	q.reviewOldest(now, minReviews+len(accepted))
}

func (q *pendingQueue) add(now time.Time, c socket.Pending, head []byte) {
	q.arrived++
	if q.maySkip(c.Host(), head) {
		q.urgent = append(q.urgent, c)
	} else {
		q.waiting = append(q.waiting, pendingConn{Pending: c, since: now, expectsReply: expectsReply(head)})
	}
}

func (q *pendingQueue) fade(now time.Time) {
	if halvings := q.departures.fade(now); halvings > 0 {
		q.arrived >>= halvings
		q.fadeSources(halvings)
	}
	if q.departures.left < 1 {
		q.patience = 0
	}
}

// detectFlood sets flooded. A fixed number of patient clients is no flood: they arrive as fast as they are served.
func (q *pendingQueue) detectFlood(now time.Time) {
	long := len(q.waiting) > 0 && now.Sub(q.waiting[0].since) >= longPending
	growing := float64(q.arrived) > q.departures.served*3/2
	leaving := q.departures.areMany() && q.departures.left > q.departures.served/4
	q.flooded = leaving || (long && growing)
	if long || q.flooded {
		q.gate.delayedAt.Store(now.UnixNano())
	}
}

// reviewOldest ends the wait of connections that have reached maxPending, and of up to limit that have hung up or
// have outwaited the others.
func (q *pendingQueue) reviewOldest(now time.Time, limit int) {
	for ; len(q.waiting) > 0; limit-- {
		c := q.waiting[0]
		state := c.State()
		waited := max(now.Sub(c.since), state.Waited)
		patient := q.flooded && q.patience > 0 && waited >= q.patience+longPending/2
		endsEarly := limit > 0 && (stayOf(state) >= briefWait || state.GivenUp() || patient)
		if waited < maxPending && !endsEarly {
			return
		}
		q.waiting = q.waiting[1:]
		if !q.dropIfAbandoned(c, state) {
			q.due = append(q.due, c.Pending)
		}
	}
}

// dropIfAbandoned applies rules 4 and 5 of queue.go to a connection.
func (q *pendingQueue) dropIfAbandoned(c pendingConn, state socket.State) (dropped bool) {
	stayed := stayOf(state)
	if stayed < briefWait {
		return false
	}
	q.departures.left++
	if !q.departures.areMany() {
		return false
	}
	q.patience = max(stayed, q.patience-q.patience/256)
	if mayHaveSentMore := state.Waited <= time.Since(c.since)+kernelTick; mayHaveSentMore {
		c.expectsReply = expectsReply(c.Peek(q.buffer[:]))
	}
	if !c.expectsReply {
		return false
	}
	c.Close()
	q.gate.countDropped(stayed)
	return true
}

// takeDue removes a connection that must not wait. It returns nil if there is none.
func (q *pendingQueue) takeDue() socket.Pending {
	from := &q.urgent
	if len(*from) == 0 {
		from = &q.due
	}
	if len(*from) == 0 {
		return nil
	}
	c := (*from)[0]
	*from = (*from)[1:]
	q.countOpened()
	return c
}

// take removes the waiting connection whose turn it is. It returns nil if there is none.
func (q *pendingQueue) take() socket.Pending {
	for len(q.waiting) > 0 {
		c := q.pop()
		if !q.dropIfAbandoned(c, c.State()) {
			q.countOpened()
			return c.Pending
		}
	}
	return nil
}

func (q *pendingQueue) pop() (c pendingConn) {
	if last := len(q.waiting) - 1; q.flooded {
		c = q.waiting[last]
		q.waiting = q.waiting[:last]
	} else {
		c = q.waiting[0]
		q.waiting = q.waiting[1:]
	}
	return c
}

func (q *pendingQueue) countOpened() {
	q.departures.served++
	q.gate.pending.Add(-1)
}

// close closes all connections, as the kernel does with the backlog of a closed listener.
func (q *pendingQueue) close() {
	q.gate.pending.Add(-int64(q.len()))
	for _, c := range slices.Concat(q.silent, q.urgent, q.due) {
		c.Close()
	}
	for _, c := range q.waiting {
		c.Close()
	}
	q.silent = nil
	q.waiting = nil
	q.urgent = nil
	q.due = nil
}
