package e2e

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestRollingUpgradeDeliversEachMessageOnceAndInCommitOrder(t *testing.T) {
	t.Parallel()
	nodes := startLastRelease(t, 3)
	for i, n := range nodes {
		others := slices.Concat(nodes[:i], nodes[i+1:])
		restart := newMessageRound(t, "during the upgrade of "+n.name, others)
		restart.run(func() {
			n.restartAs(binary)
			awaitMembers(t, nodes, len(nodes))
		})
		restart.checkDelivery()

		steady := newMessageRound(t, "after the upgrade of "+n.name, nodes)
		steady.run(func() {})
		steady.checkDelivery()
		steady.checkReplies()
		steady.checkCommitOrder()
	}
}

// messageRoute is a way to increment a counter and publish a message in one transaction.
type messageRoute struct {
	name     string
	script   string // It is empty for MULTI.
	keys     int
	pipeline int // This many transactions are sent together.
}

func messageRoutes() []messageRoute {
	const publish = `redis.call('PUBLISH', ARGV[1], ARGV[2]) return redis.call('INCR', KEYS[1])`
	return []messageRoute{
		{name: "script on one key", script: publish, keys: 1, pipeline: 1},
		// A key's coordinator runs at most 50,000 instructions.
		{name: "long script on one key", script: `for i = 1, 60000 do end ` + publish, keys: 1, pipeline: 1},
		{name: "script on two keys", script: `redis.call('INCR', KEYS[2]) ` + publish, keys: 2, pipeline: 1},
		{name: "pipelined scripts", script: `redis.call('INCR', KEYS[2]) ` + publish, keys: 2, pipeline: 4},
		{name: "MULTI", keys: 1, pipeline: 1},
	}
}

// sentMessage is a message with the replies to its transaction.
type sentMessage struct {
	text      string
	counter   *redis.Cmd    // It is the position in the commit order of the route.
	receivers *redis.IntCmd // It is nil for a script.
}

// routePublisher is one connection that publishes on one route.
type routePublisher struct {
	route   messageRoute
	db      *redis.Client
	channel string
	sent    []sentMessage
}

// run sends a burst, and then continues at a low rate until done is closed.
func (p *routePublisher) run(ctx context.Context, done <-chan struct{}) {
	for range 15 {
		p.send(ctx)
	}
	pace := time.NewTicker(50 * time.Millisecond)
	defer pace.Stop()
	for {
		select {
		case <-done:
			return
		case <-pace.C:
			p.send(ctx)
		}
	}
}

func (p *routePublisher) send(ctx context.Context) {
	counter := p.channel + ": " + p.route.name
	keys := []string{counter, counter + ": other"}[:p.route.keys]
	pipe := p.db.Pipeline()
	if p.route.script == "" {
		pipe = p.db.TxPipeline()
	}
	for range p.route.pipeline {
		m := sentMessage{text: fmt.Sprintf("%s through %s, number %d", p.route.name, p.db.Options().Addr, len(p.sent))}
		if p.route.script == "" {
			m.counter = pipe.Do(ctx, "INCR", counter)
			m.receivers = pipe.Publish(ctx, p.channel, m.text)
		} else {
			m.counter = pipe.Eval(ctx, p.route.script, keys, p.channel, m.text)
		}
		p.sent = append(p.sent, m)
	}
	_, _ = pipe.Exec(ctx) // Each command keeps its own error.
}

func (p *routePublisher) acknowledged() []sentMessage {
	return slices.DeleteFunc(slices.Clone(p.sent), func(m sentMessage) bool { return m.counter.Err() != nil })
}

// messageRound has a subscriber, and a publisher for each route, on each of some nodes that stay up.
type messageRound struct {
	t           *testing.T
	name        string // It is also the channel.
	publishers  []*routePublisher
	subscribers map[string]*redis.PubSub // by node
	received    map[string][]string      // by node
}

func newMessageRound(t *testing.T, name string, nodes []*node) *messageRound {
	r := &messageRound{t: t, name: name, subscribers: map[string]*redis.PubSub{}, received: map[string][]string{}}
	for _, n := range nodes {
		subscriber := r.connect(n).Subscribe(t.Context(), name)
		t.Cleanup(func() { _ = subscriber.Close() })
		if _, err := subscriber.ReceiveTimeout(t.Context(), time.Minute); err != nil {
			t.Fatalf("%s: subscribe on %s: %v", name, n.name, err)
		}
		r.subscribers[n.name] = subscriber
		for _, route := range messageRoutes() {
			r.publishers = append(r.publishers, &routePublisher{route: route, db: r.connect(n), channel: name})
		}
	}
	return r
}

// connect returns a client that never retries, because that could publish a message twice.
func (r *messageRound) connect(n *node) *redis.Client {
	db := redis.NewClient(&redis.Options{Addr: n.ip + ":6379", PoolSize: 1, MaxRetries: -1, ReadTimeout: time.Minute})
	r.t.Cleanup(func() { _ = db.Close() })
	return db
}

// run publishes during an event, and collects what the subscribers have received.
func (r *messageRound) run(event func()) {
	const last = "last"
	r.publishDuring(event)
	if err := r.publishers[0].db.Publish(r.t.Context(), r.name, last).Err(); err != nil {
		r.t.Fatalf("%s: publish the last message: %v", r.name, err)
	}
	for name, subscriber := range r.subscribers {
		r.received[name] = nil // A subscriber that gets nothing is checked too.
		for {
			reply, err := subscriber.ReceiveTimeout(r.t.Context(), time.Minute)
			m, ok := reply.(*redis.Message)
			if !ok {
				r.t.Fatalf("%s: the subscriber on %s got %v, %v; want a message", r.name, name, reply, err)
			}
			if m.Payload == last {
				break
			}
			r.received[name] = append(r.received[name], m.Payload)
		}
	}
}

func (r *messageRound) publishDuring(event func()) {
	var publishing sync.WaitGroup
	defer publishing.Wait()
	done := make(chan struct{})
	defer close(done)
	for _, p := range r.publishers {
		publishing.Go(func() { p.run(r.t.Context(), done) })
	}
	event()
}

// checkDelivery checks that no message arrives twice, and that all acknowledged ones arrive in their connection's order.
func (r *messageRound) checkDelivery() {
	for name, texts := range r.received {
		seen := map[string]bool{}
		for _, text := range texts {
			if seen[text] {
				r.t.Errorf("%s: the subscriber on %s got %q twice", r.name, name, text)
			}
			seen[text] = true
		}
	}
	for _, p := range r.publishers {
		messages := p.acknowledged()
		if len(messages) == 0 {
			r.t.Errorf("%s: no %s succeeded: %v", r.name, p.route.name, p.sent[0].counter.Err())
		}
		r.checkArrival(messages, "the connection's order")
	}
}

// checkReplies checks that every transaction succeeds, and that PUBLISH in MULTI counts each subscriber once.
func (r *messageRound) checkReplies() {
	for _, p := range r.publishers {
		for _, m := range p.sent {
			if err := m.counter.Err(); err != nil {
				r.t.Errorf("%s: %q failed although all nodes are up: %v", r.name, m.text, err)
			} else if m.receivers != nil && m.receivers.Val() != int64(len(r.subscribers)) {
				r.t.Errorf("%s: PUBLISH of %q counted %d subscribers, want %d", r.name, m.text, m.receivers.Val(), len(r.subscribers))
			}
		}
	}
}

func (r *messageRound) checkCommitOrder() {
	byRoute := map[messageRoute][]sentMessage{}
	for _, p := range r.publishers {
		byRoute[p.route] = append(byRoute[p.route], p.acknowledged()...)
	}
	position := func(m sentMessage) int {
		counter, err := m.counter.Int()
		if err != nil {
			r.t.Fatalf("%s: read the counter of %q: %v", r.name, m.text, err)
		}
		return counter
	}
	for _, messages := range byRoute {
		slices.SortFunc(messages, func(a, b sentMessage) int { return position(a) - position(b) })
		r.checkArrival(messages, "commit order")
	}
}

// checkArrival reports for each subscriber the first of the messages that is missing or out of order.
func (r *messageRound) checkArrival(messages []sentMessage, order string) {
	for name, texts := range r.received {
		previous := -1
		for _, m := range messages {
			at := slices.Index(texts, m.text)
			if at < 0 {
				r.t.Errorf("%s: the subscriber on %s never got the acknowledged %q", r.name, name, m.text)
				break
			}
			if at < previous {
				r.t.Errorf("%s: the subscriber on %s got %q before %q, against %s", r.name, name, m.text, texts[previous], order)
				break
			}
			previous = at
		}
	}
}
