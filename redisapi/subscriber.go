package redisapi

import (
	"bufio"
	"sync"
	"sync/atomic"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/limits/clientmem"
	"github.com/thunderdb/thunderdb/internal/network/resp"
)

const (
	// maxUnread limits the bytes queued for a subscriber, not counting the message being added. The limit is
	// lower on a node with little memory, so that one client cannot use up the budget that all subscribers
	// share.
	maxUnread = 32 << 20
	// nameBytes is the approximate memory overhead of a subscription, in addition to its channel name or
	// pattern.
	nameBytes = 160

	errSubscriptions      = resp.Error("OOM command not allowed: subscriptions have reached their share of the node's memory")
	errEventSubscriptions = resp.Error("ERR too many subscriptions for a Sentinel connection")
)

// subscriber is the part of a connection that receives messages.
//
// Messages arrive at any time, so they wait in a queue, and a separate goroutine writes them. Writing to the
// connection requires the lock named turn. The goroutine that serves the connection holds that lock except
// while it waits for commands, so no message interrupts a reply.
//
// Publishers never wait. A client that does not read its messages is disconnected.
type subscriber struct {
	c        *conn
	names    [kinds]map[string]*subscribers // maps each subscription to the index that lists it; guarded by turn
	charged  atomic.Int64                   // bytes of memory charged for the subscriptions
	progress atomic.Int64                   // when the client last read or had nothing to read, in Unix nanoseconds
	turn     turn
	wake     chan struct{} // signals that the queue has messages; capacity 1
	writing  sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	queue   outbox
	sending outbox
	resp3   bool // whether new messages are encoded as RESP3
	gone    bool // whether the subscriber has stopped accepting messages
	cut     bool // whether the client was disconnected for not reading its messages
}

// turn is a lock that may be held across I/O. Unlike a mutex, it lets simulated time pass meanwhile.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// startSubscriber starts the goroutine that writes a connection's messages. It returns with the subscriber's
// turn lock held.
func startSubscriber(c *conn) *subscriber {
	s := &subscriber{c: c, turn: make(turn, 1), wake: make(chan struct{}, 1), resp3: c.out.RESP3}
	s.turn.Lock()
	s.writing.Go(s.write)
	return s
}

func (s *subscriber) memory() *clientmem.Ledger { return s.c.s.service.Ledger }

// subscriptionBytes estimates a subscription's memory. It adds an eighth of the name's length for the
// allocator's rounding.
func subscriptionBytes(name string) int { return nameBytes + len(name) + len(name)/8 }

// add subscribes to a channel or a pattern. A connection's first few subscriptions always succeed.
func (s *subscriber) add(k kind, name string, index *subscribers) error {
	if s.names[k][name] == index {
		return nil
	}
	s.remove(k, name) // the connection's token may have changed
	size := subscriptionBytes(name)
	switch {
	case int(s.charged.Load())+size <= small:
		s.memory().Add(clientmem.Subscriptions, size)
	case index == &s.c.s.eventSubscribers: // these need no permission, so they must not use up the shared memory
		return errEventSubscriptions
	case !s.memory().TryAdd(clientmem.Subscriptions, size):
		return errSubscriptions
	}
	s.charged.Add(int64(size))
	if s.names[k] == nil {
		s.names[k] = map[string]*subscribers{}
	}
	s.names[k][name] = index
	index.add(k, name, s)
	return nil
}

// remove unsubscribes from a channel or a pattern, and releases the subscription's memory.
func (s *subscriber) remove(k kind, name string) {
	index, known := s.names[k][name]
	if !known {
		return
	}
	delete(s.names[k], name)
	if len(s.names[k]) == 0 {
		s.names[k] = nil // a map never shrinks
	}
	index.remove(k, name, s)
	size := subscriptionBytes(name)
	s.charged.Add(-int64(size))
	s.memory().Add(clientmem.Subscriptions, -size)
}

// removeAll removes all subscriptions.
func (s *subscriber) removeAll() {
	for k := range s.names {
		for name := range s.names[k] {
			s.remove(kind(k), name)
		}
	}
}

// push queues a message that consists of head and a publication, and reports whether it did.
func (s *subscriber) push(p *publication, head ...[]byte) bool {
	return s.enqueue(func(to *outbox, resp3 bool) { to.appendMessage(s.memory(), resp3, head, p) })
}

// enqueue calls appendTo to add a message to the queue. It returns false instead if the client has
// disconnected, or must be disconnected because its queue is full.
func (s *subscriber) enqueue(appendTo func(to *outbox, resp3 bool)) bool {
	s.mu.Lock()
	unread := s.queue.size()
	if unread > small && unread > min(maxUnread, s.memory().Limit(clientmem.Messages)*3/4) {
		s.disconnectLocked()
	}
	if s.gone {
		s.mu.Unlock()
		return false
	}
	if unread+s.sending.size() == 0 {
		s.progress.Store(time.Now().UnixNano())
	}
	appendTo(&s.queue, s.resp3)
	s.queue.charge(s.memory())
	charged := s.queue.isCharged()
	if unread == 0 {
		sleep.Wake(s.wake)
	}
	s.mu.Unlock()
	if charged {
		s.c.s.shedSubscribers()
	}
	return true
}

// holdsMessages reports whether disconnecting the client would help to free memory.
func (s *subscriber) holdsMessages() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queue.isCharged() || s.sending.isCharged()
}

// unread returns the size of the messages that have not been sent.
func (s *subscriber) unread() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.queue.size() + s.sending.size()
}

// disconnect drops the client's messages and resets its connection, which ends both of its goroutines.
func (s *subscriber) disconnect() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.disconnectLocked()
}

func (s *subscriber) disconnectLocked() {
	if s.gone {
		return
	}
	s.gone = true
	s.cut = true
	s.queue.release(s.memory())
	s.sending.release(s.memory())
	s.c.Reset()
}

// write writes messages until wake is closed.
func (s *subscriber) write() {
	for range s.wake {
		s.turn.Lock()
		messages := s.take()
		if err := s.send(&messages); err != nil {
			s.c.Reset() // This also stops the goroutine that serves the connection.
		}
		s.written()
		s.turn.Unlock()
	}
}

func (s *subscriber) send(messages *outbox) error {
	if messages.shared == 0 {
		return messages.writeTo(socketWriter{s})
	}
	// Without a buffer, each payload and each head would take a system call.
	out := bufio.NewWriterSize(socketWriter{s}, min(messages.size(), small))
	if err := messages.writeTo(out); err != nil {
		return err
	}
	return out.Flush()
}

// socketWriter writes messages while the connection waits for commands.
type socketWriter struct{ *subscriber }

func (w socketWriter) Write(b []byte) (int, error) {
	now := time.Now()
	w.progress.Store(now.UnixNano())
	w.c.Hold(0)                                     // a stall counts from here
	_ = w.c.SetWriteDeadline(now.Add(writeTimeout)) // if this fails, so does Write
	return w.c.Write(b)
}

// replyWriter writes messages between the connection's replies.
type replyWriter struct{ *subscriber }

func (w replyWriter) Write(b []byte) (int, error) {
	w.progress.Store(time.Now().UnixNano())
	w.c.out.Raw(b)
	w.c.out.FlushIfFull()
	return len(b), nil
}

// resume locks s.turn so that the connection can reply to new commands, and first writes the queued messages.
func (s *subscriber) resume() {
	s.turn.Lock()
	s.catchUp()
}

// catchUp writes the queued messages before the next reply. Later ones use the protocol version that the
// connection speaks now.
func (s *subscriber) catchUp() {
	messages := s.take()
	_ = messages.writeTo(replyWriter{s}) // A replyWriter never fails.
	s.c.out.FlushIfFull()
	s.written()
}

// take empties the queue and returns its messages. The caller must hold s.turn, and call written after sending
// them.
func (s *subscriber) take() outbox {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.sending = s.queue
	s.queue = outbox{}
	s.resp3 = s.c.out.RESP3
	return s.sending
}

// written releases the memory of the messages that take returned.
func (s *subscriber) written() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.queue.text == nil && cap(s.sending.text) <= small {
		s.queue.text = s.sending.text[:0]
	}
	s.sending.release(s.memory())
}

// end removes the subscriptions of a closed connection, and waits for the writer goroutine to exit. The caller
// must hold s.turn, which end unlocks.
func (s *subscriber) end() {
	s.removeAll()
	s.mu.Lock()
	s.queue.release(s.memory())
	s.gone = true
	s.mu.Unlock()
	close(s.wake)
	s.turn.Unlock()
	s.writing.Wait()
	if s.cut {
		s.c.s.logger.Warn("disconnected a Pub/Sub subscriber that was not reading its messages", "client", s.c.RemoteAddr())
	}
}
