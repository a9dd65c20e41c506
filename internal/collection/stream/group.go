package stream

import (
	"bytes"
	"iter"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Groups returns all groups, ordered by name.
func (s *Stream) Groups() Range[Group] { return under(s, prefix(kindGroup), decodeGroup) }

// Group looks up a group.
func (s *Stream) Group(name []byte) (Group, bool) {
	e, ok := s.find(groupName(name))
	return decodeGroup(e), ok
}

// DeleteGroup immediately removes a group with its consumers and pending entries, and reports whether
// it existed.
func (s *Stream) DeleteGroup(name []byte) bool {
	under(s, prefix(kindOwner, name), decodeOwner).remove()
	under(s, prefix(kindPending, name), decodePending).remove()
	s.Consumers(name).remove()
	return s.c.Delete(groupName(name)) > 0
}

// Consumers returns a group's consumers, ordered by name.
func (s *Stream) Consumers(group []byte) Range[Consumer] {
	return under(s, prefix(kindConsumer, group), decodeConsumer)
}

// Consumer looks up a consumer. If it is missing, the result is a new one that has not been stored.
func (s *Stream) Consumer(group, name []byte) (Consumer, bool) {
	if e, ok := s.find(consumerName(group, name)); ok {
		return decodeConsumer(e), true
	}
	return Consumer{Group: group, Name: name, ActiveAt: Unknown}, false
}

// Touch records an attempt to read or claim entries, and creates the consumer if necessary.
func (s *Stream) Touch(group, name []byte, now int64, succeeded bool) {
	c, _ := s.Consumer(group, name)
	c.SeenAt = now
	if succeeded {
		c.ActiveAt = now
	}
	s.Put(c)
}

// DeleteConsumer immediately removes a consumer and its pending entries, and returns their number.
func (s *Stream) DeleteConsumer(group, name []byte) int {
	const batch = 256 // limits the names that are held at once
	owned := func() Range[Owner] { return under(s, prefix(kindOwner, group, name), decodeOwner) }
	total := owned().Len()
	for done := 0; done < total; done += batch {
		next := owned().Head(batch)
		var names [][]byte
		for o := range next.All() {
			names = append(names, pendingName(group, o.ID))
		}
		next.remove()
		s.c.Delete(names...)
	}
	s.c.Delete(consumerName(group, name))
	return total
}

// PendingIn returns a group's pending entries from low to high, inclusive.
func (s *Stream) PendingIn(group []byte, low, high ID) Range[Pending] {
	return betweenIDs(s, prefix(kindPending, group), low, high, decodePending)
}

// PendingFor is like PendingIn, for one consumer.
func (s *Stream) PendingFor(group, consumer []byte, low, high ID) Range[Pending] {
	return betweenIDs(s, prefix(kindOwner, group, consumer), low, high, func(e collection.Element) Pending {
		id := decodeOwner(e).ID
		p, _ := s.Pending(group, id)
		p.Consumer = consumer
		return p
	})
}

// Owners yields the consumers of a group that have pending entries, and how many each has. Shorter names
// come first. Idle consumers cost nothing, and one with many entries costs a search.
func (s *Stream) Owners(group []byte) iter.Seq2[[]byte, int] {
	const longRun = 32 // counting this many costs about as much as a search
	return func(yield func([]byte, int) bool) {
		for rest := under(s, prefix(kindOwner, group), decodeOwner); rest.Len() > 0; {
			var name []byte
			count := 0
			for o := range rest.All() {
				if count > 0 && !bytes.Equal(o.Consumer, name) {
					if !yield(name, count) {
						return
					}
					count = 0
				}
				name = o.Consumer
				count++
				rest.from++
				if count == longRun {
					break
				}
			}
			if count == longRun {
				end := min(max(s.after(prefix(kindOwner, group, name)), rest.from), rest.to) // in bounds even if it is damaged
				count += end - rest.from
				rest.from = end
			}
			if !yield(name, count) {
				return
			}
		}
	}
}

// Pending looks up a pending entry. If it is missing, the result has only its Group and ID.
func (s *Stream) Pending(group []byte, id ID) (Pending, bool) {
	if e, ok := s.find(pendingName(group, id)); ok {
		return decodePending(e), true
	}
	return Pending{Group: group, ID: id}, false
}

// Assign stores a pending entry, and takes it from any previous consumer.
func (s *Stream) Assign(p Pending) {
	s.Acknowledge(p.Group, p.ID)
	s.Put(p)
	s.Put(p.owner())
}

// Acknowledge removes a pending entry, and reports whether it existed.
func (s *Stream) Acknowledge(group []byte, id ID) bool {
	p, ok := s.Pending(group, id)
	if ok {
		s.change(pendingName(group, id), nil)
		s.change(p.owner().Element().Name, nil)
	}
	return ok
}
