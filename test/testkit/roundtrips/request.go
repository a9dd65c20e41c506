package roundtrips

import (
	"fmt"
	"math/rand/v2"
	"net"
	"reflect"
	"slices"
	"time"

	"github.com/gomodule/redigo/redis"
)

// Request is one run of a workload.
type Request struct {
	Node int
	Key  string // No other request has it.

	index  int // within its measurement
	random *rand.Rand
	client *client
}

// Keys returns keys that no other request has.
func (r *Request) Keys(count int) []string {
	keys := make([]string, count)
	for i := range keys {
		keys[i] = fmt.Sprint(r.Key, ".", i)
	}
	return keys
}

// command is a Redis command with its expected reply.
type command struct {
	name  string
	args  []any
	reply any // a reply as redigo returns it, which may contain anyInteger
}

func expect(reply any, name string, args ...any) command { return command{name, args, reply} }

// anyInteger stands for a reply that depends on other clients.
type anyInteger struct{}

func matches(got, want any) bool {
	switch want := want.(type) {
	case anyInteger:
		_, ok := got.(int64)
		return ok
	case []any:
		elements, ok := got.([]any)
		return ok && slices.EqualFunc(elements, want, matches)
	default:
		return reflect.DeepEqual(got, want)
	}
}

// send sends commands as one pipeline, and checks their replies.
func (r *Request) send(commands ...command) error {
	conn, err := r.client.connection(r.Node)
	if err != nil {
		return err
	}
	for _, c := range commands {
		_ = conn.Send(c.name, c.args...) // Do returns its error.
	}
	replies, err := redis.Values(conn.Do(""))
	if err != nil {
		return err
	}
	for i, c := range commands {
		if !matches(replies[i], c.reply) {
			return fmt.Errorf("%s %v: got %#v, want %#v", c.name, c.args, replies[i], c.reply)
		}
	}
	return nil
}

// client connects to each node when it first needs to.
type client struct {
	dial  func(node int) (net.Conn, error)
	conns []redis.Conn // by node
}

func (c *client) connection(node int) (redis.Conn, error) {
	if c.conns[node] == nil {
		conn, err := c.dial(node)
		if err != nil {
			return nil, err
		}
		c.conns[node] = redis.NewConn(conn, time.Minute, time.Minute)
	}
	return c.conns[node], nil
}

func (c *client) close() {
	for _, conn := range c.conns {
		if conn != nil {
			_ = conn.Close()
		}
	}
}

func (c *Cluster) newClient() *client { return &client{c.Dial, make([]redis.Conn, c.Nodes)} }
