package notify

import (
	"bytes"
	"context"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/kv"
)

const (
	// A sender stops waiting for a member that has taken no message for this long.
	sendPatience, announcePatience = 250 * time.Millisecond, 2 * time.Second
	callTimeout                    = 4 * time.Second
	callMessages                   = 128
	// sendMessages is how many messages a sender copies at once, beyond the memory of its request.
	sendMessages = 8
	// maxQueued is how many bytes may wait for a member that does not respond, and a quarter of the limit for others.
	maxQueued = 4 << 20
	opBytes   = 256
	warnEvery = time.Minute
)

// link is the queue of messages for one member. Each is sent at most once, in order.
type link struct {
	member    string
	interest            // of the member
	announced time.Time // when it was last told of ours

	queue    []kv.Op
	bytes    int           // of the queue, and of the messages in flight
	sent     chan struct{} // closed when the queue has been sent or dropped
	sending  bool
	progress time.Time // when sending began, or the member last took messages
	warned   time.Time
}

// delivery is messages on their way to a member.
type delivery struct {
	*link
	done <-chan struct{} // nil if they were dropped
}

// Send passes messages with events to the members that want any. It waits for those that respond, so that
// the events of a later write, through any node, cannot overtake them.
func (b *Bus) Send(messages []kv.Op) {
	for part := range slices.Chunk(messages, sendMessages) {
		b.send(part, sendPatience)
	}
}

func (b *Bus) send(messages []kv.Op, patience time.Duration) {
	if len(messages) == 0 {
		return
	}
	messages = slices.Clone(messages)
	for i := range messages {
		messages[i].Value = bytes.Clone(messages[i].Value) // it may be part of a reply
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	presumed := Flags(b.presumed.Load())
	if presumed != 0 {
		b.updateLinks()
	}
	var sent []delivery
	for _, l := range b.links {
		if l.classes|b.everyone.classes|presumed != 0 {
			sent = append(sent, b.post(l, messages...))
		}
	}
	b.await(sent, patience)
}

// post queues messages. The caller holds mu.
func (b *Bus) post(l *link, messages ...kv.Op) delivery {
	backedUp := l.bytes > maxQueued && time.Since(l.progress) > callTimeout/2
	if b.stopped || l.bytes > 4*maxQueued || backedUp {
		b.warn(l, "too many are queued")
		return delivery{}
	}
	if len(l.queue) == 0 {
		l.sent = make(chan struct{})
	}
	l.queue = append(l.queue, messages...)
	l.bytes += sizeOf(messages)
	if !l.sending {
		l.sending = true
		l.progress = time.Now()
		b.sending.Go(func() { b.flush(l) })
	}
	return delivery{l, l.sent}
}

func sizeOf(messages []kv.Op) (size int) {
	for i := range messages {
		size += opBytes + len(messages[i].Value)
	}
	return size
}

func (b *Bus) warn(l *link, cause any) {
	if !b.stopped && l.classes != 0 && time.Since(l.warned) > warnEvery {
		l.warned = time.Now()
		b.logger.Warn("dropped keyspace notifications for the subscribers of a member", "member", l.member, "cause", cause)
	}
}

// await releases mu while it waits.
func (b *Bus) await(sent []delivery, patience time.Duration) {
	for _, d := range sent {
		patience := patience
		if d.done != nil && patience > 0 && d.member == b.node.Name() {
			patience = lease // this node is only ever short of CPU
		}
		for d.done != nil && time.Since(d.progress) < patience {
			timeout := time.NewTimer(patience - time.Since(d.progress))
			b.mu.Unlock()
			select {
			case <-d.done:
				d.done = nil
			case <-timeout.C:
			}
			timeout.Stop()
			b.mu.Lock()
		}
	}
}

// flush sends until the queue is empty. After a failure it drops the messages that were queued with it.
func (b *Bus) flush(l *link) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(l.queue) > 0 {
		queue := l.queue
		sent := l.sent
		l.queue = nil
		for part := range slices.Chunk(queue, callMessages) {
			b.mu.Unlock()
			ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
			err := b.node.PublishTo(ctx, l.member, part)
			cancel()
			b.mu.Lock()
			if err != nil {
				l.announced = time.Time{} // it may be restarting
				b.warn(l, err)
				break
			}
			l.progress = time.Now()
		}
		l.bytes -= sizeOf(queue)
		close(sent)
	}
	l.sending = false
}
