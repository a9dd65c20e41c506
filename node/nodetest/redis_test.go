package nodetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/node/peer"
	"github.com/thunderdb/thunderdb/redisapi"
)

// redisDoor serves a node to Redis's clients, through all lives of its process.
type redisDoor struct {
	redisapi.Node // nil: nothing else is asked for
	c             *Cluster
	name          string
	clients       chan net.Conn
	closed        context.Context
	close         context.CancelFunc
}

func (d *redisDoor) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	reply := d.c.Do(ctx, d.name, op)
	if errors.Is(reply.Err, ErrGone) { // a client would not have connected
		reply.Err = peer.NotSent(reply.Err)
	}
	if errors.Is(reply.Err, errCrashed) { // a client would hear nothing
		reply.Err = peer.ErrUnavailable
	}
	return reply
}

// Accept, Close and Addr are those of a net.Listener.

func (d *redisDoor) Accept() (net.Conn, error) {
	select {
	case c := <-d.clients:
		return c, nil
	case <-d.closed.Done():
		return nil, net.ErrClosed
	}
}

func (d *redisDoor) Close() error   { d.close(); return nil }
func (d *redisDoor) Addr() net.Addr { return nil }

// ask sends a command by a connection of its own, and returns the line of the reply that says all.
func (d *redisDoor) ask(args []string) (string, error) {
	here, there := net.Pipe()
	defer here.Close()
	d.clients <- there
	if _, err := fmt.Fprintf(here, "%s\r\n", strings.Join(args, " ")); err != nil {
		return "", err
	}
	in := bufio.NewReader(here)
	line, err := in.ReadString('\n')
	if err == nil && line[0] == '$' && line != "$-1\r\n" {
		line, err = in.ReadString('\n')
	}
	return strings.TrimSpace(line), err
}

// redisHistory is what clients asked of a few keys by Redis's protocol, and the replies.
type redisHistory struct {
	*clients
	doors map[string]*redisDoor

	mu    sync.Mutex // guards what follows
	asked int
	now   int64
	ops   map[string][]porcupine.Operation // by key
}

const (
	redisKeys   = 3  // at one time
	redisPerKey = 40 // commands before another key takes its place
	noReply     = "" // whether it was done is not known
)

// commands are a counter, and a lock that is given back, beside each other on each key: a counter
// that is taken away begins anew, and who finds a lock has a number to add to.
func redisCommand(dice *rand.Rand, key, unique string) []string {
	return [][]string{{"INCR", key}, {"INCR", key}, {"SET", key, unique, "NX"}, {"GETDEL", key}, {"GET", key}}[dice.IntN(5)]
}

// redisKey is the model of a key: it does one command at a time, as Redis does.
var redisKey = porcupine.Model{
	Init: func() any { return register{} },
	Step: func(state, in, out any) (bool, any) {
		held, next, reply := state.(register), state.(register), "$-1"
		if held.exists {
			reply = held.value
		}
		switch in.([]string)[0] {
		case "INCR":
			n, _ := strconv.Atoi(held.value)
			next = register{true, strconv.Itoa(n + 1)}
			reply = ":" + next.value
		case "SET":
			if reply = "$-1"; !held.exists {
				next, reply = register{true, in.([]string)[2]}, "+OK"
			}
		case "GETDEL":
			next = register{}
		}
		return out == noReply || out == reply, next
	},
	DescribeOperation: func(in, out any) string { return fmt.Sprint(in, ": ", out) },
}

func (h *redisHistory) begin(dice *rand.Rand, client int) (op porcupine.Operation, args []string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.asked++
	h.now++
	key := fmt.Sprintf("redis%d-%d", dice.IntN(redisKeys), h.asked/(redisKeys*redisPerKey))
	args = redisCommand(dice, key, strconv.Itoa(1_000_000*h.asked))
	return porcupine.Operation{ClientId: client, Input: args, Call: h.now}, args
}

func (h *redisHistory) end(op porcupine.Operation, reply string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.now++
	if op.Output, op.Return = reply, h.now; reply == noReply {
		op.Return = 1 << 62 // it may yet be done
	}
	key := op.Input.([]string)[1]
	h.ops[key] = append(h.ops[key], op)
}

// step is one command of a client.
func (h *redisHistory) step(dice *rand.Rand, client int) {
	name := h.node(dice, "")
	if name == "" {
		return
	}
	op, args := h.begin(dice, client)
	reply, err := h.doors[name].ask(args)
	word, _, _ := strings.Cut(reply, " ")
	switch {
	case err != nil:
		h.c.t.Errorf("%v: %v", args, err)
	case word == "-UNCERTAIN":
		h.end(op, noReply)
	case slices.Contains([]string{"-LOADING", "-CLUSTERDOWN", "-TRYAGAIN"}, word): // nothing was changed
	default:
		h.end(op, reply)
	}
}

// startRedis starts clients, which go on until the returned function has been called.
func startRedis(c *Cluster) (*redisHistory, func()) {
	h := &redisHistory{clients: c.newClients(nil, 20*time.Millisecond), doors: map[string]*redisDoor{}, ops: map[string][]porcupine.Operation{}}
	var serving sync.WaitGroup
	for _, name := range three {
		d := &redisDoor{c: c, name: name, clients: make(chan net.Conn)}
		d.closed, d.close = context.WithCancel(context.Background())
		h.doors[name] = d
		serving.Go(func() {
			if err := redisapi.New(redisapi.Config{}, d, hclog.NewNullLogger()).Serve(d.closed, d); err != nil {
				c.t.Error(err)
			}
		})
	}
	for i := range 5 {
		dice := h.dice(i)
		h.start(dice, func(context.Context) { h.step(dice, i) })
	}
	return h, func() {
		h.stop()
		for _, d := range h.doors {
			d.close()
		}
		serving.Wait()
	}
}

// By Redis's protocol, too, no count is lost or done twice, and a lock has one holder, whatever
// happens to the cluster. What is answered with LOADING, CLUSTERDOWN or TRYAGAIN was not done.
func TestRedisHistories(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"kill", "pause", "partition"} {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				var h *redisHistory
				scenario(t, Options{Timeout: 2 * time.Second, Functions: redisapi.Functions()}, func(t *testing.T, c *Cluster) {
					dice := rand.New(rand.NewPCG(c.Seed(), 7))
					var stop func()
					h, stop = startRedis(c)
					for range 2 {
						c.Pass(within(dice, time.Second))
						faults[name](c, dice)
						c.AwaitSettled()
					}
					c.Await("enough commands", func() error { // the faults may have been short
						h.mu.Lock()
						defer h.mu.Unlock()
						if h.asked < 200 {
							return fmt.Errorf("only %d", h.asked)
						}
						return nil
					})
					stop()
				})
				for key, ops := range h.ops {
					if result := porcupine.CheckOperationsTimeout(redisKey, ops, 20*time.Second); result != porcupine.Ok {
						t.Errorf("%s: %s", key, result)
						for _, op := range ops {
							t.Logf("%d-%d client %d: %s", op.Call, op.Return, op.ClientId, redisKey.DescribeOperation(op.Input, op.Output))
						}
					}
				}
			})
		}
	}
}
