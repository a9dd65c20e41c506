package nodetest

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"slices"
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
	"github.com/thunderdb/thunderdb/service"
	rediscommand "github.com/thunderdb/thunderdb/service/redis/command"
	"github.com/thunderdb/thunderdb/txn"
)

// redisPort serves a node to Redis clients, across restarts.
type redisPort struct {
	redisapi.Node // nil: nothing else is asked for
	c             *Cluster
	name          string
	port          *clientPort
}

func (d *redisPort) Do(ctx context.Context, op *kv.Op, _ []byte) node.Reply {
	return asHeard(d.c.Do(ctx, d.name, op))
}

func (d *redisPort) DoAll(ctx context.Context, ops []kv.Op) []node.Reply {
	replies := d.c.DoAll(ctx, d.name, ops)
	for i := range replies {
		replies[i] = asHeard(replies[i])
	}
	return replies
}

func (d *redisPort) PinTombstones() (int64, func()) { return d.c.Node(d.name).PinTombstones() }

// Engines has no executor, because the workloads use one key at a time. TestSearch runs whole processes.
func (*redisPort) Engines() service.Engines {
	return service.Engines{Transactions: txn.Unavailable(node.ErrNotReady)}
}

// Isolated and Serves never make the server disconnect its clients.
func (*redisPort) Isolated() bool { return false }
func (*redisPort) Serves() error  { return nil }

// asHeard replaces the errors of a killed node by what they mean to a client.
func asHeard(reply node.Reply) node.Reply {
	if errors.Is(reply.Err, ErrGone) { // a client would not have connected
		reply.Err = peer.NotSent(reply.Err)
	}
	if errors.Is(reply.Err, errCrashed) { // a client would hear nothing
		reply.Err = peer.ErrUnavailable
	}
	return reply
}

// serveRedis serves all three nodes until stop is called.
func serveRedis(c *Cluster) (ports map[string]*redisPort, stop func()) {
	ports = map[string]*redisPort{}
	var serving sync.WaitGroup
	for _, name := range three {
		d := &redisPort{c: c, name: name, port: newClientPort(context.Background())}
		ports[name] = d
		serving.Go(func() {
			if err := redisapi.New(redisapi.Config{}, d, hclog.NewNullLogger()).Serve(d.port.closed, d.port); err != nil {
				c.t.Error(err)
			}
		})
	}
	return ports, func() {
		for _, d := range ports {
			d.port.close()
		}
		serving.Wait()
	}
}

// redisWorkloads lists what a client may do on one connection. Commands are those of redisInput. A
// semicolon joins a pipeline, and at a comma the client reads the replies and pauses.
var redisWorkloads = map[string][]string{
	"counters and locks":    {"INCR a", "INCR a", "SETNX a", "GETDEL a", "GET a"},
	"deletes":               {"SET a", "SET a", "DEL a", "DEL a", "UNLINK a"},
	"watches":               {"WATCH a,EXEC a", "WATCH a,EXEC a;DEL a", "SET a;DEL a", "DEL a"},
	"pipelines on one key":  {"INCR a;SET a", "INCR a;GET a", "SET a;GET a;INCR a;DEL a", "GET a"},
	"pipelines on two keys": {"INCR a;INCR a;DEL b", "SET b;GET a", "SET a;GET b"},
}

// redisRecorder runs the clients of one workload, and records their history.
type redisRecorder struct {
	*clients
	ports    map[string]*redisPort
	workload string

	mu       sync.Mutex // guards what follows
	now      int64      // a logical clock
	sessions int
	answered int                              // commands with a known result
	ops      map[string][]porcupine.Operation // by pair of keys
}

// sessionsPerPair keeps histories short, because each unknown outcome doubles the checker's work.
const sessionsPerPair = 12

func recordRedis(c *Cluster, ports map[string]*redisPort, workload string) *redisRecorder {
	r := &redisRecorder{clients: c.newClients(nil, 60*time.Millisecond), ports: ports, workload: workload, ops: map[string][]porcupine.Operation{}}
	for id := range redisClients {
		dice := r.dice(id)
		r.start(dice, func(context.Context) { r.session(dice, id) })
	}
	return r
}

// session connects to any node and runs one entry of the workload.
func (r *redisRecorder) session(dice *rand.Rand, id int) {
	const beat = 100 * time.Millisecond // clients start on it together, so that their commands race
	time.Sleep(time.Until(time.Now().Truncate(beat).Add(beat)))
	name := r.node(dice, "")
	if name == "" {
		return
	}
	r.mu.Lock()
	r.sessions++
	pair := fmt.Sprint(strings.ReplaceAll(r.workload, " ", "-"), r.sessions/sessionsPerPair)
	r.mu.Unlock()
	here, there := net.Pipe()
	defer here.Close()
	r.ports[name].port.clients <- there
	entries := redisWorkloads[r.workload]
	for pipeline := range strings.SplitSeq(entries[dice.IntN(len(entries))], ",") {
		if !r.pipeline(here, id, pair, strings.Split(pipeline, ";")) {
			return
		}
		time.Sleep(within(dice, beat/2))
	}
}

// pipeline sends commands at once, records their replies, and reports whether all succeeded.
func (r *redisRecorder) pipeline(conn net.Conn, id int, pair string, commands []string) (ok bool) {
	var inputs []redisInput
	var request []byte
	for _, text := range commands {
		verb, key, _ := strings.Cut(text, " ")
		in := redisInput{client: id, id: r.tick(), verb: verb, key: int(key[0] - 'a')}
		inputs, request = append(inputs, in), append(request, in.request(pair+key)...)
	}
	if _, err := conn.Write(request); err != nil {
		r.c.t.Errorf("send %q: %v", request, err)
		return false
	}
	replies, previous, resent := bufio.NewReader(conn), int64(0), false
	ok = true
	for i, in := range inputs {
		in.after = previous
		reply := r.read(replies, in.verb)
		op := porcupine.Operation{ClientId: id, Call: inputs[0].id, Output: reply, Return: r.tick()}
		switch code, _, _ := strings.Cut(reply, " "); code {
		case "-LOADING", "-CLUSTERDOWN", "-TRYAGAIN", "-NOREPLICAS": // go-redis retries these
			resent = resent || i == 0
			fallthrough
		case "-UNAVAILABLE":
			ok = false
			continue // not executed
		case "-UNCERTAIN":
			ok, op.Output, op.Return = false, noReply, math.MaxInt64
		default:
			previous = in.id
		}
		if resent && in.verb != "GET" {
			r.c.t.Errorf("a client would resend %q, although %s got %q", commands, in.verb, reply)
		}
		op.Input = in
		r.record(pair, op)
	}
	return ok
}

// read returns the last line of a command's reply.
func (r *redisRecorder) read(in *bufio.Reader, verb string) (line string) {
	lines := 1
	if verb == "EXEC" {
		lines = 3 // after OK and QUEUED
	}
	for ; lines > 0; lines-- {
		text, err := in.ReadString('\n')
		if err != nil {
			r.c.t.Errorf("read the reply to %s: %v", verb, err)
			return ""
		}
		line = strings.TrimSpace(text)
		if line == "*1" || line[0] == '$' && line != "$-1" {
			lines++
		}
	}
	return line
}

func (r *redisRecorder) tick() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.now++
	return r.now
}

func (r *redisRecorder) record(pair string, op porcupine.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops[pair] = append(r.ops[pair], op)
	if op.Output != noReply {
		r.answered++
	}
}

func (r *redisRecorder) enough() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.answered < 200 {
		return fmt.Errorf("%s: only %d", r.workload, r.answered)
	}
	return nil
}

// check reports the first history that is not linearizable.
func (r *redisRecorder) check(t *testing.T) {
	t.Helper()
	for pair, ops := range r.ops {
		switch porcupine.CheckOperationsTimeout(redisModel, ops, checkerPatience) {
		case porcupine.Unknown:
			reportHistory(t, pair, errInconclusive)
		case porcupine.Illegal:
			t.Errorf("the history of %s is not linearizable", pair)
			for _, op := range ops {
				t.Logf("%d-%d %+v: %q", op.Call, op.Return, op.Input, op.Output)
			}
			return
		}
	}
}

// refuseOutgoing refuses one node's connections to one or both of its peers.
func refuseOutgoing(c *Cluster, dice *rand.Rand) {
	at := dice.IntN(3)
	for i := range 1 + dice.IntN(2) {
		c.Network().RefuseDials(three[at], three[(at+1+i)%3])
	}
	c.Pass(2*time.Second + within(dice, 2*time.Second))
	c.Heal()
}

// Under faults, Redis commands are linearizable, pipelines keep their order, and an error that
// clients retry means that nothing was changed.
func TestRedisHistories(t *testing.T) {
	t.Parallel()
	chosen := map[string]func(*Cluster, *rand.Rand){"one way refused": refuseOutgoing}
	for _, name := range []string{"kill", "pause", "partition", "one way", "estranged"} {
		chosen[name] = faults[name]
	}
	for name, fault := range chosen {
		for round := range rounds(t, 1) {
			t.Run(fmt.Sprint(name, round), func(t *testing.T) {
				t.Parallel()
				var recorders []*redisRecorder
				scenario(t, Options{Timeout: 2 * time.Second, Functions: rediscommand.Functions()}, func(t *testing.T, c *Cluster) {
					t.Logf("seed %d", c.Seed())
					ports, stop := serveRedis(c)
					defer stop()
					for _, workload := range slices.Sorted(maps.Keys(redisWorkloads)) {
						r := recordRedis(c, ports, workload)
						defer r.stop()
						recorders = append(recorders, r)
					}
					dice := rand.New(rand.NewPCG(c.Seed(), 7))
					for range 2 {
						c.Pass(within(dice, time.Second))
						fault(c, dice)
						c.AwaitSettled()
					}
					for _, r := range recorders {
						c.Await("enough commands", r.enough) // the faults may have been short
					}
				})
				for _, r := range recorders {
					r.check(t)
				}
			})
		}
	}
}
