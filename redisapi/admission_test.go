package redisapi

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/thunderdb/thunderdb/internal/limits/overload"
	"github.com/thunderdb/thunderdb/internal/network/httpconn"
	"github.com/thunderdb/thunderdb/internal/network/socket"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
)

// serialNode serves 50 calls of Do per second.
type serialNode struct {
	*fake
	turn chan struct{}
}

func (n serialNode) Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	n.turn <- struct{}{}
	time.Sleep(20 * time.Millisecond)
	<-n.turn
	return n.fake.Do(ctx, op, dst)
}

// scriptedClient has sent all of its input, and hangs up after a while. It is also the listener that accepts it.
type scriptedClient struct {
	net.Conn
	in    io.Reader
	out   strings.Builder
	sent  time.Time
	stays time.Duration
}

func (c *scriptedClient) Read(p []byte) (int, error)  { return c.in.Read(p) }
func (c *scriptedClient) Write(p []byte) (int, error) { return c.out.Write(p) }
func (c *scriptedClient) Accept() (net.Conn, error)   { return c, nil }
func (c *scriptedClient) Addr() net.Addr              { return nil }

func (c *scriptedClient) SocketState() socket.State {
	waited := time.Since(c.sent)
	return socket.State{Waited: waited, HungUp: waited >= c.stays, ClosedAtOnce: c.stays == 0}
}

func converse(s *Server, input string, stays time.Duration) string {
	c := &scriptedClient{in: strings.NewReader(input), sent: time.Now(), stays: stays}
	c.Conn, _ = net.Pipe()
	accepted, _ := httpconn.Listener{Listener: c}.Accept()
	s.newConn(context.Background(), accepted.(*httpconn.Conn)).serve()
	return c.out.String()
}

func TestRequestsWaitUnderOverloadUnlessTheQueueIsFull(t *testing.T) {
	t.Parallel()
	const (
		patient  = time.Hour
		set      = "SET k v\r\n"
		pipeline = "SET a 1\r\nINCR b\r\nGET a\r\n" + set
		replies  = "+OK\r\n:1\r\n$1\r\n1\r\n+OK\r\n"
	)
	for name, c := range map[string]struct {
		queue            int
		othersStay       time.Duration
		input            string
		stays, leastWait time.Duration
		want             string
		applied          bool
	}{
		"wait beyond the timeout": {queue: 9999, othersStay: patient, input: pipeline, stays: patient, leastWait: requestTimeout, want: replies, applied: true},
		"only one client leaves":  {queue: 9999, othersStay: patient, input: set, stays: time.Second, want: "+OK\r\n", applied: true},
		"half-close":              {queue: 9999, othersStay: time.Second, input: pipeline, want: replies, applied: true},
		"replies off":             {queue: 50, othersStay: time.Second, input: "CLIENT REPLY OFF\r\n" + set, stays: time.Second, applied: true},
		"full queue":              {othersStay: patient, input: "PING\r\n" + pipeline + "PING\r\n", stays: patient, want: "+PONG\r\n" + tooManyClients},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := serialNode{fake: newFake(t), turn: make(chan struct{}, 1)}
				s := New(Config{}, n, hclog.NewNullLogger())
				s.service.Gate = overload.New(c.queue, s.service.Isolated)
				for range 40 {
					time.Sleep(101 * time.Millisecond)
					for range 25 {
						go converse(s, "SET other v\r\n", c.othersStay)
					}
				}
				synctest.Wait()
				began := time.Now()
				if got := converse(s, c.input, c.stays); got != c.want || time.Since(began) < c.leastWait {
					t.Errorf("got %q after %v, want %q", got, time.Since(began), c.want)
				}
				time.Sleep(time.Minute)
				reply := n.Do(t.Context(), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("k")}}, nil)
				if errors.Is(reply.Err, kv.ErrNotFound) == c.applied {
					t.Errorf("read the key: %v, want applied = %v", reply.Err, c.applied)
				}
				if stats := s.service.Gate.Stats(); stats.Running != 0 || (stats.Abandoned > 0) == (c.othersStay == patient) {
					t.Errorf("Gate.Stats = %+v, want none running, and abandoned requests exactly if the other clients left early", stats)
				}
			})
		})
	}
}

// stalledWriter answers reads, and holds all writes until resume is closed.
type stalledWriter struct {
	*fake
	resume chan struct{}
}

func (n stalledWriter) Do(ctx context.Context, op *kv.Op, dst []byte) node.Reply {
	if op.Verb.IsWrite() {
		<-n.resume
	}
	return n.fake.Do(ctx, op, dst)
}

func TestPipelineIsDroppedAfterItsReads(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		input   string
		stays   time.Duration
		applied bool
	}{
		"timed out":      {input: "GET a\r\nSET k v\r\nECHO later\r\nPUBLISH channel later\r\n", stays: time.Second},
		"then a message": {input: "GET a\r\nSET k v\r\nPUBLISH channel later\r\n", stays: time.Second},
		"earlier skip":   {input: "CLIENT REPLY SKIP\r\nPING\r\nSET k v\r\n", stays: time.Second},
		"closed at once": {input: "GET a\r\nSET k v\r\n", applied: true},
		"replies off":    {input: "GET a\r\nCLIENT REPLY OFF\r\nSET k v\r\nCLIENT REPLY ON\r\n", stays: time.Second, applied: true},
		"reply skipped":  {input: "GET a\r\nCLIENT REPLY SKIP\r\nSET k v\r\n", stays: time.Second, applied: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				n := stalledWriter{fake: newFake(t), resume: make(chan struct{})}
				s := New(Config{}, n, hclog.NewNullLogger())
				for range 100 { // These keep their places in the queue, ahead of the pipeline.
					go converse(s, "CLIENT REPLY OFF\r\nSET other v\r\n", 0)
					time.Sleep(10 * time.Millisecond)
				}
				replies := make(chan string, 1)
				go func() { replies <- converse(s, c.input, c.stays) }()
				for range 200 {
					go converse(s, "SET other v\r\n", 500*time.Millisecond)
					time.Sleep(10 * time.Millisecond)
				}
				close(n.resume)
				time.Sleep(time.Minute)
				reply := n.Do(t.Context(), &kv.Op{Verb: kv.Get, Entry: kv.Entry{Key: []byte("k")}}, nil)
				if errors.Is(reply.Err, kv.ErrNotFound) == c.applied {
					t.Errorf("read the key: %v, want applied = %v", reply.Err, c.applied)
				}
				if got := <-replies; !c.applied && got != "" && !strings.HasSuffix(got, "nothing was changed\r\n") {
					t.Errorf("the dropped command is not the last one answered: %q", got)
				}
			})
		})
	}
}
