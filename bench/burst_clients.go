package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

// A sender makes one attempt at a request, at a random node. Attempts with the same seed have the same keys.
// It is safe for concurrent use.
type sender func(ctx context.Context, seed uint64, deadline time.Time) error

// errRefused marks an error reply, after which the connection is still usable.
var errRefused = errors.New("refused")

// wire is a connection with less overhead than those of client libraries, because a burst opens thousands per second.
type wire struct {
	net.Conn
	replies *bufio.Reader
}

// An exchange sends a request for random keys, and checks the reply.
type exchange func(w *wire, keys *rand.PCG) error

func burstKey(keys *rand.PCG) string { return strconv.FormatUint(keys.Uint64()%100_000, 10) }

func exchangeSET(w *wire, keys *rand.PCG) error { return w.command("SET", burstKey(keys), "v") }

func exchangeMSET(w *wire, keys *rand.PCG) error {
	command := []string{"MSET"}
	for range 40 {
		command = append(command, burstKey(keys), "v")
	}
	return w.command(command...)
}

func exchangeScript(w *wire, keys *rand.PCG) error {
	const script = `return redis.call("SET", KEYS[2], redis.call("INCR", KEYS[1]))`
	return w.command("EVAL", script, "2", burstKey(keys), burstKey(keys))
}

func exchangePUT(w *wire, keys *rand.PCG) error {
	return w.request(fasthttp.MethodPut, "/v1/kv/"+burstKey(keys), "v")
}

func exchangeEtcdPut(w *wire, keys *rand.PCG) error {
	key := base64.StdEncoding.EncodeToString([]byte(burstKey(keys)))
	return w.request(fasthttp.MethodPost, "/v3/kv/put", `{"key":"`+key+`","value":"dg=="}`)
}

// command sends a Redis command whose reply is OK.
func (w *wire) command(arguments ...string) error {
	request := fmt.Appendf(nil, "*%d\r\n", len(arguments))
	for _, argument := range arguments {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(argument), argument)
	}
	if _, err := w.Write(request); err != nil {
		return err
	}
	reply, err := w.replies.ReadString('\n')
	if err == nil && reply != "+OK\r\n" {
		return fmt.Errorf("%w: %q", errRefused, reply)
	}
	return err
}

func (w *wire) request(method, path, body string) error {
	const format = "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n%s"
	if _, err := fmt.Fprintf(w, format, method, path, w.RemoteAddr(), len(body), body); err != nil {
		return err
	}
	var response fasthttp.Response
	switch err := response.Read(w.replies); {
	case err != nil || response.StatusCode()/100 == 2:
		return err
	case response.ConnectionClose():
		return fmt.Errorf("disconnected: %q", response.Body())
	default:
		return fmt.Errorf("%w: %q", errRefused, response.Body())
	}
}

// idleWires is a stack of the unused connections to one node.
type idleWires struct {
	mu    sync.Mutex // guards wires
	wires []*wire
}

func (s *idleWires) push(w *wire) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wires = append(s.wires, w)
}

// pop returns nil if the stack is empty.
func (s *idleWires) pop() *wire {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.wires) == 0 {
		return nil
	}
	w := s.wires[len(s.wires)-1]
	s.wires = s.wires[:len(s.wires)-1]
	return w
}

// dialWire connects from one of many addresses, because a single address would run out of ports.
func (c *cluster) dialWire(node, port int, deadline time.Time) (*wire, error) {
	const firstSource, sources = 100, 100
	source := &net.TCPAddr{IP: net.ParseIP(c.Host(firstSource + rand.IntN(sources)))}
	dialer := net.Dialer{Deadline: deadline, LocalAddr: source, Control: deferPortChoice, KeepAlive: -1}
	conn, err := dialer.Dial("tcp", c.addr(node, port))
	if err != nil {
		return nil, err
	}
	return &wire{conn, bufio.NewReaderSize(conn, 1024)}, nil
}

// overTCP returns senders that close a connection after a timeout, as client libraries do.
// Idle connections stay open until the process exits.
func overTCP(port int, do exchange) func(*cluster, bool) (sender, error) {
	return func(c *cluster, pooled bool) (sender, error) {
		idle := make([]idleWires, c.nodes)
		return func(_ context.Context, seed uint64, deadline time.Time) (err error) {
			node := rand.IntN(c.nodes)
			w := idle[node].pop()
			if w == nil {
				if w, err = c.dialWire(node, port, deadline); err != nil {
					return err
				}
			}
			if err = w.SetDeadline(deadline); err == nil {
				err = do(w, rand.NewPCG(seed, seed))
			}
			if pooled && (err == nil || errors.Is(err, errRefused)) {
				idle[node].push(w)
				return err
			}
			return errors.Join(err, w.Close())
		}, nil
	}
}

// etcdSender uses gRPC if connections are pooled, and otherwise etcd's HTTP gateway.
func etcdSender(c *cluster, pooled bool) (sender, error) {
	if !pooled {
		return overTCP(clientPort, exchangeEtcdPut)(c, pooled)
	}
	var shared []etcdClient
	for i := range etcdConnections {
		to, err := dialEtcd(c, i%c.nodes)
		if err != nil {
			return nil, err
		}
		shared = append(shared, to.(etcdClient))
	}
	return func(ctx context.Context, seed uint64, deadline time.Time) error {
		ctx, cancel := context.WithDeadline(ctx, deadline)
		defer cancel()
		_, err := shared[rand.IntN(len(shared))].Put(ctx, burstKey(rand.NewPCG(seed, seed)), "v")
		return err
	}, nil
}
