package redisapi

import (
	"sync"
	"time"

	"github.com/thunderdb/thunderdb/internal/base/clientmem"
	"github.com/thunderdb/thunderdb/internal/vocab/resp"
)

const (
	// maxUnread is how many bytes of messages may wait for a client, before the last of them. It is
	// less where there is little memory, so that one client does not take it from all others.
	maxUnread = 32 << 20
	// nameBytes is about what a subscription takes beside the name of its channel.
	nameBytes = 256
)

// subscriber is what a connection has that has subscribed to something.
//
// Messages come at any time, so they wait in a queue, and a goroutine of their own writes them.
// Whoever writes to the connection has the turn: the goroutine that serves it at all times but
// while it waits for commands. So no message comes within a reply.
//
// Who publishes never waits. A client that does not read what it gets is cut off.
type subscriber struct {
	c       *conn
	names   [kinds]map[string]struct{} // what it has subscribed to; for who has the turn
	turn    turn
	wake    chan struct{} // something is in the queue; capacity 1
	writing sync.WaitGroup

	mu    sync.Mutex // guards what follows
	queue []byte
	resp3 bool           // how messages are written
	held  int            // bytes of messages, and of names
	room  clientmem.Room // for those that are not free. It has no Conn: to have some is no standstill
	gone  bool           // it takes no more messages
	cut   bool           // for it has not read them
}

// turn is a lock that may be held across I/O. Unlike a mutex, it lets simulated time pass meanwhile.
type turn chan struct{}

func (t turn) Lock()   { t <- struct{}{} }
func (t turn) Unlock() { <-t }

// subscriber returns the connection's, which it makes when it is first wanted.
func (c *conn) subscriber() *subscriber {
	if c.sub == nil {
		c.sub = &subscriber{c: c, turn: make(turn, 1), wake: make(chan struct{}, 1), resp3: c.out.RESP3}
		for k := range c.sub.names {
			c.sub.names[k] = map[string]struct{}{}
		}
		c.sub.turn.Lock()
		c.sub.writing.Go(c.sub.write)
		c.receiver.Store(c.sub)
	}
	return c.sub
}

// add subscribes to a channel, or to a pattern.
func (s *subscriber) add(k kind, name string) error {
	if _, known := s.names[k][name]; known {
		return nil
	}
	if !s.hold(nameBytes + len(name)) {
		return errMemory
	}
	s.names[k][name] = struct{}{}
	s.c.s.subscribers.add(k, name, s)
	return nil
}

// remove undoes add.
func (s *subscriber) remove(k kind, name string) {
	if _, known := s.names[k][name]; !known {
		return
	}
	delete(s.names[k], name)
	s.c.s.subscribers.remove(k, name, s)
	s.hold(-nameBytes - len(name))
}

// removeAll ends all subscriptions.
func (s *subscriber) removeAll() {
	for k := range s.names {
		for name := range s.names[k] {
			s.remove(kind(k), name)
		}
	}
}

// push takes a message in, and reports whether it did.
func (s *subscriber) push(words ...[]byte) bool {
	return s.pushEncoded(func(dst []byte, resp3 bool) []byte { return appendMessage(dst, resp3, words) })
}

func (s *subscriber) pushEncoded(appendTo func(dst []byte, resp3 bool) []byte) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.gone {
		return false
	}
	before := len(s.queue)
	fits := int64(before) <= min(maxUnread, s.c.s.memory.Size()/8)
	if fits {
		s.queue = appendTo(s.queue, s.resp3)
		fits = s.holdLocked(len(s.queue) - before)
	}
	if !fits {
		s.queue = s.queue[:before]
		s.gone, s.cut = true, true
		s.c.Reset() // which ends both goroutines
		return false
	}
	if before == 0 {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
	return true
}

func appendMessage(dst []byte, resp3 bool, words [][]byte) []byte {
	mark := byte('*')
	if resp3 {
		mark = '>'
	}
	dst = resp.AppendHeader(dst, mark, int64(len(words)))
	for _, word := range words {
		dst = append(resp.AppendHeader(dst, '$', int64(len(word))), word...)
		dst = append(dst, "\r\n"...)
	}
	return dst
}

// write writes messages until wake is closed.
func (s *subscriber) write() {
	for range s.wake {
		s.turn.Lock()
		if messages := s.take(); len(messages) > 0 {
			s.c.Hold(0) // the client had nothing to read before
			_ = s.c.SetWriteDeadline(time.Now().Add(writeTimeout))
			if _, err := s.c.Write(messages); err != nil {
				s.c.Reset() // which ends the other goroutine
			}
			s.written(messages)
		}
		s.turn.Unlock()
	}
}

// resume takes the turn for commands that have come. What was published before them is written
// before their replies.
func (s *subscriber) resume() {
	s.turn.Lock()
	s.catchUp()
}

// catchUp writes the messages that have come so far before the next reply. Those that come from
// now on are in the version of the protocol that the connection speaks now.
func (s *subscriber) catchUp() {
	messages := s.take()
	s.c.out.Raw(messages)
	s.c.out.FlushIfFull()
	s.written(messages)
}

// take returns the messages that are to be written. The caller has the turn, and calls written.
func (s *subscriber) take() []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	messages := s.queue
	s.queue, s.resp3 = nil, s.c.out.RESP3
	return messages
}

// written gives back what messages took.
func (s *subscriber) written(messages []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holdLocked(-len(messages))
	if s.queue == nil && cap(messages) <= small {
		s.queue = messages[:0]
	}
}

// hold has the subscriber hold n bytes more, and reports whether there is memory for them; or
// fewer, where n is below 0.
func (s *subscriber) hold(n int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holdLocked(n)
}

func (s *subscriber) holdLocked(n int) bool {
	more := max(0, s.held+n-small) - s.room.Taken()
	if more > 0 && !s.c.s.memory.TryTake(&s.room, more) {
		return false
	}
	s.c.s.memory.Give(&s.room, -more)
	s.held += n
	return true
}

// end ends the subscriber of a connection that is closed.
func (s *subscriber) end() {
	s.removeAll()
	s.mu.Lock()
	s.holdLocked(-len(s.queue))
	s.queue, s.gone = nil, true
	s.mu.Unlock()
	close(s.wake)
	s.turn.Unlock()
	s.writing.Wait()
	if s.cut {
		s.c.s.logger.Warn("disconnected a Pub/Sub subscriber that was not reading its messages", "client", s.c.RemoteAddr())
	}
}
