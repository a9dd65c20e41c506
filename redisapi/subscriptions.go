package redisapi

import (
	"bytes"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/thunderdb/thunderdb/internal/auth"
	"github.com/thunderdb/thunderdb/internal/base/glob"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/service/redis/command"
)

// subscriptions is a connection's Pub/Sub state. Most connections never receive a message, so it starts
// a subscriber only on first use. Only the goroutine that serves the connection calls its methods.
type subscriptions struct {
	c *conn
	// sub is nil until the connection can receive messages.
	sub *subscriber
	// receiver holds sub for other goroutines.
	receiver atomic.Pointer[subscriber]
}

// open returns the connection's subscriber, which it starts on first use.
func (s *subscriptions) open() *subscriber {
	if s.sub == nil {
		s.sub = startSubscriber(s.c)
		s.receiver.Store(s.sub)
	}
	return s.sub
}

// isOpen reports whether the connection can receive messages.
func (s *subscriptions) isOpen() bool { return s.sub != nil }

// subscribe adds subscriptions, and confirms each as a reply to the command named verb. It adds none
// unless all are permitted.
func (s *subscriptions) subscribe(k kind, verb []byte, names [][]byte) error {
	c := s.c
	if err := c.s.loading(); err != nil {
		return err
	}
	forEvents := false
	for _, name := range names {
		index, err := s.indexFor(k, name)
		if err != nil {
			return err
		}
		forEvents = forEvents || index == &c.s.eventSubscribers || selectsEvents(k, name)
		if string(name) == auth.SwitchChannel {
			c.discovery.followsSwitches.Store(true)
		}
	}
	if forEvents {
		c.lookUp() // This starts the heartbeats.
	}
	defer s.announce(k, names)
	synced := false
	for _, name := range names {
		index, _ := s.indexFor(k, name) // checked above
		if err := s.open().add(k, string(name), index); err != nil {
			return err
		}
		if !synced && index == &c.s.subscribers && matchesNotifications(k, name) {
			synced = true
			c.s.notifier.sync(c.ctx)
		}
		s.confirm(k, verb, name)
	}
	return nil
}

// indexFor returns the index that a subscription belongs in, or why it is refused. On the Redis port, the
// subscriptions of Sentinel clients need no permission, but then receive only Sentinel events.
func (s *subscriptions) indexFor(k kind, name []byte) (*subscribers, error) {
	server := s.c.s
	if len(name) > command.MaxKey {
		return nil, command.ErrChannelLength
	}
	if s.c.port == sentinelPort {
		return &server.eventSubscribers, nil
	}
	err := s.permit(k, name)
	switch {
	case err == nil:
		return &server.subscribers, nil
	case selectsEvents(k, name), k == patterns && string(name) == "*":
		return &server.eventSubscribers, nil
	}
	return nil, err
}

// announce notifies the other nodes of changed subscriptions. It does nothing on the Sentinel port, whose
// subscribers receive only local events.
func (s *subscriptions) announce(k kind, names [][]byte) {
	if s.c.port != sentinelPort {
		s.c.s.service.Roster.Announce(s.c.ctx, k, names)
	}
}

// permit returns an error unless the client may subscribe to a channel, or to all that match a pattern.
func (s *subscriptions) permit(k kind, name []byte) error {
	prefix := name
	switch {
	case s.c.in.Unauthenticated:
		return errNoAuth
	case k == channels && string(name) == invalidationChannel:
		return nil
	case k == patterns:
		prefix = glob.Prefix(name)
	}
	if err := s.c.grant.CheckSubscribe(prefix); err != nil && !mayBeNotified(s.c.grant, k, name) {
		return command.Rejection(err)
	}
	return nil
}

// unsubscribe removes the named subscriptions, or all of the kind if names is empty, and confirms each
// as a reply to the command named verb.
func (s *subscriptions) unsubscribe(k kind, verb []byte, names [][]byte) {
	if len(names) == 0 && s.sub != nil {
		for _, name := range slices.Sorted(maps.Keys(s.sub.names[k])) {
			names = append(names, []byte(name))
		}
	}
	for _, name := range names {
		if s.sub != nil {
			s.sub.remove(k, string(name))
			s.sub.catchUp() // No message of this subscription may follow the confirmation.
		}
		s.confirm(k, verb, name)
	}
	if len(names) == 0 {
		s.confirm(k, verb, nil)
	} else if s.sub != nil {
		s.announce(k, names)
	}
}

// confirm tells the client that a command has handled one name, and how many subscriptions it has.
// Shard channels are counted separately. CLIENT REPLY does not silence a confirmation.
func (s *subscriptions) confirm(k kind, verb, name []byte) {
	c := s.c
	muted := c.out.Mute
	c.out.Mute = false
	defer func() { c.out.Mute = muted }()
	c.out.Push(3)
	c.out.String(string(bytes.ToLower(verb)))
	if name == nil {
		c.out.Null()
	} else {
		c.out.Bulk(name)
	}
	has := s.counts()
	if k == shards {
		c.out.Int(int64(has[shards]))
	} else {
		c.out.Int(int64(has[channels] + has[patterns]))
	}
	c.mu.Lock()
	c.about.subscriptions = has
	c.mu.Unlock()
}

// counts returns the number of subscriptions of each kind.
func (s *subscriptions) counts() (count [kinds]int) {
	if s.sub != nil {
		for k := range count {
			count[k] = len(s.sub.names[k])
		}
	}
	return count
}

// listens reports whether the client is limited to a few commands, because a RESP2 subscriber cannot
// tell messages from replies.
func (s *subscriptions) listens() bool {
	return s.sub != nil && !s.c.out.RESP3 && s.counts() != [kinds]int{}
}

func errListens(command string) error {
	return resp.Error("ERR Can't execute '" + command + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
}

// yield lets the subscriber write messages while the connection waits. The caller must call resume
// before it writes again.
func (s *subscriptions) yield() {
	if s.sub != nil {
		s.sub.turn.Unlock()
	}
}

// resume undoes yield, and writes the queued messages before the next reply.
func (s *subscriptions) resume() {
	if s.sub != nil {
		s.sub.resume()
	}
}

// catchUp writes the queued messages. Later ones use the protocol version that the connection speaks now.
func (s *subscriptions) catchUp() {
	if s.sub != nil {
		s.sub.catchUp()
	}
}

// reset removes all subscriptions without confirming them, and writes the queued messages.
func (s *subscriptions) reset() {
	if s.sub != nil {
		s.sub.removeAll()
		s.sub.catchUp()
	}
}

// close stops the subscriber of a connection that is closed.
func (s *subscriptions) close() {
	if s.sub != nil {
		s.sub.end()
	}
}
